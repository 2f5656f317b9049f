//! One pass over a table, in slices that may each come from a newer view.
//!
//! A task that deletes or rewrites what it finds holds only one slice. It holds no view between two slices, since that would
//! keep the space of all that it changes.

use std::ops::ControlFlow;

use tabularaft_schema::TableKind;
use tabularaft_store::{RowRef, StoreError, TableView};

use crate::base::simulation;

const SLICE_RECORDS: usize = 10_000;
const SLICE_BYTES: usize = 4 * 1024 * 1024;
/// So that the small tables of a simulation have two slices.
const SIMULATED_FIRST_RECORDS: usize = 4;

/// What the order of a copy's records depends on. While it stays the same, a record stays at its place, unless it is in a bag
/// that is being rewritten. A pass may miss such a record, but the end of the rewrite then gives another order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RecordOrder {
    /// Of a set in memory.
    hash_seed: Option<u64>,
    /// Of a bag: its record version, and whether records of former versions are left.
    bag_shape: Option<(u32, bool)>,
}

impl RecordOrder {
    pub(super) fn of(copy: &TableView) -> Self {
        let is_bag = copy.def().kind == TableKind::Bag;
        let bag_shape = is_bag.then(|| (copy.def().shape.version, copy.upgrade().is_some()));
        Self { hash_seed: copy.order_seed(), bag_shape }
    }
}

/// How far a pass has got. It visits every record that stays as it is from the first slice to the last.
#[derive(Debug, Clone)]
pub(super) struct SlicedScan {
    order: RecordOrder,
    /// The storage key at which the last slice has ended.
    after: Option<Vec<u8>>,
    is_complete: bool,
}

