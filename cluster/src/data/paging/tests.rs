//! The pager on a bare store, where a test decides how far a rewrite has got.

use std::collections::BTreeSet;
use std::sync::Arc;

use proptest::prelude::*;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::{FieldType, RecordShape, SchemaChange, TableDef, TableId, TableKind};
use tabularaft_store::{Batch, Effect, IndexBounds, Position, Store, StoreOptions, bag_storage_key};

use super::{Arrival, PageLimits, Paged, Pager, Resume, directed};
use crate::data::transaction::Reading;

const TABLE: TableId = TableId(1);

/// A table of records with a key and an item. Both are below 128, so that each takes one byte.
struct Tagged {
    store: Arc<Store>,
    index: u64,
}

impl Tagged {
    fn new(kind: TableKind) -> Self {
        let store = Store::open(StoreOptions::new("n1@localhost".parse().unwrap())).unwrap();
        let def = TableDef::builder("t").unwrap().kind(kind).field("tag", FieldType::U64).key("tag");
        let mut table = Self { store, index: 0 };
        table.apply(vec![Effect::Schema(def.field("item", FieldType::U64).build().unwrap().into())]);
        table
    }

    /// A bag with 20 items under each of the keys 0 to 2.
    fn bag() -> Self {
        let mut bag = Self::new(TableKind::Bag);
        bag.apply((0..60).map(|item| put(item, &[item / 20, item])).collect());
        bag
    }

    fn apply(&mut self, effects: Vec<Effect>) {
        self.index += 1;
        let entry = Batch { term: 1, effects, ..Batch::default() }.encode(true);
        let mut writer = self.store.writer();
        writer.apply(Position::new(1, self.index), &entry).unwrap();
        writer.publish();
    }

    fn add_field(&mut self) {
        let rank = FieldType::optional(FieldType::U64);
        let shape = RecordShape::new(2, [("tag", FieldType::U64), ("item", FieldType::U64), ("rank", rank)]);
        self.apply(vec![Effect::Schema(SchemaChange::Transform { table: "t".parse().unwrap(), shape })]);
    }

    fn rewrite(&mut self, item: u8) {
        let key = bag_storage_key(&key_of(item / 20), &[item / 20, item]);
        let delete = Effect::Delete { table: TABLE, key, version: u64::from(item) + 1 };
        self.apply(vec![delete, put(item, &[item / 20, item, 0])]);
    }

    fn page(&self, after: Option<&[u8]>, records: usize, reverse: bool) -> Result<Paged, ReadError> {
        let view = self.store.view();
        let copy = view.table(TABLE).unwrap();
        let resume = after.map(|after| Resume::parse(copy, None, after, reverse)).transpose()?;
        let mut pager = Pager::new(Reading::as_stored(copy), PageLimits::local(records), reverse, resume);
        pager.read_keys(IndexBounds::ALL, &|_, _| Ok(true))?;
        Ok(pager.finish())
    }
}

fn key_of(tag: u8) -> [u8; 8] {
    u64::from(tag).to_be_bytes()
}

fn put(item: u8, record: &[u8]) -> Effect {
    let key = bag_storage_key(&key_of(item / 20), record);
    Effect::Put {
        table: TABLE,
        key,
        value: record.to_vec().into(),
        version: u64::from(item) + 1,
        owner: None,
    }
}

fn items(page: &Paged) -> BTreeSet<u8> {
    page.records.iter().map(|(_, found)| found.record[1]).collect()
}

#[test]
fn a_cursor_from_before_a_struct_change_is_refused_within_a_key() {
    let mut bag = Tagged::bag();
    let next = bag.page(None, 25, false).unwrap().next;
    bag.add_field();
    assert_eq!(bag.page(next.as_deref(), 100, false).err(), Some(ReadError::Cursor));
}

