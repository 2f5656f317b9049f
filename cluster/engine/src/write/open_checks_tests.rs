//! Checks of all records find what is written between any two of their steps, and hold up no write.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::{
    FieldType, IndexDef, RecordShape, SchemaChange, TableDef, TableId, TableKind, Value,
};
use tabularaft_store::{Batch, Incarnation, Position, Store, StoreOptions};

use super::decide::Decider;
use super::open_checks::ABANDONED_AFTER;
use super::pending_effects::Rules;
use super::rejection::Rejection;
use super::request::{Op, Request};
use crate::base::{runtime, simulation};

const TABLE: &str = "checked_badge";
const FIELDS: [(&str, FieldType); 2] = [("id", FieldType::U64), ("number", FieldType::U64)];
const RECORDS: u64 = 100;
/// The number at which the migration fails.
const UNFIT: u64 = 999_999;

fn without_last_digit(mut values: Vec<Value>) -> Result<Vec<Value>, String> {
    match values.get_mut(1) {
        Some(Value::U64(number)) if *number != UNFIT => *number /= 10,
        _ => return Err("it is unfit".to_owned()),
    }
    Ok(values)
}

tabularaft_schema::register_migration!("checked_badge", 1 => 2, without_last_digit);

/// A leader that applies each decision at once. Its simulation makes the steps small, and runs them on this thread.
struct Leader {
    store: Arc<Store>,
    decider: Decider,
    table: TableId,
    applied: u64,
}

impl Leader {
    /// With `RECORDS` records whose numbers are ten times their ids, and a unique index on them that is not active yet.
    fn new(kind: TableKind) -> Self {
        simulation::begin(1);
        let store = Store::open(StoreOptions::new("n1@localhost".parse().unwrap())).unwrap();
        let rules = Rules { record_bytes_max: 1_000, effects_bytes_max: 100_000, is_local: false };
        let decider = Decider::new(&store.view(), 1, rules);
        let mut leader = Self { store, decider, table: TableId(0), applied: 0 };

        let mut def = TableDef::builder(TABLE).unwrap().key("id");
        for (name, field_type) in FIELDS {
            def = def.field(name, field_type);
        }
        leader.decide(Op::Schema(TableDef { kind, ..def.build().unwrap() }.into())).unwrap();
        leader.table = leader.store.view().schema().table(TABLE).unwrap().id;
        leader.add_index();
        leader.fill(0..RECORDS);
        leader
    }

    async fn with_active_index(kind: TableKind) -> Self {
        let mut leader = Self::new(kind);
        leader.finish(activation()).await.unwrap();
        leader
    }

    fn decide(&mut self, op: Op) -> Result<(), Rejection> {
        let mut effects = Vec::new();
        let owner = Incarnation { node: 1, start: 1 };
        self.decider.decide(&self.store.view(), self.applied, owner, &Request::one(op), &mut effects)?;
        self.decider.overlay.retire(self.applied);

        self.applied += 1;
        let batch = Batch { term: 1, effects, ..Batch::default() };
        let mut writer = self.store.writer();
        writer.apply(Position::new(1, self.applied), &batch.encode(true)).unwrap();
        writer.publish();
        Ok(())
    }

    fn add_index(&mut self) {
        let index = IndexDef::on_field("number").unique();
        self.decide(Op::Schema(SchemaChange::AddIndex { table: TABLE.parse().unwrap(), index })).unwrap();
    }

    fn put(&mut self, id: u64, number: u64) {
        let value = RecordShape::new(1, FIELDS).encode(&[Value::U64(id), Value::U64(number)]).unwrap();
        self.decide(Op::Put { table: self.table, key: key(id), value: value.into() }).unwrap();
    }

    fn fill(&mut self, ids: Range<u64>) {
        ids.for_each(|id| self.put(id, 10 * id));
    }

    fn delete(&mut self, id: u64) {
        self.decide(Op::Delete { table: self.table, key: key(id) }).unwrap();
    }

    /// The outcome; `None` while the check is under way. Its step in the background has ended when this returns.
    async fn ask(&mut self, op: Op) -> Option<Result<(), Rejection>> {
        let outcome = self.decide(op);
        runtime::sleep(runtime::ms(1)).await;
        Some(outcome).filter(|outcome| !matches!(outcome, Err(Rejection::IndexBuilding { .. })))
    }

    /// Whether the check is still under way after so many steps.
    async fn take_steps(&mut self, op: &Op, steps: usize) -> bool {
        for _ in 0..steps {
            if let Some(outcome) = self.ask(op.clone()).await {
                outcome.unwrap();
                return false;
            }
        }
        true
    }

    async fn finish(&mut self, op: Op) -> Result<(), Rejection> {
        for _ in 0..20 {
            if let Some(outcome) = self.ask(op.clone()).await {
                return outcome;
            }
        }
        panic!("the check does not end");
    }
}

impl Drop for Leader {
    fn drop(&mut self) {
        simulation::end();
    }
}

fn key(id: u64) -> Bytes {
    Bytes::copy_from_slice(&id.to_be_bytes())
}

fn activation() -> Op {
    Op::Schema(SchemaChange::ActivateIndex { table: TABLE.parse().unwrap(), index: "number".to_owned() })
}

fn transformation(checked: u64) -> Op {
    Op::Transform { table: TABLE.parse().unwrap(), shape: RecordShape::new(2, FIELDS), checked }
}