impl SlicedScan {
    pub(super) fn begin(copy: &TableView) -> Self {
        Self { order: RecordOrder::of(copy), after: None, is_complete: false }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Whether the records of this copy are in the order in which the pass has read them.
    pub(super) fn has_order_of(&self, copy: &TableView) -> bool {
        self.order == RecordOrder::of(copy)
    }

    /// Visits the next storage keys and rows; the first ones again if the order has changed. Blocks while it reads the disk.
    pub(super) fn read_slice(
        &mut self,
        copy: &TableView,
        visit: &mut dyn FnMut(&[u8], RowRef<'_>),
    ) -> Result<(), StoreError> {
        self.read_converted_slice(copy, &mut |key, row| {
            visit(key, row);
            0
        })
    }

    /// As [`read_slice`](Self::read_slice), for a visitor that returns how many bytes it has made of the row.
    pub(super) fn read_converted_slice(
        &mut self,
        copy: &TableView,
        convert: &mut dyn FnMut(&[u8], RowRef<'_>) -> usize,
    ) -> Result<(), StoreError> {
        if !self.has_order_of(copy) {
            *self = Self::begin(copy);
        }
        // The order of a set in memory differs from process to process, and a simulation must not.
        let is_short = simulation::is_running() && copy.is_ordered() && self.after.is_none();
        let records_max = if is_short { SIMULATED_FIRST_RECORDS } else { SLICE_RECORDS };

        let (mut records, mut bytes, mut last_key) = (0, 0, None);
        copy.visit_rows_after(self.after.as_deref(), &mut |key, row| {
            records += 1;
            bytes += convert(key, row).max(key.len() + row.value().len());
            if records < records_max && bytes < SLICE_BYTES {
                return ControlFlow::Continue(());
            }
            last_key = Some(key.to_vec());
            ControlFlow::Break(())
        })?;

        match last_key {
            Some(key) => self.after = Some(key),
            None => self.is_complete = true,
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use bytes::Bytes;
    use tabularaft_schema::{FieldType, RecordShape, SchemaChange, TableDef, TableId, Value};
    use tabularaft_store::{Batch, Effect, Position, Store, StoreOptions, bag_storage_key};

    use super::*;

    const TABLE: TableId = TableId(1);
    const RECORDS: u64 = 2 * SLICE_RECORDS as u64 + 7;

    fn unchanged(values: Vec<Value>) -> Result<Vec<Value>, String> {
        Ok(values)
    }

    tabularaft_schema::register_migration!("sliced", 1 => 2, unchanged);

    fn apply(store: &Store, effects: Vec<Effect>) {
        let index = store.view().applied_index().0 + 1;
        let entry = Batch { term: 1, effects, ..Batch::default() }.encode(true);
        let mut writer = store.writer();
        writer.apply(Position::new(1, index), &entry).unwrap();
        writer.publish();
    }

    fn filled(kind: TableKind) -> Arc<Store> {
        let def = TableDef::builder("sliced").unwrap().kind(kind).field("id", FieldType::U64).key("id");
        let put = |id: u64| {
            let value = Bytes::from(postcard::to_stdvec(&id).unwrap());
            let key = Bytes::copy_from_slice(&id.to_be_bytes());
            let key = if kind == TableKind::Bag { bag_storage_key(&key, &value) } else { key };
            Effect::Put { table: TABLE, key, value, version: id, owner: None }
        };

        let store = Store::open(StoreOptions::new("n1@localhost".parse().unwrap())).unwrap();
        apply(&store, vec![Effect::Schema(def.build().unwrap().into())]);
        apply(&store, (1..=RECORDS).map(put).collect());
        store
    }

    fn copy(store: &Store) -> Arc<TableView> {
        Arc::clone(store.view().table(TABLE).unwrap())
    }

    fn next_keys(scan: &mut SlicedScan, store: &Store) -> Vec<Bytes> {
        let mut keys = Vec::new();
        scan.read_slice(&copy(store), &mut |key, _| keys.push(Bytes::copy_from_slice(key))).unwrap();
        keys
    }

    #[test]
    fn each_record_is_in_one_slice_although_the_records_of_earlier_slices_are_deleted() {
        for kind in [TableKind::Set, TableKind::OrderedSet, TableKind::Bag] {
            let store = filled(kind);
            let mut scan = SlicedScan::begin(&copy(&store));
            let mut visited = BTreeSet::new();
            while !scan.is_complete() {
                let keys = next_keys(&mut scan, &store);
                assert!(keys.len() <= SLICE_RECORDS);
                assert!(keys.iter().all(|key| visited.insert(key.clone())), "{kind:?}");

                // Some records stay, so a pass that began again would repeat them.
                let versions = store.view().last_version() + 1..;
                let deleted = keys.into_iter().skip(3).zip(versions);
                let deletions = deleted.map(|(key, version)| Effect::Delete { table: TABLE, key, version });
                apply(&store, deletions.collect());
            }
            assert_eq!(visited.len() as u64, RECORDS, "{kind:?}");
        }
    }

    #[test]
    fn a_slice_counts_the_bytes_that_its_records_grow_to() {
        let copy = copy(&filled(TableKind::OrderedSet));
        let mut records = 0;
        let mut grow = |_: &[u8], _: RowRef<'_>| {
            records += 1;
            SLICE_BYTES / 4
        };
        SlicedScan::begin(&copy).read_converted_slice(&copy, &mut grow).unwrap();
        assert_eq!(records, 4);
    }

    #[test]
    fn a_pass_begins_again_when_the_records_of_a_bag_may_move() {
        let store = filled(TableKind::Bag);
        let mut scan = SlicedScan::begin(&copy(&store));
        let first = next_keys(&mut scan, &store);

        let table = copy(&store).def().name.clone();
        let shape = RecordShape::new(2, [("id", FieldType::U64)]);
        apply(&store, vec![Effect::Schema(SchemaChange::Transform { table: table.clone(), shape })]);
        assert_eq!(next_keys(&mut scan, &store), first);

        apply(&store, vec![Effect::Schema(SchemaChange::ForgetFormerShapes { table })]);
        assert!(
            !scan.has_order_of(&copy(&store)),
            "what was missed during the rewrite is found after its end"
        );
    }
}
