//! What a transaction reads of a bag after its own writes, while no record is rewritten yet.

use std::ops::{ControlFlow, RangeBounds};
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::write::{Guard, Op};
use tabularaft_schema::{
    FieldType, IndexKeys, RecordShape, SchemaChange, TableDef, TableId, TableKind, Value,
};
use tabularaft_store::{
    Batch, Effect, IndexBounds, IndexView, Position, Store, StoreOptions, bag_storage_key,
};

use super::{Next, Span, read_after};

const TABLE: TableId = TableId(1);
const KEY: Bytes = Bytes::from_static(&1_u64.to_be_bytes());

fn double(mut values: Vec<Value>) -> Result<Vec<Value>, String> {
    if let Some(Value::U64(score)) = values.get_mut(1) {
        *score *= 2;
    }
    Ok(values)
}

tabularaft_schema::register_migration!("doubled_score", 1 => 2, double);

fn record(score: u8) -> Bytes {
    vec![1, score].into()
}

/// A bag that had the scores 1 to 5 before they were doubled.
fn doubled_bag() -> Arc<Store> {
    let def = TableDef::builder("doubled_score").unwrap().kind(TableKind::Bag).field("id", FieldType::U64);
    let def = def.field("score", FieldType::U64).key("id").index("score").build().unwrap();
    let shape = RecordShape::new(2, [("id", FieldType::U64), ("score", FieldType::U64)]);
    let transform = SchemaChange::Transform { table: def.name.clone(), shape };
    let puts = (1..=5).map(|score| Effect::Put {
        table: TABLE,
        key: bag_storage_key(&KEY, &record(score)),
        value: record(score),
        version: score.into(),
        owner: None,
    });
    let entries = [vec![Effect::Schema(def.into())], puts.collect(), vec![Effect::Schema(transform)]];

    let store = Store::open(StoreOptions::new("n1@localhost".parse().unwrap())).unwrap();
    for (index, effects) in (1..).zip(entries) {
        let entry = Batch { term: 1, effects, ..Batch::default() }.encode(true);
        let mut writer = store.writer();
        writer.apply(Position::new(1, index), &entry).unwrap();
        writer.publish();
    }
    store
}

fn collect(scores: &mut Vec<u8>, record: &[u8]) -> Next {
    scores.push(*record.last().unwrap());
    Ok(ControlFlow::Continue(()))
}

#[test]
fn own_writes_hide_the_records_of_a_bag_by_their_migrated_form() {
    let store = doubled_bag();
    let view = store.view();
    let copy = view.table(TABLE).unwrap();
    let index_def = copy.def().index("score").unwrap();
    let keys = IndexKeys::new(copy.def(), index_def).unwrap();
    let index = IndexView::scanned(copy, index_def, keys, &IndexBounds::ALL).unwrap();
    let written = [
        // Has the stored bytes of the record that is 2 now.
        Op::Put { table: TABLE, key: KEY, value: record(1) },
        // Is there already, under another storage key.
        Op::Put { table: TABLE, key: KEY, value: record(10) },
        // Is not there, but has the stored bytes of the record that is 6 now.
        Op::DeleteObject { table: TABLE, key: KEY, value: record(3) },
        Op::DeleteObject { table: TABLE, key: KEY, value: record(4) },
    ];

    for reverse in [false, true] {
        let span = Span { bounds: IndexBounds::ALL, reverse };
        let (mut by_key, mut by_index) = (Vec::new(), Vec::new());
        read_after(&NodeConfig::default(), &view, copy, &written, |reading| {
            reading.scan(&span, &mut |_, record| collect(&mut by_key, record)).unwrap();
            reading
                .scan_index(&index, &span, usize::MAX, &mut |_, record| collect(&mut by_index, record))
                .unwrap();
        });
        for mut scores in [by_key, by_index] {
            scores.sort_unstable();
            assert_eq!(scores, [1, 2, 6, 8, 10], "reverse: {reverse}");
        }
    }
}

#[test]
fn a_scan_that_stops_among_former_records_guards_the_whole_key() {
    let store = doubled_bag();
    let view = store.view();
    let copy = view.table(TABLE).unwrap();

    for reverse in [false, true] {
        let span = Span { bounds: IndexBounds::ALL, reverse };
        let ((), guards) = read_after(&NodeConfig::default(), &view, copy, &[], |reading| {
            reading.scan(&span, &mut |_, _| Ok(ControlFlow::Break(()))).unwrap();
        });

        let [Guard::Range { low, high, .. }] = guards.as_slice() else { panic!("{guards:?}") };
        for score in 0..=u8::MAX {
            let moved = bag_storage_key(&KEY, &record(score));
            assert!(RangeBounds::<Bytes>::contains(&(low.as_ref(), high.as_ref()), &moved), "{guards:?}");
        }
    }
}
