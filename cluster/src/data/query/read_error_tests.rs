//! A query through a stored index fails or has its whole answer, whichever read of the disk fails.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::{
    Condition, CopyMode, FieldType, Filter, SchemaChange, Subject, TableDef, TableId, TableOption, Value,
};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{Batch, Effect, IndexBounds, Position, Store, StoreOptions, View};

use super::run::Prepared;
use crate::data::paging::{PageLimits, Pager};
use crate::data::transaction::{Reading, read_after};

const TABLE: TableId = TableId(1);
const RECORDS: u64 = 900;

/// The ways in which a query reads an index.
#[derive(Debug, Clone, Copy)]
enum Way {
    Records,
    Page,
    Transaction,
}

/// Without a cache, so that each page is read from the disk.
fn open(dir: &Path, disk: &FaultyDisk) -> Arc<Store> {
    let options = StoreOptions::new("n1@localhost".parse().unwrap()).with_dir(dir);
    Store::open(StoreOptions { files: Arc::new(disk.clone()), cache_bytes: 0, ..options }).unwrap()
}

/// Each record's score is its id.
fn fill(store: &Store) {
    let def = TableDef::builder("scores").unwrap().copy(CopyMode::DiscOnly).field("id", FieldType::U64);
    let def = def.field("score", FieldType::U64).key("id").index("score").build().unwrap();
    let option =
        SchemaChange::SetOption { table: def.name.clone(), option: TableOption::StoredIndexes(true) };
    let puts = (1..=RECORDS).map(|id| Effect::Put {
        table: TABLE,
        key: id.to_be_bytes().to_vec().into(),
        value: postcard::to_stdvec(&(id, id)).unwrap().into(),
        version: id,
        owner: None,
    });

    let entries = [vec![Effect::Schema(def.into())], vec![Effect::Schema(option)], puts.collect()];
    for (index, effects) in (1..).zip(entries) {
        let entry = Batch { term: 1, effects, ..Batch::default() }.encode(true);
        let mut writer = store.writer();
        writer.apply(Position::new(1, index), &entry).unwrap();
        writer.publish();
    }
    store.checkpoint_now(true).unwrap();
}

fn count(view: &View, way: Way, condition: &Condition) -> Result<usize, ReadError> {
    let copy = view.table(TABLE).unwrap();
    let filter = Filter::Test(Subject::Field("score".to_owned()), condition.clone());
    let prepared = Prepared::of_stored(copy, vec![filter], IndexBounds::ALL, false);
    // The planner reads the index too, and may then prefer a scan. The caller has to test the records of that scan.
    if prepared.is_scan() {
        return Err(ReadError::Store("the index cannot be read".to_owned()));
    }

    match way {
        Way::Records => count_visited(&prepared, Reading::as_stored(copy)),
        Way::Transaction => {
            read_after(&NodeConfig::default(), view, copy, &[], |reading| count_visited(&prepared, reading)).0
        }
        Way::Page => {
            let mut pager = Pager::new(Reading::as_stored(copy), PageLimits::local(10), false, None);
            prepared.fill(&mut pager, &|_, _| Ok(true))?;
            Ok(pager.finish().records.len())
        }
    }
}

fn count_visited(prepared: &Prepared, reading: Reading<'_>) -> Result<usize, ReadError> {
    let mut count = 0;
    prepared.visit_unsorted(reading, &mut |_, _| {
        count += 1;
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(count)
}

#[test]
fn a_failed_read_of_a_stored_index_is_never_an_empty_or_short_answer() {
    let dir = tempfile::tempdir().unwrap();
    let disk = FaultyDisk::new();
    let store = open(dir.path(), &disk);
    fill(&store);
    store.close().unwrap();
    drop(store);

    let one = Condition::Eq(Value::U64(400));
    let two = Condition::Between(Value::U64(400), Value::U64(401));
    for (way, condition, expected) in
        [(Way::Records, &two, 2), (Way::Transaction, &two, 2), (Way::Page, &one, 1), (Way::Page, &two, 2)]
    {
        let mut failures = 0;
        for failing in 1.. {
            // A failed read may fail the store.
            let store = open(dir.path(), &disk);
            let view = store.view();
            assert!(view.table(TABLE).unwrap().index("score").unwrap().is_stored());

            disk.fail_read_number(failing);
            let counted = count(&view, way, condition);
            let has_read_all = disk.fail_read_number(0);
            let _ = store.close();

            assert!(counted.is_err() || counted == Ok(expected), "{way:?}, read {failing}: {counted:?}");
            failures += usize::from(counted.is_err());
            if has_read_all {
                assert_eq!(counted, Ok(expected), "{way:?}");
                break;
            }
        }
        assert!(failures > 0, "{way:?} reads the disk");
    }
}
