//! For any requests in any order: a request is rejected for its size only if its own effects are too large.

use bytes::Bytes;
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use tabularaft_schema::{FieldType, Record, SchemaChange, TableDef, TableId, TableKind};
use tabularaft_store::{Batch, Effect, Incarnation, Position, Store, StoreOptions, bag_storage_key};

use super::decide::Decider;
use super::pending_effects::Rules;
use super::rejection::Rejection;
use super::request::{Op, Request};
use super::update::{Combine, Delta, Update};
use crate::write::functions::{self, Function};

const RECORD_BYTES_MAX: usize = 600;
const EFFECTS_BYTES_MAX: usize = 4_000;
/// What an effect or an entry takes besides its records, at most.
const OVERHEAD_BYTES: usize = 100;
const RULES: Rules = Rules {
    record_bytes_max: RECORD_BYTES_MAX as u64,
    effects_bytes_max: EFFECTS_BYTES_MAX,
    is_local: false,
};
const SET: TableId = TableId(1);
const BAG: TableId = TableId(2);

#[derive(Record, Serialize, Deserialize)]
#[record(table = "sized", kind = "set", copy = "disc", crate = "tabularaft_schema")]
struct Item {
    #[key]
    id: u64,
    count: u64,
    texts: Vec<String>,
}

static RESIZE: Function<Item, (u64, usize), ()> =
    Function::new("resize", |_, (id, bytes)| Ok(functions::Update::put(item(id, bytes), ())));
tabularaft_schema::__private::inventory::submit! { super::functions::Registered::new(&RESIZE) }

fn item(id: u64, bytes: usize) -> Item {
    Item { id, count: 0, texts: vec!["x".repeat(bytes)] }
}

fn encoded(value: &impl Serialize) -> Bytes {
    postcard::to_stdvec(value).unwrap().into()
}

/// A table of items, with this many optional fields more.
fn def(name: &str, kind: TableKind, optional: usize) -> TableDef {
    let def = TableDef::builder(name).unwrap().kind(kind).field("id", FieldType::U64).key("id");
    let def = def.field("count", FieldType::U64).field("texts", FieldType::list(FieldType::String));
    let names = (0..optional).map(|number| format!("optional_field_{number}"));
    names.fold(def, |def, name| def.field(&name, FieldType::optional(FieldType::U64))).build().unwrap()
}

/// Half of the sizes are within a few bytes of the limit of a record, on either side.
fn record_op() -> impl Strategy<Value = Op> {
    let bytes = prop_oneof![0..RECORD_BYTES_MAX / 2, RECORD_BYTES_MAX - 40..RECORD_BYTES_MAX - 11];
    (prop::sample::select(vec![SET, BAG]), 0..40u64, bytes, 0..20u8).prop_map(|(table, id, bytes, what)| {
        let (key, value) = (Bytes::copy_from_slice(&id.to_be_bytes()), encoded(&item(id, bytes)));
        let update = |change| Op::Update { table: SET, key: key.clone(), change };
        let otherwise = Some(value.clone());
        match what {
            0 => Op::InsertNew { table, key, value },
            1 => Op::DeleteObject { table, key, value },
            2 if table == BAG => {
                Op::DeleteIfUnchanged { table, records: vec![(bag_storage_key(&key, &value), 3)] }
            }
            2 => Op::DeleteIfUnchanged { table, records: vec![(key, 3)] },
            3..=5 => Op::Delete { table, key },
            6..=8 => update(Update::Append { field: 2, item: encoded(&"x"), otherwise }),
            9..=11 => update(Update::Combine {
                field: 1,
                how: Combine::Add,
                number: Delta::Integer(100),
                otherwise,
            }),
            12..=14 => update(Update::Call {
                function: "resize".to_owned(),
                argument: crate::base::payload::encode(&(id, bytes)).unwrap().into(),
            }),
            _ => Op::Put { table, key, value },
        }
    })
}

