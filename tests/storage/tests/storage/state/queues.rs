//! Scans of a disc-only table jump over what was deleted since its checkpoint.

use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use proptest::prelude::*;
use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{ALL_KEYS, KeyBounds, Store, StoreOptions};

use super::harness::{Log, diskless, options, table};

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
fn a_scan_reads_no_pages_of_the_records_that_were_taken_from_either_end() {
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
        for reverse in [false, true] {
            let before = disk.reads();
            assert_eq!(scan(&store, id, ALL_KEYS, reverse).len(), 1);
            assert!(disk.reads() - before < 25, "{} reads", disk.reads() - before);
        }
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