#[test]
fn a_record_of_an_earlier_run_does_not_mark_the_key_of_a_later_run_as_complete() {
    let mut bag = Tagged::bag();
    let view = bag.store.view();
    let copy = view.table(TABLE).unwrap();
    let mut pager = Pager::new(Reading::as_stored(copy), PageLimits::local(1), false, None);
    for tag in [2, 1] {
        pager.begin_run();
        pager.read_keys(IndexBounds::prefix(&key_of(tag)), &|_, _| Ok(true)).unwrap();
    }
    let next = pager.finish().next;

    bag.add_field();
    assert_eq!(bag.page(next.as_deref(), 100, false).err(), Some(ReadError::Cursor));
}

#[test]
fn a_cursor_from_before_a_struct_change_continues_between_two_keys() {
    for (reverse, rest) in [(false, 20..60), (true, 0..40)] {
        let mut bag = Tagged::bag();
        let next = bag.page(None, 20, reverse).unwrap().next;
        bag.add_field();
        assert_eq!(items(&bag.page(next.as_deref(), 100, reverse).unwrap()), rest.collect());
    }
}

#[test]
fn a_cursor_without_a_stamp_continues_after_its_storage_key() {
    let bag = Tagged::bag();
    let first = bag.page(None, 25, false).unwrap();
    let rest = bag.page(Some(&first.records[24].1.storage_key), 100, false).unwrap();
    assert_eq!(rest.records.len(), 35);
    assert!(items(&first).is_disjoint(&items(&rest)));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// Two copies stand for two nodes, of which one is ahead with the rewrite.
    #[test]
    fn pages_of_a_bag_have_each_record_once_however_far_each_node_has_rewritten(
        order in Just(Vec::from_iter(0..60u8)).prop_shuffle(),
        records in 1..25usize,
        reverse: bool,
    ) {
        let mut nodes = [Tagged::bag(), Tagged::bag()];
        nodes.iter_mut().for_each(Tagged::add_field);
        let mut left = [order.iter(), order.iter()];
        let mut found = Vec::new();
        let mut after = None;
        for number in (0..2).cycle() {
            let page = nodes[number].page(after.as_deref(), records, reverse).unwrap();
            found.extend(page.records.iter().map(|(_, found)| found.record[1]));
            after = page.next;
            if after.is_none() {
                break;
            }
            for item in left[number].by_ref().take(3 + 10 * number) {
                nodes[number].rewrite(*item);
            }
        }
        found.sort_unstable();
        prop_assert_eq!(found, Vec::from_iter(0..60));
    }

    #[test]
    fn pages_of_several_runs_examine_few_records_and_together_are_complete(
        runs in prop::collection::vec(prop::collection::btree_set(0..100u8, 0..60), 1..4),
        wanted in prop::collection::btree_set(0..100u8, 0..30),
        records in 1..8usize,
        (reverse, looks_ahead) in any::<(bool, bool)>(),
    ) {
        let table = Tagged::new(TableKind::OrderedSet);
        let view = table.store.view();
        let copy = view.table(TABLE).unwrap();
        let mut limits = PageLimits::local(records);
        limits.examined = 5;
        limits.looks_ahead = looks_ahead;

        let mut found = Vec::new();
        let mut after: Option<Vec<u8>> = None;
        loop {
            let resume = after.map(|after| Resume::parse(copy, None, &after, reverse).unwrap());
            let mut pager = Pager::new(Reading::as_stored(copy), limits, reverse, resume);
            for run in &runs {
                pager.begin_run();
                let left = Vec::from_iter(run.iter().filter(|key| pager.seek(&[]).contain(&[**key])));
                let passes = |key: &[u8], _: &[u8]| Ok(wanted.contains(&key[0]));
                let read = directed(&left, reverse)
                    .take_while(|key| pager.offer(Arrival::ByPlace, &[***key], &[], &passes).unwrap().is_continue())
                    .count();
                prop_assert!(read <= 5, "{} records were read", read);
            }

            let page = pager.finish();
            prop_assert!(page.records.len() <= records);
            found.extend(page.records.iter().map(|(place, _)| place[0]));
            after = page.next;
            if after.is_none() {
                break;
            }
        }

        let expected = Vec::from_iter(wanted.iter().copied().filter(|key| runs.iter().any(|run| run.contains(key))));
        prop_assert_eq!(found, Vec::from_iter(directed(&expected, reverse).copied()));
    }
}
