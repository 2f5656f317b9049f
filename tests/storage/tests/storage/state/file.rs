//! The database file as a whole: it is never replaced by mistake, and it gives space back.

use std::path::Path;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, SchemaChange, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{Store, StoreError, StoreOptions};

use super::harness::{
    Log, copy_into, digests, on_disk, options, table, table_builder, table_name, wait_until,
};

#[test]
fn a_failed_lookup_at_the_start_replaces_no_file() {
    let (dir, mut log) = (tempfile::tempdir().unwrap(), Log::new());
    let id = log.create("t", TableKind::Set, CopyMode::Disc);
    log.fill(id, 10);
    closed_after(&log, dir.path());
    for number in 1.. {
        let disk = FaultyDisk::new();
        disk.fail_lookup_number(number);
        let opened =
            Store::open(StoreOptions { files: Arc::new(disk.clone()), ..options().with_dir(dir.path()) });
        let is_unreached = disk.fail_lookup_number(0);
        assert_eq!(opened.map(drop).is_ok(), is_unreached, "lookup {number}");
        assert_eq!(table(&on_disk(dir.path()), id).len(), 10, "lookup {number}");
        if is_unreached {
            return assert!(number > 2);
        }
    }
}

#[test]
fn a_start_gives_the_space_of_a_dropped_table_back() {
    let (dir, mut log) = (tempfile::tempdir().unwrap(), Log::new());
    let large = log.create("large", TableKind::OrderedSet, CopyMode::DiscOnly);
    for key in 0..400 {
        log.put(large, &key.to_string(), &"x".repeat(100_000));
    }
    closed_after(&log, dir.path());
    // Its pages come after those of the large table, so the file cannot simply be cut.
    let small = log.create("small", TableKind::OrderedSet, CopyMode::Disc);
    for key in 0..10 {
        log.put(small, &key.to_string(), &"y".repeat(100_000));
    }
    closed_after(&log, dir.path());
    log.schema(SchemaChange::DropTable(table_name("large")));
    let store = on_disk(dir.path());
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    wait_until("the dropped table is swept", || !store.is_sweeping());
    store.close().unwrap();
    let bytes = || dir.path().join("tables.redb").metadata().unwrap().len();
    assert!(bytes() > 40 << 20, "{}", bytes());
    assert_eq!(table(&on_disk(dir.path()), small).len(), 10);
    assert!(bytes() < 10 << 20, "{}", bytes());
}

#[test]
fn a_compaction_gives_the_space_of_shrunk_records_back_and_loses_none_wherever_it_fails() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Log::new();
    let id = log.create("t", TableKind::OrderedSet, CopyMode::DiscOnly);
    for bytes in [1_000, 30] {
        for key in 0..3_000 {
            log.put(id, &key.to_string(), &"x".repeat(bytes));
        }
        closed_after(&log, dir.path());
    }
    let expected = digests(&on_disk(dir.path()));
    let path = dir.path().join("tables.redb");
    let loose = std::fs::read(&path).unwrap();
    for sync in 1.. {
        std::fs::write(&path, &loose).unwrap();
        let disk = FaultyDisk::new();
        // So that it takes several steps.
        disk.report_free_bytes(1 << 20);
        disk.fail_sync_number(sync);
        let files = Arc::new(disk.clone());
        let opened = Store::open(StoreOptions { files, compacts: true, ..options().with_dir(dir.path()) });
        let is_compacted = opened.is_ok_and(|store| store.compaction_failure().is_none());
        assert_eq!(digests(&on_disk(dir.path())), expected, "sync {sync}");
        let bytes = path.metadata().unwrap().len();
        assert!(!is_compacted || bytes < 1 << 20, "{bytes} bytes, sync {sync}");
        if disk.syncs() < sync {
            return assert!(is_compacted);
        }
    }
}

#[test]
fn records_on_disk_stay_readable_wherever_a_checkpoint_fails() {
    for step in 1.. {
        let dir = tempfile::tempdir().unwrap();
        let disk = FaultyDisk::new();
        let mut log = Log::new();
        let id = log.create("t", TableKind::OrderedSet, CopyMode::DiscOnly);
        log.fill(id, 1_000);
        closed_after(&log, dir.path());
        let files = Arc::new(disk.clone());
        let store =
            Store::open(StoreOptions { files, cache_bytes: 0, ..options().with_dir(dir.path()) }).unwrap();
        log.delete(id, "k00500");
        log.feed(&store);
        let expected = digests(&store);
        disk.die_at_step(step);
        if store.checkpoint_now(true).is_ok() {
            return assert!(!disk.is_dead() && step > 3);
        }
        assert_eq!(digests(&store), expected, "step {step}");
        store.close().unwrap_err();
        let again = on_disk(dir.path());
        log.feed(&again);
        assert_eq!(digests(&again), expected, "step {step}");
    }
}

#[test]
fn neither_a_view_nor_an_unfinished_copy_keeps_the_file_of_a_closed_store() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Log::new();
    let id = log.create("t", TableKind::OrderedSet, CopyMode::DiscOnly);
    log.fill(id, 1_000);
    closed_after(&log, dir.path());
    let store = Store::open(StoreOptions { cache_bytes: 0, ..options().with_dir(dir.path()) }).unwrap();
    let held = table(&store, id);
    let digest = held.digest().unwrap();
    let mut copy = table_builder(&store, id);
    copy_into(&mut copy, &held, 500);
    store.close().unwrap();

    let next = on_disk(dir.path());
    assert!(matches!(held.digest(), Err(StoreError::Closed)));
    assert!(matches!(copy.finish(digest), Err(StoreError::Closed)));
    assert_eq!(table(&next, id).digest().unwrap(), digest);
}

fn closed_after(log: &Log, dir: &Path) {
    let store = on_disk(dir);
    log.feed(&store);
    store.close().unwrap();
}
