//! Scans of a disc-only table jump over what was deleted since its checkpoint.

use std::ops::{Bound, Range};
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use tabularaft_schema::{
    CopyMode, FieldType, SchemaChange, TableDef, TableId, TableKind, TableOption, Value,
};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{
    ALL_KEYS, Effect, IndexBounds, KeyBounds, MemberChange, Store, StoreOptions, feature_level,
};

use super::harness::{Log, diskless, options, table, table_name};

fn key(number: usize) -> String {
    format!("k{number:05}")
}

/// A store without a cache, whose checkpoint has all of the log.
fn checkpointed(log: &Log, dir: &Path, disk: &FaultyDisk) -> Arc<Store> {
    let files = Arc::new(disk.clone());
    let store = Store::open(StoreOptions { files, cache_bytes: 0, ..options().with_dir(dir) }).unwrap();
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    store
}

fn scan(store: &Store, id: TableId, bounds: KeyBounds<'_>, reverse: bool) -> Vec<(Vec<u8>, u64)> {
    let table = table(store, id);
    let records = table.range(bounds, reverse, None).map(Result::unwrap);
    records.map(|record| (record.key().to_vec(), record.version())).collect()
}

#[test]
fn a_second_scan_reads_no_pages_of_the_records_that_were_taken_from_either_end() {
    for kind in [TableKind::OrderedSet, TableKind::Bag] {
        let dir = tempfile::tempdir().unwrap();
        let disk = FaultyDisk::new();
        let mut log = Log::new();
        let id = log.create("t", kind, CopyMode::DiscOnly);
        log.fill(id, 20_000);
        let store = checkpointed(&log, dir.path(), &disk);
        for number in (0..10_000).chain((10_001..20_000).rev()) {
            log.delete(id, &key(number));
        }
        log.feed(&store);
        assert_eq!(scan(&store, id, ALL_KEYS, kind == TableKind::Bag).len(), 1);

        for reverse in [false, true] {
            let before = disk.reads();
            assert_eq!(scan(&store, id, ALL_KEYS, reverse).len(), 1);
            assert!(disk.reads() - before < 25, "{} reads", disk.reads() - before);
        }
    }
}

/// A table of jobs whose stored index has them in the order of their keys.
struct Queue {
    log: Log,
    def: TableDef,
    store: Arc<Store>,
    disk: FaultyDisk,
    waiting: Range<u64>,
}

impl Queue {
    const ID: TableId = TableId(1);
    const JOBS: u64 = 12_000;

    fn filled(dir: &Path) -> Self {
        let builder = TableDef::builder("t").unwrap().kind(TableKind::OrderedSet).copy(CopyMode::DiscOnly);
        let fields = builder.field("id", FieldType::U64).field("due", FieldType::String);
        let def = fields.key("id").index("due").build().unwrap();

        let mut log = Log::new();
        let level = feature_level::STORED_INDEXES;
        log.append(vec![Effect::Member(MemberChange::RaiseLevel { level, understood_by: Vec::new() })]);
        log.create_def(def.clone());
        log.schema(SchemaChange::SetOption {
            table: table_name("t"),
            option: TableOption::StoredIndexes(true),
        });
        let puts = (0..Self::JOBS).map(|id| {
            let (key, value) = job(&def, id);
            Effect::Put { table: Self::ID, key, value, version: id + 1, owner: None }
        });
        log.append(puts.collect());

        let disk = FaultyDisk::new();
        let store = checkpointed(&log, dir, &disk);
        assert!(table(&store, Self::ID).index("due").unwrap().is_stored());
        Self { log, def, store, disk, waiting: 0..Self::JOBS }
    }

    /// Takes jobs from one end, and returns the most reads of the disk that it took to find the next one.
    fn take(&mut self, jobs: usize, reverse: bool) -> u64 {
        let mut reads_max = 0;
        for _ in 0..jobs {
            let id = if reverse { self.waiting.next_back() } else { self.waiting.next() }.unwrap();
            let (key, _) = job(&self.def, id);
            let view = table(&self.store, Self::ID);

            let before = self.disk.reads();
            let record = view.range(ALL_KEYS, reverse, Some(1)).next().unwrap().unwrap();
            let entry = view.index("due").unwrap().try_entries(&IndexBounds::ALL, reverse).next();
            reads_max = reads_max.max(self.disk.reads() - before);
            assert_eq!([record.key(), entry.unwrap().unwrap().storage_key()], [&key[..]; 2]);

            let version = Self::JOBS + self.log.entries.len() as u64;
            self.log.append(vec![Effect::Delete { table: Self::ID, key, version }]);
            self.log.feed(&self.store);
        }
        reads_max
    }
}

/// The key and the record. Some thirty fill a page, also of the index.
fn job(def: &TableDef, id: u64) -> (Bytes, Bytes) {
    let record = def.shape.encode(&[Value::U64(id), Value::from(format!("{id:0100}").as_str())]).unwrap();
    (def.key_of_record(&record).unwrap().into_bytes().into(), record.into())
}

#[test]
fn the_head_of_a_queue_and_of_its_index_takes_few_reads_before_during_and_after_a_checkpoint() {
    for reverse in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let mut queue = Queue::filled(dir.path());
        let before = queue.take(2_000, reverse);

        let held = queue.disk.hold_syncs();
        queue.store.checkpoint_now(false).unwrap();
        queue.disk.wait_for_held_sync();
        let during = queue.take(2_000, reverse);

        drop(held);
        queue.store.checkpoint_now(true).unwrap();
        let reads = [before, during, queue.take(2_000, reverse)];
        assert!(reads.iter().all(|reads| *reads < 50), "{reads:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn scans_find_the_same_as_in_memory_before_during_and_after_a_checkpoint(
        changes in prop::collection::vec((0..40_usize, prop::bool::weighted(0.3), 0..40_usize), 150),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let disk = FaultyDisk::new();
        let mut log = Log::new();
        let id = log.create("t", TableKind::OrderedSet, CopyMode::DiscOnly);
        log.fill(id, 30);
        let store = checkpointed(&log, dir.path(), &disk);
        let model = diskless();
        let mut held = None;
        for (step, (number, puts, other)) in changes.into_iter().enumerate() {
            if step == 40 {
                held = Some(disk.hold_syncs());
                store.checkpoint_now(false).unwrap();
                disk.wait_for_held_sync();
            } else if step == 100 {
                drop(held.take());
            }
            if puts {
                log.put(id, &key(number), "again");
            } else {
                log.delete(id, &key(number));
            }
            log.feed(&store);
            log.feed(&model);
            let low = key(number.min(other));
            let high = key(number.max(other));
            for bounds in [ALL_KEYS, (Bound::Included(low.as_bytes()), Bound::Excluded(high.as_bytes()))] {
                for reverse in [false, true] {
                    prop_assert_eq!(scan(&store, id, bounds, reverse), scan(&model, id, bounds, reverse));
                }
            }
        }
    }
}
