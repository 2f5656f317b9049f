//! The records that a query is about to delete or update, and where a step may end among them.

use std::collections::HashMap;

use bytes::Bytes;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::{ReadError, TooLarge};
use tabularaft_engine::write::not_applicable;
use tabularaft_schema::{TableDef, TableKind, Value};
use tabularaft_store::{TableView, key_of_storage_key};

use super::order::Order;
use crate::data::transaction::TxError;

/// What a query has found.
pub(super) struct Targets {
    pub(super) storage_keys: Vec<Bytes>,
    /// By storage key, the sort fields that have put each record within the offset and the limit. Empty without such fields.
    sort_values: HashMap<Bytes, Vec<Value>>,
    /// The table as it was when the query ran.
    def: TableDef,
    /// Whether steps end only between keys.
    has_whole_keys: bool,
}

impl Targets {
    pub(super) fn new(copy: &TableView) -> Self {
        Self {
            storage_keys: Vec::new(),
            sort_values: HashMap::new(),
            def: TableDef::clone(copy.def()),
            has_whole_keys: false,
        }
    }

    /// Adds a record that the query has found. `order` is the query's `deciding_order`.
    pub(super) fn add(
        &mut self,
        copy: &TableView,
        order: Option<&Order>,
        storage_key: Bytes,
        record: &[u8],
    ) -> Result<(), ReadError> {
        if let Some(order) = order {
            self.sort_values.insert(storage_key.clone(), order.values_in(copy, record)?);
        }
        self.storage_keys.push(storage_key);
        Ok(())
    }

    /// Whether the record still has the sort fields by which it was chosen.
    pub(super) fn keeps_place(
        &self,
        copy: &TableView,
        order: Option<&Order>,
        storage_key: &Bytes,
        record: &[u8],
    ) -> Result<bool, ReadError> {
        let Some(order) = order.filter(|_| !simulation::has(Mutation::SortFieldsUnchecked)) else {
            return Ok(true);
        };
        Ok(self.sort_values.get(storage_key) == Some(&order.values_in(copy, record)?))
    }

    /// Puts the records under each key of a bag into one step. Otherwise an updated record could merge with an equal
    /// record that awaits a later step. An index may have found them far apart, so they move up to the first of them.
    pub(super) fn keep_keys_whole(&mut self) {
        if self.def.kind != TableKind::Bag {
            return;
        }

        let mut places = HashMap::new();
        self.storage_keys.sort_by_cached_key(|storage_key| {
            let next_place = places.len();
            let key = storage_key.slice_ref(key_of_storage_key(&self.def, storage_key));
            *places.entry(key).or_insert(next_place)
        });
        self.has_whole_keys = true;
    }

    /// How many records of `left` the next step takes: at most `wanted`, unless the first key has more.
    pub(super) fn step_length(&self, left: &[Bytes], wanted: usize) -> usize {
        if !self.has_whole_keys {
            return wanted.min(left.len());
        }

        let mut length = 0;
        for of_key in left.chunk_by(|a, b| self.key_of(a) == self.key_of(b)) {
            if length > 0 && length + of_key.len() > wanted {
                break;
            }
            length += of_key.len();
        }
        length
    }

    /// Fails if the records may lie under other storage keys, where a step would take them for deleted.
    pub(super) fn check_unmoved(&self, copy: &TableView) -> Result<(), TxError> {
        let is_reshaped = copy.def().shape.version != self.def.shape.version || copy.upgrade().is_some();
        if self.def.kind == TableKind::Bag && is_reshaped {
            let why = "the struct of the bag has changed while a query was changing its records: wait until the table \
                       is transformed, and run a query for the remaining records";
            return Err(not_applicable(&self.def, why).into());
        }
        Ok(())
    }

    /// The error of a step that has this many records, all under one key.
    pub(super) fn key_too_large(&self, records: usize, limit: &TooLarge) -> TxError {
        let why = format!(
            "the {records} records that the update finds under one key of the bag must change in one transaction, \
             and none of them was changed: {limit}"
        );
        not_applicable(&self.def, why).into()
    }

    fn key_of<'k>(&self, storage_key: &'k [u8]) -> &'k [u8] {
        key_of_storage_key(&self.def, storage_key)
    }
}
