//! What a transaction collects while its closure runs.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::{ReadError, TooLarge};
use tabularaft_engine::write::{Durability, Guard, Op, RecordKey};
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{TableId, TableName};
use tabularaft_store::{LogIndex, TableView, View};

use super::Reading;

use crate::data::transaction::reads::{Reads, Room};
use crate::data::transaction::writes::Writes;

/// What was read and written so far, and the limits for it.
#[derive(Debug)]
pub(super) struct TxState {
    pub(super) reads: Reads,
    pub(super) writes: Writes,
    /// The records on which this transaction has a lease, as the holders before it leave them.
    pub(super) leased: BTreeMap<RecordKey, Option<Bytes>>,
    /// The records that were read for update without a lease.
    pub(super) wanted: BTreeSet<RecordKey>,
    /// The record types that write to tables with indexes, by which a unique violation is named.
    pub(super) writers: Vec<(TableId, &'static Declaration)>,
    /// The record versions of the tables that are written or leased, where they are not 1. Filled after the closure.
    pub(super) record_versions: BTreeMap<TableId, u32>,
    /// The last version and the log index of the view.
    pub(super) last_version: u64,
    pub(super) index: LogIndex,
    pub(super) durability: Durability,
    /// A table that could not be written, because it is not yet expanded for the record type.
    pub(super) unexpanded: Option<String>,
    /// How much one transaction may read and write: it is sent as one request, and becomes part of one entry of the
    /// log.
    records_max: usize,
    bytes_max: usize,
}

impl TxState {
    #[inline(always)]
    pub(super) fn new(config: &NodeConfig, view: &View, leased: BTreeMap<RecordKey, Option<Bytes>>) -> Self {
        Self {
            reads: Reads::default(),
            writes: Writes::default(),
            leased,
            wanted: BTreeSet::new(),
            writers: Vec::new(),
            record_versions: BTreeMap::new(),
            last_version: view.last_version(),
            index: view.applied_index(),
            durability: Durability::default(),
            unexpanded: None,
            records_max: config.transaction_records_max as usize,
            bytes_max: config.transaction_bytes_max as usize,
        }
    }

    /// The record is about to be changed, so this transaction should have a lease on it.
    pub(super) fn want(&mut self, key: RecordKey) {
        if !self.leased.contains_key(&key) {
            self.wanted.insert(key);
        }
    }

    /// The tables that were read or written, perhaps more than once.
    pub(super) fn table_names(&self, view: &View) -> Vec<TableName> {
        let tables = self.reads.tables().chain(self.writes.tables());
        tables.filter_map(|table| Some(view.table(table)?.def().name.clone())).collect()
    }

    pub(super) fn note_record_versions(&mut self, view: &View) {
        let tables = self.writes.tables().chain(self.leased.keys().map(|key| key.0));
        let versions = tables.filter_map(|table| Some((table, view.table(table)?.def().shape.version)));
        self.record_versions.extend(versions.filter(|(_, version)| *version != 1));
    }

    pub(super) fn check_size(&self) -> Result<(), TooLarge> {
        check_size(
            (self.reads.count() + self.writes.count(), self.records_max),
            (self.reads.bytes() + self.writes.bytes(), self.bytes_max),
        )
    }

    pub(super) fn room(&self) -> Room {
        Room {
            records: self.records_max.saturating_sub(self.reads.count() + self.writes.count()),
            bytes: self.bytes_max.saturating_sub(self.reads.bytes() + self.writes.bytes()),
        }
    }

    /// The new contents of the leased records that the transaction changes.
    pub(super) fn left(&self, view: &View) -> Result<BTreeMap<RecordKey, Option<Bytes>>, ReadError> {
        let mut left = BTreeMap::new();
        for (key, before) in &self.leased {
            let own = self.writes.own(key.0, &key.1);
            if let (Some(own), Some(copy)) = (own, view.table(key.0)) {
                left.insert(key.clone(), self.writes.after(copy.def(), copy.layout(), own, before.clone())?);
            }
        }
        Ok(left)
    }
}

/// One read of a transaction that runs elsewhere, and has `written` to the table. Returns the guards of what it has looked at.
pub(crate) fn read_after<T>(
    config: &NodeConfig,
    view: &View,
    copy: &TableView,
    written: &[Op],
    read: impl FnOnce(Reading<'_>) -> T,
) -> (T, Vec<Guard>) {
    let state = RefCell::new(TxState::new(config, view, BTreeMap::new()));
    for op in written {
        state.borrow_mut().writes.push(op.clone(), copy.def().kind);
    }
    let found = read(Reading::in_transaction(copy, &state));

    let room = state.borrow().room();
    (found, state.into_inner().reads.into_guards(view.last_version(), room))
}

/// Each pair is what a transaction has read and written, and its limit.
pub(crate) fn check_size(records: (usize, usize), bytes: (usize, usize)) -> Result<(), TooLarge> {
    let check = |what, setting, (found, limit)| match found > limit {
        true => Err(TooLarge { what, found, setting, limit }),
        false => Ok(()),
    };
    check("reads and writes", "transaction_records_max", records)?;
    check("bytes of reads and writes", "transaction_bytes_max", bytes)
}
