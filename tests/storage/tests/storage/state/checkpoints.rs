use std::sync::Arc;

use tabularaft_schema::{CopyMode, TableKind};
use tabularaft_store::log::{Durability, LogOptions, RaftLog, simulate_power_loss};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{Store, StoreOptions};

use super::harness::*;
use crate::log::support::{done, entry};

#[test]
fn a_checkpoint_that_hangs_on_the_disk_stops_neither_writer_nor_readers() {
    let (dir, disk) = (tempfile::tempdir().unwrap(), Arc::new(FaultyDisk::new()));
    let store = Store::open(StoreOptions { files: disk.clone(), ..options().with_dir(dir.path()) }).unwrap();
    let mut log = Log::new();
    let disc_only = log.create("disc_only", TableKind::Set, CopyMode::DiscOnly);
    let in_memory = log.create("disc", TableKind::Set, CopyMode::Disc);
    log.put(disc_only, "a", "1");
    log.put(in_memory, "a", "1");
    log.feed(&store);
    let held = disk.hold_syncs();
    store.checkpoint_now(false).unwrap();
    disk.wait_for_held_sync();

    // The following steps would wait forever if any of them needed the checkpoint.
    log.put(disc_only, "a", "2");
    log.put(disc_only, "b", "3");
    log.put(in_memory, "a", "2");
    log.feed(&store);
    assert_eq!(value(&store, disc_only, "a").as_deref(), Some("2"));
    assert_eq!(keys(&table(&store, disc_only)), ["a", "b"]);
    assert_eq!(value(&store, in_memory, "a").as_deref(), Some("2"));
    assert_eq!(store.checkpointed(), None);

    drop(held);
    store.checkpoint_now(true).unwrap();
    assert_eq!(store.checkpointed(), store.view().applied());
    assert_eq!(keys(&table(&store, disc_only)), ["a", "b"]);
}

#[test]
fn a_writer_that_outruns_the_checkpoint_gets_backpressure_until_the_next_one_begins() {
    let (dir, disk) = (tempfile::tempdir().unwrap(), Arc::new(FaultyDisk::new()));
    let options =
        StoreOptions { files: disk.clone(), checkpoint_bytes: 1000, ..options().with_dir(dir.path()) };
    let store = Store::open(options).unwrap();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Disc);
    log.feed(&store);
    let held = disk.hold_syncs();
    store.checkpoint_now(false).unwrap();
    disk.wait_for_held_sync();
    log.put(id, "a", &"x".repeat(2000));
    log.feed(&store);
    assert!(!store.overloaded());
    log.put(id, "b", &"x".repeat(3000));
    log.feed(&store);
    assert!(store.overloaded());
    drop(held);
    wait_until("the checkpoint has caught up", || !store.overloaded());
}

#[test]
fn enough_changes_begin_a_checkpoint_up_to_which_the_log_may_be_purged() {
    let dir = tempfile::tempdir().unwrap();
    let store =
        Store::open(StoreOptions { checkpoint_bytes: 10_000, ..options().with_dir(dir.path()) }).unwrap();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Disc);
    log.feed(&store);
    assert_eq!(store.checkpointed(), None);
    log.fill(id, 500);
    log.feed(&store);
    wait_until("the checkpoint is written", || store.checkpointed() == store.view().applied());
}

#[test]
fn changes_of_ram_tables_move_the_checkpoint_too_so_that_the_log_can_be_purged() {
    let dir = tempfile::tempdir().unwrap();
    let store = on_disk(dir.path());
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    log.fill(id, 10);
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    assert_eq!(store.checkpointed(), store.view().applied());
}

#[test]
fn what_is_staged_is_in_no_checkpoint_before_it_is_published() {
    let dir = tempfile::tempdir().unwrap();
    let store = on_disk(dir.path());
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::DiscOnly);
    log.feed(&store);
    let put = log.put(id, "a", "1");
    store.writer().apply(put, &log.entries[1].1).unwrap();
    store.checkpoint_now(false).unwrap();
    assert_eq!(value(&store, id, "a"), None);
    store.writer().publish();
    wait_until("the checkpoint that had to wait is written", || store.checkpointed() == Some(put));
    assert_eq!(value(&store, id, "a").as_deref(), Some("1"));
}

#[test]
fn a_power_loss_leaves_no_checkpoint_that_is_ahead_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let log_dir = dir.path().join("log");
    let (raft_log, _) = RaftLog::open(&log_dir, LogOptions::default()).unwrap();
    let options = StoreOptions { purge_limit: raft_log.purge_limit(), ..options().with_dir(dir.path()) };
    let store = Store::open(options).unwrap();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Disc);
    let last = log.put(id, "a", "1");
    let unsynced =
        log.entries.iter().map(|(at, bytes)| (entry(at.term, at.index, bytes), Durability::Written));
    done(|done| raft_log.append(unsynced.collect(), done)).unwrap();
    log.feed(&store);
    store.checkpoint_now(true).unwrap();

    let synced = raft_log.synced();
    raft_log.abandon();
    simulate_power_loss(&log_dir, synced).unwrap();
    let options = LogOptions { machine_crashed: true, ..LogOptions::default() };
    assert_eq!(RaftLog::open(&log_dir, options).unwrap().1.last, Some(last));
}
