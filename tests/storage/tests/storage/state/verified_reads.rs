//! Pages are verified when they are read: what a start reads, and when it makes the full check instead.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, SchemaChange, TableId, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{Position, Store, StoreError, StoreOptions};

use super::harness::{Log, TERM, digests, diskless, on_disk, options, table, table_name};
use crate::whole_node::damages::Numbers;
use crate::whole_node::flips::{copy, scratch};

const RECORDS: u64 = 2_000;
/// The table has at least one page for every four records.
const PAGES_MIN: u64 = RECORDS / 4;
const TABLE: TableId = TableId(1);
const MARKED: &[u8] = b"the record that is damaged";

/// A store with a disc-only table, all of which is in the checkpoint.
fn filled(dir: &Path) -> Arc<Store> {
    let mut log = Log::new();
    log.create("t", TableKind::OrderedSet, CopyMode::DiscOnly);
    for key in 0..RECORDS {
        log.put(TABLE, &key.to_string(), &"x".repeat(1_000));
    }
    log.put(TABLE, "marked", std::str::from_utf8(MARKED).unwrap());
    let store = on_disk(dir);
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    store
}

fn without_cache(dir: &Path) -> Result<Arc<Store>, StoreError> {
    Store::open(StoreOptions { cache_bytes: 0, ..options().with_dir(dir) })
}

fn reads_of_a_start(dir: &Path) -> u64 {
    let disk = FaultyDisk::new();
    let store =
        Store::open(StoreOptions { files: Arc::new(disk.clone()), ..options().with_dir(dir) }).unwrap();
    let reads = disk.reads();
    store.close().unwrap();
    reads
}

