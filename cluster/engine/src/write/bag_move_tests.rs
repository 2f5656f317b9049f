//! A bag whose migration gives records the bytes that other records had, on a bare store.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::{FieldType, RecordShape, SchemaChange, TableDef, TableId, TableKind, Value};
use tabularaft_store::{
    Batch, Change, Effect, Incarnation, OpResult, Position, Store, StoreOptions, TableView, bag_storage_key,
};

use super::decide::Decider;
use super::pending_effects::Rules;
use super::rejection::Rejection;
use super::request::{Op, Request, Rewritten};

const TABLE: TableId = TableId(1);
const OWNER: Incarnation = Incarnation { node: 1, start: 1 };
const KEY: Bytes = Bytes::from_static(&1_u64.to_be_bytes());
const FIELDS: [(&str, FieldType); 2] = [("id", FieldType::U64), ("score", FieldType::U64)];

/// Has chains, cycles, a fixed point (0), and scores that become equal.
fn migrated(score: u64) -> u64 {
    match score {
        0..100 => 2 * score,
        201 | 203 => 202,
        202 => 201,
        204 => 0,
        1_000..1_100 => 1_000 + (score + 1) % 100,
        _ => score + 1,
    }
}

fn migrate(mut values: Vec<Value>) -> Result<Vec<Value>, String> {
    if let Some(Value::U64(score)) = values.get_mut(1) {
        *score = migrated(*score);
    }
    Ok(values)
}

tabularaft_schema::register_migration!("moved_score", 1 => 2, migrate);

fn record(score: u64) -> Bytes {
    postcard::to_allocvec(&(1_u64, score)).unwrap().into()
}

fn stored(score: u64) -> Bytes {
    bag_storage_key(&KEY, &record(score))
}

fn put(score: u64) -> Op {
    Op::Put { table: TABLE, key: KEY, value: record(score) }
}

struct MigratingBag {
    store: Arc<Store>,
    decider: Decider,
    /// The effects of the entry in flight.
    effects: Vec<Effect>,
    /// The scores before the migration. Their versions count from 1.
    former: Vec<u64>,
}

fn apply(store: &Store, effects: Vec<Effect>) {
    let position = Position::new(1, store.view().applied_index().0 + 1);
    let mut writer = store.writer();
    writer.apply(position, &Batch { term: 1, effects, ..Batch::default() }.encode(true)).unwrap();
    writer.publish();
}

impl MigratingBag {
    fn new(former: &[u64]) -> Self {
        let store = Store::open(StoreOptions::new("n1@localhost".parse().unwrap())).unwrap();
        let def = TableDef::builder("moved_score").unwrap().kind(TableKind::Bag);
        let def = def.field("id", FieldType::U64).field("score", FieldType::U64).key("id").build().unwrap();
        let transform =
            SchemaChange::Transform { table: def.name.clone(), shape: RecordShape::new(2, FIELDS) };
        let puts = (1..).zip(former).map(|(version, score)| Effect::Put {
            table: TABLE,
            key: stored(*score),
            value: record(*score),
            version,
            owner: None,
        });
        apply(&store, vec![Effect::Schema(def.into())]);
        apply(&store, puts.collect());
        apply(&store, vec![Effect::Schema(transform)]);

        let view = store.view();
        let rules = Rules { record_bytes_max: 1_000, effects_bytes_max: 4_000, is_local: false };
        let decider = Decider::new(&view, view.last_version() + 1, rules);
        Self { store, decider, effects: Vec::new(), former: former.to_vec() }
    }

    fn copy(&self) -> Arc<TableView> {
        Arc::clone(self.store.view().table(TABLE).unwrap())
    }

    fn decide(&mut self, op: Op) -> Result<Vec<OpResult>, Rejection> {
        let request = Request::one(op).with_record_version(TABLE, 2);
        self.decider.decide(&self.store.view(), 0, OWNER, &request, &mut self.effects)
    }

    fn commit(&mut self) {
        apply(&self.store, std::mem::take(&mut self.effects));
        self.decider.overlay.retire(0);
    }

    /// One batch with all records, as they were found before any write.
    fn rewrite(&mut self) -> Result<Vec<OpResult>, Rejection> {
        let records = (1..).zip(&self.former).map(|(version, score)| Rewritten {
            key: stored(*score),
            version,
            to: stored(migrated(*score)),
            value: record(migrated(*score)),
        });
        self.decide(Op::Rewrite { table: TABLE, record_version: 2, records: records.collect() })
    }

