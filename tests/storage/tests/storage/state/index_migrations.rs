//! The indexes of a table share the migration of a row that a write replaces.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use tabularaft_schema::{FieldType, RecordShape, SchemaChange, TableDef, TableId, Value, register_migration};
use tabularaft_store::{Effect, IndexBounds, Store};

use super::harness::{Log, diskless, table, table_name, wait_until};

const NAME: &str = "migrated_once";
const TABLE: TableId = TableId(1);
const FIELDS: [&str; 4] = ["id", "a", "b", "c"];
const RECORDS: u64 = 20;

thread_local! {
    static MIGRATIONS: Cell<u64> = const { Cell::new(0) };
}

fn counted(mut values: Vec<Value>) -> Result<Vec<Value>, String> {
    MIGRATIONS.set(MIGRATIONS.get() + 1);
    values[1..].fill(Value::U64(7));
    Ok(values)
}

register_migration!("migrated_once", 1 => 2, counted);

fn def(indexes: usize) -> TableDef {
    let builder = TableDef::builder(NAME).unwrap();
    let builder = FIELDS.iter().fold(builder, |builder, name| builder.field(*name, FieldType::U64)).key("id");
    FIELDS[1..=indexes].iter().fold(builder, |builder, name| builder.index(*name)).build().unwrap()
}

fn key(id: u64) -> Vec<u8> {
    FieldType::U64.key_of_value(&Value::U64(id)).unwrap().into_bytes()
}

/// Puts the size into all fields but the key, or deletes the record.
fn write(log: &mut Log, id: u64, size: Option<u64>) {
    let (key, version) = (key(id).into(), log.entries.len() as u64);
    let record = size.map(|size| def(0).shape.encode(&[id, size, size, size].map(Value::U64)).unwrap());
    log.append(vec![match record {
        Some(record) => Effect::Put { table: TABLE, key, value: record.into(), version, owner: None },
        None => Effect::Delete { table: TABLE, key, version },
    }]);
}

fn check_entries(store: &Store, sizes: &BTreeMap<u64, u64>) {
    let expected: BTreeSet<_> = sizes.iter().map(|(id, size)| [key(*size), key(*id)].concat()).collect();
    for index in table(store, TABLE).indexes() {
        let entries = index.try_entries(&IndexBounds::ALL, false).map(|entry| entry.unwrap().to_bytes());
        assert_eq!(entries.collect::<BTreeSet<_>>(), expected);
    }
}

/// How many migrations the writes cost a table with so many indexes.
fn migrations_of(writes: &[(u64, Option<u64>)], indexes: usize) -> u64 {
    let (store, mut log) = (diskless(), Log::new());
    log.create_def(def(indexes));
    (0..RECORDS).for_each(|id| write(&mut log, id, Some(id)));
    let shape = RecordShape::new(2, FIELDS.map(|name| (name, FieldType::U64)));
    log.schema(SchemaChange::Transform { table: table_name(NAME), shape });
    log.feed(&store);
    wait_until("all indexes are built", || {
        table(&store, TABLE).indexes().iter().all(|index| index.is_ready())
    });

    let mut sizes: BTreeMap<_, _> = (0..RECORDS).map(|id| (id, 7)).collect();
    for &(id, size) in writes {
        write(&mut log, id, size);
        sizes.remove(&id);
        sizes.extend(size.map(|size| (id, size)));
    }

    MIGRATIONS.set(0);
    log.feed(&store);
    let migrations = MIGRATIONS.get();
    check_entries(&store, &sizes);
    migrations
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn three_indexes_cost_as_many_migrations_as_one(
        writes in prop::collection::vec((0..RECORDS, prop::option::of(0..9_u64)), 1..30),
    ) {
        let of_one = migrations_of(&writes, 1);
        prop_assert!(of_one > 0);
        prop_assert_eq!(migrations_of(&writes, 3), of_one);
    }
}
