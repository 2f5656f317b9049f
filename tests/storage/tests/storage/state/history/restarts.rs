//! What a store's history has after the store was opened again.

use std::fs;
use std::path::Path;

use tabularaft_schema::{CopyMode, SchemaChange, TableId, TableKind};
use tabularaft_store::{Change, Effect, HistoryError, LogIndex, MemberChange, Store, StoreOptions};

use super::super::harness::{Log, node, on_disk, options, table_name};
use super::{at, read};

/// One change of each kind.
fn sample_log() -> Log {
    let mut log = Log::new();
    let table = log.create("t", TableKind::Set, CopyMode::Disc);
    log.put(table, "a", "1");
    log.put(table, "a", "2");
    log.delete(table, "a");
    log.clear(table);
    log.schema(SchemaChange::RenameTable { from: table_name("t"), to: table_name("u") });
    let admit = MemberChange::Admit { node: 1, name: node("n@h"), address: "h:1".into(), may_vote: true };
    log.append(vec![Effect::Member(admit)]);
    log
}

/// Each change with its position, and with the records that its `Debug` leaves out.
fn described(store: &Store) -> Vec<String> {
    let entries = read(store, None);
    let changes =
        entries.iter().flat_map(|entry| entry.changes.iter().map(|change| (entry.position, change)));
    changes.map(|(position, change)| format!("{position} {change:?} {:?}", change.old_record())).collect()
}

/// Applies the log in a new store, and stops that cleanly. Returns its history.
fn run_and_stop(dir: &Path, log: &Log) -> Vec<String> {
    let store = on_disk(dir);
    log.feed(&store);
    store.close().unwrap();
    store.history().save(&store.view());
    described(&store)
}

fn is_refused_from_the_beginning(store: &Store) -> bool {
    matches!(store.history().read(at(LogIndex(0)), None, 9), Err(HistoryError::Compacted { .. }))
}

#[test]
fn the_saved_history_of_each_format_is_read_and_continued() {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/history-v1/history");
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("history");
    let mut log = sample_log();
    let before = run_and_stop(dir.path(), &log);
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() && !fixture.try_exists().unwrap() {
        fs::create_dir_all(fixture.parent().unwrap()).unwrap();
        fs::copy(&file, &fixture).unwrap();
    }

    fs::copy(&fixture, &file).unwrap();
    let store = on_disk(dir.path());
    assert_eq!(described(&store), before);
    let position = at(LogIndex(4)).unwrap();
    assert!(store.history().may_name_other_table(&store.view(), position, TableId(1), &table_name("u")));
    assert!(!file.try_exists().unwrap(), "deleted records do not stay on the disk");

    log.put(TableId(1), "b", "3");
    log.feed(&store);
    assert_eq!(described(&store).len(), before.len() + 1);
}

#[test]
fn a_saved_history_that_is_damaged_or_of_another_state_is_ignored() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("history");
    let mut log = sample_log();
    run_and_stop(dir.path(), &log);
    let saved = fs::read(&file).unwrap();

    let mut flipped = saved.clone();
    flipped[saved.len() / 2] ^= 1;
    for damaged in [&flipped[..], &saved[..saved.len() - 1], &[]] {
        fs::write(&file, damaged).unwrap();
        assert!(is_refused_from_the_beginning(&on_disk(dir.path())));
    }

    log.put(TableId(1), "b", "3");
    let store = on_disk(dir.path());
    log.feed(&store);
    store.close().unwrap();
    drop(store);
    fs::write(&file, saved).unwrap();
    assert!(is_refused_from_the_beginning(&on_disk(dir.path())));
}

#[test]
fn a_saved_history_is_cut_to_a_lower_limit() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = sample_log();
    for _ in 0..50 {
        log.fill(TableId(1), 10);
    }
    run_and_stop(dir.path(), &log);

    let store =
        Store::open(StoreOptions { history_bytes: 20_000, ..options().with_dir(dir.path()) }).unwrap();
    assert!((1..=20_000).contains(&store.history().bytes()));
    assert!(is_refused_from_the_beginning(&store));
}

#[test]
fn the_changes_that_a_retained_table_has_already_are_refused_and_not_skipped() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Log::new();
    let ram = log.create("ram", TableKind::Set, CopyMode::Ram);
    let store = on_disk(dir.path());
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    let checkpoint = store.view().applied();
    let last = log.put(ram, "a", "1");
    log.feed(&store);
    let retained = Some(store.retained());
    drop(store);

    let replayed_upto = Some(last.log_index());
    let store =
        Store::open(StoreOptions { retained, replayed_upto, ..options().with_dir(dir.path()) }).unwrap();
    log.put(ram, "a", "2");
    log.feed(&store);
    let refused = store.history().read(checkpoint, Some(ram), 9).unwrap_err();
    assert_eq!(refused, HistoryError::Compacted { oldest: last.log_index() });
    let page = store.history().read(Some(last), Some(ram), 9).unwrap();
    assert!(matches!(page.entries[0].changes[..], [Change::Put { .. }]));
}