/// How many values have several records, and the keys of the first value.
fn duplicates(outcome: Result<(), Rejection>) -> (u64, String) {
    match outcome {
        Err(Rejection::Duplicates { values, first, .. }) => (values, first[0].keys.join(" ")),
        other => panic!("{other:?}"),
    }
}

/// The outcomes of the change if `write` comes before its first step, before its second step, and so on.
async fn outcomes(op: Op, write: impl Fn(&mut Leader)) -> Vec<Result<(), Rejection>> {
    let mut outcomes = Vec::new();
    for kind in [TableKind::Set, TableKind::OrderedSet] {
        for steps in 0.. {
            let mut leader = match op {
                Op::Transform { .. } => Leader::with_active_index(kind).await,
                _ => Leader::new(kind),
            };
            if !leader.take_steps(&op, steps).await {
                assert!(steps > 2, "the scan takes several steps");
                break;
            }
            write(&mut leader);
            outcomes.push(leader.finish(op.clone()).await);
        }
    }
    outcomes
}

#[tokio::test(start_paused = true)]
async fn a_record_that_cannot_be_migrated_is_found_whenever_it_is_written() {
    for outcome in outcomes(transformation(RECORDS / 2), |leader| leader.put(1, UNFIT)).await {
        assert!(matches!(&outcome, Err(Rejection::Migration { key, .. }) if key == "1"), "{outcome:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn records_that_a_migration_makes_alike_are_found_whenever_they_are_written() {
    let write = |leader: &mut Leader| {
        leader.put(200, 25);
        leader.put(201, 5_000);
        leader.put(202, 5_001);
    };
    for outcome in outcomes(transformation(0), write).await {
        assert_eq!(duplicates(outcome), (2, "2 200".to_owned()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_duplicate_keeps_an_index_from_becoming_active_whenever_it_is_written() {
    let write = |leader: &mut Leader| {
        leader.put(200, 20);
        leader.put(1, 990);
    };
    for outcome in outcomes(activation(), write).await {
        assert_eq!(duplicates(outcome), (2, "2 200".to_owned()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_value_that_passes_from_one_record_to_another_is_no_duplicate() {
    let write = |leader: &mut Leader| {
        leader.put(1, 10);
        leader.delete(2);
        leader.put(200, 20);
        leader.put(3, 5_000);
        leader.put(4, 30);
    };
    for op in [activation(), transformation(0)] {
        assert!(outcomes(op, write).await.iter().all(Result::is_ok));
    }
}

#[tokio::test(start_paused = true)]
async fn a_check_ends_although_each_step_is_followed_by_many_writes() {
    let mut leader = Leader::new(TableKind::OrderedSet);
    let mut next = RECORDS;
    for op in [activation(), transformation(0)] {
        while leader.take_steps(&op, 1).await {
            leader.fill(next..next + 40);
            next += 40;
            assert!(next < 2_000, "the check does not end");
        }
    }
    assert_eq!(leader.store.view().table(leader.table).unwrap().def().shape.version, 2);
}

#[tokio::test(start_paused = true)]
async fn records_of_different_late_steps_are_compared_with_each_other() {
    let mut leader = Leader::with_active_index(TableKind::Set).await;
    let op = transformation(0);
    for next in (1..=4).map(|round| 100 * round) {
        assert!(leader.take_steps(&op, 1).await);
        leader.fill(next..next + 70);
    }
    assert!(leader.take_steps(&op, 1).await);

    leader.put(900, 4_001);
    assert_eq!(duplicates(leader.finish(op).await), (1, "400 900".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn a_table_that_was_not_written_since_its_trial_is_read_only_for_the_indexes_that_it_may_keep() {
    let mut leader = Leader::new(TableKind::Set);
    assert_eq!(leader.decide(transformation(leader.store.view().last_version())), Ok(()));
    drop(leader);

    let mut leader = Leader::with_active_index(TableKind::Set).await;
    assert_eq!(leader.decide(activation()), Ok(()), "the index is active already");
    let tried = transformation(leader.store.view().last_version());
    assert!(matches!(leader.decide(tried.clone()), Err(Rejection::IndexBuilding { .. })));
    assert_eq!(leader.finish(tried).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn what_an_abandoned_check_has_found_does_not_reject_a_later_attempt() {
    let mut leader = Leader::with_active_index(TableKind::OrderedSet).await;
    leader.put(20, UNFIT);
    assert!(leader.take_steps(&transformation(0), 1).await);
    leader.put(20, 200);
    assert_eq!(leader.finish(transformation(RECORDS)).await, Ok(()));
    drop(leader);

    let mut leader = Leader::new(TableKind::OrderedSet);
    leader.put(200, 20);
    assert!(leader.take_steps(&activation(), 2).await);
    let dropped = SchemaChange::DropIndex { table: TABLE.parse().unwrap(), index: "number".to_owned() };
    leader.decide(Op::Schema(dropped)).unwrap();
    leader.delete(200);
    leader.add_index();
    assert_eq!(leader.finish(activation()).await, Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_check_that_nobody_asks_for_ends() {
    let mut leader = Leader::new(TableKind::Set);
    assert!(leader.take_steps(&activation(), 1).await);
    leader.decider.checks.expire();
    assert!(leader.decider.checks.next_expiry().is_some());

    runtime::sleep(ABANDONED_AFTER).await;
    leader.decider.checks.expire();
    assert_eq!(leader.decider.checks.next_expiry(), None);
}
