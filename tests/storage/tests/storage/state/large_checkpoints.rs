//! A checkpoint with many changes of tables in memory copies them in slices, through a temporary file.

use std::path::Path;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{Store, StoreOptions};

use super::harness::{Log, digests, diskless, on_disk, options};
use crate::whole_node::flips::scratch;

const TEMPORARY: &str = "tables.redb.changes";
const TABLES: [TableId; 2] = [TableId(1), TableId(2)];

/// A store with changes that fill several slices, and that are too few to begin a checkpoint.
fn changed(dir: &Path, disk: &FaultyDisk) -> (Arc<Store>, Log) {
    let files = Arc::new(disk.clone());
    let options = StoreOptions { files, checkpoint_bytes: 128 << 10, ..options().with_dir(dir) };
    let store = Store::open(options).unwrap();
    let mut log = Log::new();
    log.create("set", TableKind::Set, CopyMode::Disc);
    log.create("ordered", TableKind::OrderedSet, CopyMode::Disc);
    for id in TABLES {
        log.fill(id, 100);
    }
    log.feed(&store);
    store.checkpoint_now(true).unwrap();

    for id in TABLES {
        for number in (0..150).rev() {
            let key = format!("k{number:05}");
            match number % 3 {
                0 => log.delete(id, &key),
                _ => log.put(id, &key, &"x".repeat(5 * number)),
            };
        }
        log.put(id, "k00001", "twice");
        log.put(id, "without a value", "");
    }
    log.feed(&store);
    (store, log)
}

#[test]
fn all_changes_arrive_or_none_wherever_the_disk_fails_and_no_temporary_file_stays() {
    for step in 1.. {
        let dir = scratch();
        let disk = FaultyDisk::new();
        let (store, log) = changed(dir.path(), &disk);
        disk.die_at_step(step);
        let is_written = store.checkpoint_now(true).is_ok() && !disk.is_dead();
        assert!(!is_written || !dir.path().join(TEMPORARY).try_exists().unwrap());
        drop(store);

        let store = on_disk(dir.path());
        assert!(!dir.path().join(TEMPORARY).try_exists().unwrap(), "step {step}");
        let model = diskless();
        log.feed_up_to(&model, store.view().applied_index().0 as usize + 1);
        assert_eq!(digests(&store), digests(&model), "step {step}");
        if is_written {
            return assert_eq!(store.view().applied_index(), log.last());
        }
    }
}

#[test]
fn the_temporary_file_is_used_only_if_the_volume_has_room_for_it() {
    for has_room in [true, false] {
        let dir = scratch();
        let disk = FaultyDisk::new();
        let (store, _) = changed(dir.path(), &disk);
        // A checkpoint that uses the file removes it.
        std::fs::write(dir.path().join(TEMPORARY), "").unwrap();
        if !has_room {
            disk.report_free_bytes(1 << 20);
            store.free_bytes();
        }

        store.checkpoint_now(true).unwrap();
        assert_eq!(dir.path().join(TEMPORARY).try_exists().unwrap(), !has_room);
    }
}

#[test]
fn a_checkpoint_goes_on_if_the_temporary_file_cannot_be_created_or_written() {
    // The first step creates the file. Each table has more than one slice.
    for step in 1..=5 {
        let dir = scratch();
        let disk = FaultyDisk::new();
        let (store, _) = changed(dir.path(), &disk);
        let expected = digests(&store);
        disk.fail_write_number(step);
        store.checkpoint_now(true).unwrap();
        store.close().unwrap();

        assert_eq!(digests(&on_disk(dir.path())), expected, "step {step}");
    }
}