    /// The scores that a reader gets, each with its version.
    fn scores(&self) -> Vec<(u64, u64)> {
        let copy = self.copy();
        let scores = copy.rows().map(Result::unwrap).map(|row| {
            let (_, score): (u64, u64) = postcard::from_bytes(&copy.record_bytes(&row).unwrap()).unwrap();
            (score, row.version())
        });
        let mut scores = Vec::from_iter(scores);
        scores.sort_unstable();
        scores
    }

    fn is_rewritten(&self) -> bool {
        let copy = self.copy();
        let mut rows = copy.rows().map(Result::unwrap);
        rows.all(|row| row.record_version() == 2 && bag_storage_key(&KEY, row.value()) == row.key())
    }
}

#[test]
fn chains_and_cycles_keep_every_record_and_its_version_in_any_order() {
    for former in [&[1, 2, 4, 8][..], &[8, 4, 2, 1], &[2, 8, 1, 4, 0], &[201, 202]] {
        let mut bag = MigratingBag::new(former);
        let before = bag.scores();
        bag.rewrite().unwrap();
        bag.commit();
        assert_eq!(bag.scores(), before, "{former:?}");
        assert!(bag.is_rewritten(), "{former:?}");
    }
}

#[test]
fn records_that_become_equal_are_merged() {
    let mut bag = MigratingBag::new(&[203, 202, 201, 204, 0]);
    bag.rewrite().unwrap();
    bag.commit();
    assert_eq!(bag.scores(), [(0, 5), (201, 2), (202, 3)]);
    assert!(bag.is_rewritten());
}

#[test]
fn writes_and_deletions_meet_the_migrated_records_in_flight_or_not() {
    for commits in [false, true] {
        let mut bag = MigratingBag::new(&[1, 2, 4, 3]);
        let delete = |score| Op::DeleteObject { table: TABLE, key: KEY, value: record(score) };
        let steps = [
            (delete(1), OpResult::Count(0)),
            (put(4), OpResult::Version(2)),
            (put(1), OpResult::Version(5)),
            (put(8), OpResult::Version(3)),
            (delete(4), OpResult::Count(1)),
        ];
        for (op, result) in steps {
            assert_eq!(bag.decide(op), Ok(vec![result]));
            if commits {
                bag.commit();
            }
        }

        bag.rewrite().unwrap();
        bag.commit();
        assert_eq!(bag.scores(), [(1, 5), (2, 1), (6, 4), (8, 3)]);
        assert!(bag.is_rewritten());
    }
}

#[test]
fn subscribers_get_the_new_record_and_none_of_the_moves() {
    let mut bag = MigratingBag::new(&[1, 2, 4]);
    let before = bag.store.view().applied();
    bag.decide(put(1)).unwrap();
    bag.commit();

    let page = bag.store.history().read(before, None, 100).unwrap();
    let changes = page.entries.iter().flat_map(|entry| &entry.changes);
    assert_eq!(changes.filter(|change| !matches!(change, Change::Table { .. })).count(), 1);
    assert_eq!(bag.scores(), [(1, 4), (2, 1), (4, 2), (8, 3)]);
}

#[test]
fn a_chain_that_is_too_long_for_one_entry_moves_from_its_end() {
    let mut bag = MigratingBag::new(&Vec::from_iter(2_000..2_100));
    let before = bag.scores();
    assert!(matches!(bag.decide(put(2_000)), Err(Rejection::NotApplicable { .. })));

    for _ in 0..20 {
        bag.rewrite().unwrap();
        bag.commit();
        assert_eq!(bag.scores(), before);
    }
    assert!(bag.is_rewritten());
    assert_eq!(bag.decide(put(2_000)), Ok(vec![OpResult::Version(101)]));
}

#[test]
fn a_cycle_that_is_too_large_for_one_entry_stays_until_a_record_is_deleted() {
    let mut bag = MigratingBag::new(&Vec::from_iter(1_000..1_100));
    let before = bag.scores();
    assert!(matches!(bag.rewrite(), Err(Rejection::NotApplicable { .. })));

    bag.decide(Op::DeleteObject { table: TABLE, key: KEY, value: record(1_000) }).unwrap();
    for _ in 0..20 {
        bag.rewrite().unwrap();
        bag.commit();
    }
    assert_eq!(bag.scores(), before[1..]);
    assert!(bag.is_rewritten());
}