/// Damages the marked record, or repairs it: the bit is in its first byte.
fn flip_marked_record(dir: &Path) {
    let path = dir.join("tables.redb");
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.windows(MARKED.len()).position(|window| window[1..] == MARKED[1..]).unwrap();
    bytes[at] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// One read goes wrong, and the file is intact afterwards.
fn raise_false_alarm(dir: &Path) {
    let store = without_cache(dir).unwrap();
    flip_marked_record(dir);
    table(&store, TABLE).get(b"marked").unwrap_err();
    flip_marked_record(dir);
    store.close().unwrap_err();
}

#[test]
fn a_start_reads_no_disc_only_table_after_a_clean_stop_or_a_kill() {
    let (dir, killed) = (scratch(), scratch());
    let store = filled(dir.path());
    copy(dir.path(), killed.path());
    store.close().unwrap();
    for dir in [dir, killed] {
        let reads = reads_of_a_start(dir.path());
        assert!(reads < PAGES_MIN / 10, "{reads} reads");
    }
}

#[test]
fn a_start_reads_no_disc_only_table_after_a_kill_at_any_sync_of_a_checkpoint() {
    for sync in 1.. {
        let dir = scratch();
        let store = filled(dir.path());
        let next = Position::new(TERM, store.view().applied_index().0 + 1);
        store.close().unwrap();

        let disk = FaultyDisk::new();
        let files = Arc::new(disk.clone());
        let store = Store::open(StoreOptions { files, ..options().with_dir(dir.path()) }).unwrap();
        store.writer().apply_blank(next).unwrap();
        store.writer().publish();
        // Nothing reaches the file after a failed sync.
        disk.fail_sync_number(sync);
        if store.checkpoint_now(true).is_ok() {
            return assert!(sync > 2, "a commit has two syncs");
        }
        drop(store);

        let reads = reads_of_a_start(dir.path());
        assert!(reads < PAGES_MIN / 10, "{reads} reads after sync {sync}");
        assert_eq!(table(&on_disk(dir.path()), TABLE).digest().unwrap().records, RECORDS + 1);
    }
}

#[test]
fn damage_that_a_read_has_found_fails_the_store_and_every_later_start() {
    let dir = scratch();
    filled(dir.path()).close().unwrap();
    flip_marked_record(dir.path());

    let store = without_cache(dir.path()).unwrap();
    assert!(table(&store, TABLE).get(b"0").unwrap().is_some());
    let message = table(&store, TABLE).get(b"marked").unwrap_err().to_string();
    assert!(message.contains("tables.redb") && message.contains("recover --from-cluster"), "{message}");
    store.close().unwrap_err();

    for _ in 0..3 {
        assert!(matches!(without_cache(dir.path()), Err(StoreError::Damaged { .. })));
    }
}

#[test]
fn a_compaction_gives_a_damaged_page_no_new_checksum() {
    let dir = scratch();
    filled(dir.path()).close().unwrap();
    flip_marked_record(dir.path());
    let compacted = Store::open(StoreOptions { compacts: true, ..options().with_dir(dir.path()) });
    assert!(matches!(compacted, Err(StoreError::Damaged { .. })), "{compacted:?}");
}

#[test]
fn each_false_alarm_costs_one_start_with_the_full_check_and_reads_stay_verified() {
    let dir = scratch();
    filled(dir.path()).close().unwrap();

    for _ in 0..4 {
        raise_false_alarm(dir.path());
        assert!(reads_of_a_start(dir.path()) > PAGES_MIN);
        assert!(reads_of_a_start(dir.path()) < PAGES_MIN);
    }
}

#[test]
fn a_file_of_an_unknown_format_gets_the_full_check() {
    for is_damaged in [false, true] {
        let dir = scratch();
        filled(dir.path()).close().unwrap();
        // A flag in the header that a later redb may define, and that this one ignores.
        let path = dir.path().join("tables.redb");
        let mut bytes = fs::read(&path).unwrap();
        bytes[9] |= 0x40;
        fs::write(path, bytes).unwrap();

        if is_damaged {
            flip_marked_record(dir.path());
            assert!(matches!(without_cache(dir.path()), Err(StoreError::Damaged { .. })));
        } else {
            assert!(reads_of_a_start(dir.path()) > PAGES_MIN);
        }
    }
}

/// Appends puts of small and of very large values, deletions, and now and then a clear.
fn churn(log: &mut Log, id: TableId, numbers: &mut Numbers) {
    if numbers.below(20) == 0 {
        log.clear(id);
    }
    for _ in 0..60 {
        let key = numbers.below(600).to_string();
        match numbers.below(40) {
            0 => log.put(id, &key, &"x".repeat(numbers.below(40_000) as usize)),
            1..=12 => log.delete(id, &key),
            _ => log.put(id, &key, &"y".repeat(numbers.below(400) as usize)),
        };
    }
}

#[test]
fn old_views_dropped_tables_kills_and_compactions_raise_no_alarm() {
    let (dir, killed) = (scratch(), scratch());
    let mut numbers = Numbers(1);
    let model = diskless();
    let mut log = Log::new();
    let kept = log.create("kept", TableKind::OrderedSet, CopyMode::DiscOnly);
    for round in 0..12 {
        let compacts = round % 3 == 2;
        let opening = StoreOptions { cache_bytes: 0, compacts, ..options().with_dir(dir.path()) };
        let store = Store::open(opening).unwrap();
        let dropped = log.create("dropped", TableKind::Set, CopyMode::DiscOnly);
        let mut views = Vec::new();
        for _ in 0..3 {
            churn(&mut log, kept, &mut numbers);
            churn(&mut log, dropped, &mut numbers);
            log.feed(&store);
            log.feed(&model);
            store.checkpoint_now(true).unwrap();
            assert_eq!(digests(&store), digests(&model));
            views.push((table(&store, kept), table(&model, kept)));
        }
        log.schema(SchemaChange::DropTable(table_name("dropped")));
        for (view, expected) in views {
            assert_eq!(view.digest().unwrap(), expected.digest().unwrap());
        }

        copy(dir.path(), killed.path());
        store.close().unwrap();
        if round % 2 == 0 {
            copy(killed.path(), dir.path());
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1, "there is no marker");
    }
}