/// Operations on whole tables. The larger definitions exceed the limit of a request.
fn table_op() -> impl Strategy<Value = Op> {
    (0..400usize, 0..5u8).prop_map(|(fields, what)| {
        let mut other = def("other", TableKind::Set, fields);
        match what {
            0 => Op::Clear { table: BAG },
            1 => Op::Schema(SchemaChange::DropTable(other.name)),
            2 => {
                other.shape.version = 2;
                Op::Transform { table: other.name, shape: other.shape, checked: 0 }
            }
            _ => Op::Schema(other.into()),
        }
    })
}

/// The requests of one entry. An exclusive request has an entry of its own.
fn entry() -> impl Strategy<Value = Vec<Vec<Op>>> {
    let fill_bag = (0..12).map(|number| {
        vec![Op::Put { table: BAG, key: vec![0; 8].into(), value: encoded(&item(0, 500 + number)) }]
    });
    prop_oneof![
        4 => prop::collection::vec(prop::collection::vec(record_op(), 1..20), 1..10),
        2 => table_op().prop_map(|op| vec![vec![op]]),
        // More under one key than a request may hold.
        1 => Just(fill_bag.chain([vec![Op::Delete { table: BAG, key: vec![0; 8].into() }]]).collect()),
    ]
}

/// How many bytes of effects the operation may cause. A new operation must be added here, and to the strategies.
fn own_bytes(op: &Op) -> usize {
    match op {
        Op::Put { .. } | Op::InsertNew { .. } | Op::Edit { .. } => op.bytes(),
        Op::Update { .. } => RECORD_BYTES_MAX,
        Op::Delete { .. } | Op::DeleteObject { .. } | Op::DeleteIfUnchanged { .. } | Op::Clear { .. } => 0,
        Op::Schema(_) | Op::Transform { .. } | Op::Declare { .. } | Op::Reshape { .. } => encoded(op).len(),
        Op::Restart { .. }
        | Op::Member(_)
        | Op::Nothing
        | Op::Barrier { .. }
        | Op::Rewrite { .. }
        | Op::System(_)
        | Op::Clock { .. } => {
            unreachable!("no caller asks for it")
        }
    }
}

fn log_entry(effects: Vec<Effect>) -> Bytes {
    Batch { term: 1, effects, ..Batch::default() }.encode(true)
}

fn apply(store: &Store, index: u64, effects: Vec<Effect>) {
    let mut writer = store.writer();
    writer.apply(Position::new(1, index), &log_entry(effects)).unwrap();
    writer.publish();
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn a_request_is_refused_for_its_own_effects_alone_and_deletions_never_are(
        entries in prop::collection::vec(entry(), 1..12),
    ) {
        let store = Store::open(StoreOptions::new("n1@localhost".parse().unwrap())).unwrap();
        let tables = [def("sized", TableKind::Set, 0), def("bag", TableKind::Bag, 0)];
        apply(&store, 1, tables.map(|def| Effect::Schema(def.into())).into());
        for (index, requests) in (2..).zip(entries) {
            let (view, mut entry) = (store.view(), Vec::new());
            let mut decider = Decider::new(&view, view.last_version() + 1, RULES);
            for ops in requests {
                let own: usize = ops.iter().map(|op| own_bytes(op) + OVERHEAD_BYTES).sum();
                let (request, mut effects) = (Request::transaction(Vec::new(), ops, None), Vec::new());
                let decided = decider.decide(&view, 0, Incarnation { node: 1, start: 1 }, &request, &mut effects);
                prop_assert!(decided.is_ok() || effects.is_empty(), "a rejection leaves nothing");
                match decided {
                    Ok(_) => {
                        let bytes = log_entry(effects.clone()).len();
                        prop_assert!(bytes <= own.min(EFFECTS_BYTES_MAX) + OVERHEAD_BYTES, "{bytes} bytes");
                    }
                    Err(Rejection::RequestTooLarge { bytes, limit }) => prop_assert!(bytes > limit && own > EFFECTS_BYTES_MAX),
                    Err(Rejection::RecordTooLarge { bytes, .. }) => prop_assert!(bytes as usize > RECORD_BYTES_MAX),
                    Err(Rejection::KeyExists { .. } | Rejection::Schema(_)) => {}
                    Err(other) => prop_assert!(false, "{other}"),
                }
                entry.append(&mut effects);
            }
            apply(&store, index, entry);
        }
    }
}
