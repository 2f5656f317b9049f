use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::{Effect, Store, StoreError, StoreOptions};

use super::harness::*;

fn create(log: &mut Log, name: &str, mode: CopyMode) -> TableId {
    let mut def = def(name, TableKind::Set, mode);
    def.options.local_content = true;
    log.create_def(def)
}

fn put(store: &Store, table: TableId, key: &str, value: &str) {
    let mut writer = store.writer();
    let version = writer.next_local_version();
    let (key, value) = (Bytes::copy_from_slice(key.as_bytes()), Bytes::copy_from_slice(value.as_bytes()));
    writer.apply_local(&[Effect::Put { table, key, value, version, owner: None }]).unwrap();
    writer.publish();
}

#[test]
fn local_tables_on_disk_are_durable_at_once_and_never_take_part_in_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let store = on_disk(dir.path());
    let mut log = Log::new();
    let ids = CopyMode::ALL.map(|mode| create(&mut log, &mode.as_str().replace('-', "_"), mode));
    log.put(ids[1], "from the log", "ignored");
    log.feed(&store);
    for id in ids {
        put(&store, id, "a", "1");
        put(&store, id, "b", "2");
        assert_eq!((value(&store, id, "b").as_deref(), table(&store, id).len()), (Some("2"), 2));
        assert_eq!(value(&store, id, "from the log"), None);
    }
    let delete = Effect::Delete { table: ids[2], key: Bytes::from_static(b"a"), version: 100 };
    store.writer().apply_local(&[delete]).unwrap();

    // Killed without any checkpoint: the log restores the definitions, the local file the records.
    drop(store);
    let store = on_disk(dir.path());
    log.feed(&store);
    assert!(ids.iter().all(|id| table(&store, *id).is_ready()));
    assert_eq!(table(&store, ids[0]).len(), 0);
    assert_eq!(table(&store, ids[1]).len(), 2);
    assert_eq!(keys(&table(&store, ids[2])), ["b"]);
    assert!(store.writer().next_local_version() > 100);
    store.close().unwrap();
    drop(store);
    let store = on_disk(dir.path());
    assert_eq!(table(&store, ids[1]).len(), 2);
    assert_eq!(value(&store, ids[2], "b").as_deref(), Some("2"));
}

#[test]
fn local_tables_change_their_mode_and_are_cleared_like_others() {
    let dir = tempfile::tempdir().unwrap();
    let store = on_disk(dir.path());
    let mut log = Log::new();
    let id = create(&mut log, "t", CopyMode::Ram);
    log.feed(&store);
    put(&store, id, "a", "1");
    for mode in
        [CopyMode::Disc, CopyMode::DiscOnly, CopyMode::Disc, CopyMode::Ram, CopyMode::DiscOnly, CopyMode::Ram]
    {
        log.set_copy("t", mode);
        log.feed(&store);
        assert_eq!((value(&store, id, "a").as_deref(), table(&store, id).mode()), (Some("1"), mode));
    }
    log.set_copy("t", CopyMode::DiscOnly);
    log.feed(&store);
    let version = store.writer().next_local_version();
    store.writer().apply_local(&[Effect::Clear { table: id, version }]).unwrap();
    store.writer().publish();
    assert!(table(&store, id).is_empty());
    put(&store, id, "b", "2");
    assert_eq!(keys(&table(&store, id)), ["b"]);
}

/// Every order of three changes of the mode, with the last checkpoint before any of them. The store then ends without a checkpoint,
/// as after a kill or a failure of the disk, and the log repeats the later changes.
#[test]
fn a_repeated_change_of_the_mode_loses_no_local_record() {
    let orders = (0..27).map(|number| [number / 9, number / 3 % 3, number % 3].map(|at| CopyMode::ALL[at]));

    for (modes, checkpoint_at) in orders.flat_map(|modes| (0..3).map(move |at| (modes, at))) {
        // Only a process that lives on keeps its ram tables.
        for is_same_process in [true, false].into_iter().filter(|same| *same || modes[2].is_on_disk()) {
            let dir = tempfile::tempdir().unwrap();
            let store = on_disk(dir.path());
            let mut log = Log::new();
            let id = create(&mut log, "t", modes[0]);

            for (step, mode) in modes.into_iter().enumerate() {
                log.set_copy("t", mode);
                log.feed(&store);
                put(&store, id, &step.to_string(), "written");
                if step == checkpoint_at {
                    store.checkpoint_now(true).unwrap();
                }
            }

            let retained = is_same_process.then(|| store.retained());
            let replayed_upto = log.entries.last().map(|(position, _)| position.log_index());
            drop(store);
            let store =
                Store::open(StoreOptions { retained, replayed_upto, ..options().with_dir(dir.path()) })
                    .unwrap();
            log.feed(&store);

            let found = table(&store, id);
            assert_eq!(
                (found.len(), found.mode()),
                (3, modes[2]),
                "{modes:?}, checkpoint at {checkpoint_at}, same process: {is_same_process}"
            );
        }
    }
}

#[test]
fn local_records_from_before_a_repeated_change_to_disc_stay_too() {
    let dir = tempfile::tempdir().unwrap();
    let store = on_disk(dir.path());
    let mut log = Log::new();
    let id = create(&mut log, "t", CopyMode::Ram);
    log.feed(&store);
    store.checkpoint_now(true).unwrap();

    log.set_copy("t", CopyMode::Disc);
    log.feed(&store);
    put(&store, id, "a", "old");
    put(&store, id, "b", "old");
    drop(store);

    let store = on_disk(dir.path());
    put(&store, id, "b", "new");
    log.feed(&store);
    assert_eq!(["a", "b"].map(|key| value(&store, id, key).unwrap()), ["old", "new"]);
}

#[test]
fn replicated_tables_cannot_be_written_locally() {
    let store = diskless();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    log.feed(&store);
    let clear = |table| Effect::Clear { table, version: 1 };
    let error = store.writer().apply_local(&[clear(id)]).unwrap_err();
    assert!(matches!(error, StoreError::NotLocal { .. }), "{error}");
    assert!(matches!(store.writer().apply_local(&[clear(TableId(9))]), Err(StoreError::NotHeld { .. })));
    let barrier = Effect::Barrier { token: 1 };
    assert!(matches!(store.writer().apply_local(&[barrier]), Err(StoreError::NotARecordChange)));
}

/// A store that was killed before its first checkpoint, with one local record. Returns the file of that record too.
fn killed_with_a_local_record(dir: &Path) -> (Log, TableId, PathBuf) {
    let store = on_disk(dir);
    let mut log = Log::new();
    let id = create(&mut log, "t", CopyMode::DiscOnly);
    log.feed(&store);
    put(&store, id, "a", "a value that stands out");
    (log, id, dir.join(format!("local/{:032x}.redb", 0)))
}

fn refusal(dir: &Path) -> String {
    Store::open(options().with_dir(dir)).unwrap_err().to_string()
}

#[test]
fn a_missing_file_of_local_tables_is_refused_until_the_operator_gives_it_up() {
    let dir = tempfile::tempdir().unwrap();
    let (log, id, file) = killed_with_a_local_record(dir.path());
    let lost = file.with_extension("redb.lost");

    // Giving up one file does not excuse the loss of the next.
    for _ in 0..2 {
        fs::remove_file(&file).unwrap();
        assert!(refusal(dir.path()).contains(&format!("create an empty file {}", lost.display())));
        fs::remove_dir_all(dir.path().join("local")).unwrap();
        assert!(refusal(dir.path()).contains("is missing"));

        fs::create_dir(dir.path().join("local")).unwrap();
        fs::write(&lost, "").unwrap();
        let store = on_disk(dir.path());
        log.feed(&store);
        assert!(table(&store, id).is_empty() && !lost.try_exists().unwrap());
        put(&store, id, "b", "2");
    }
}

#[test]
fn a_directory_with_nothing_but_local_tables_is_not_new() {
    let dir = tempfile::tempdir().unwrap();
    tabularaft_store::DataDir::open(dir.path()).unwrap().check_no_local_tables().unwrap();
    let (_, _, file) = killed_with_a_local_record(dir.path());

    let data_dir = tabularaft_store::DataDir::open(file.ancestors().nth(2).unwrap()).unwrap();
    assert!(data_dir.check_no_local_tables().unwrap_err().to_string().contains("--join"));
}

#[test]
fn a_damaged_file_of_local_tables_is_refused_until_the_operator_gives_it_up() {
    let dir = tempfile::tempdir().unwrap();
    let (log, id, file) = killed_with_a_local_record(dir.path());
    super::faults::flip_bit_in(&file, b"a value that stands out");
    let store = on_disk(dir.path());
    let (position, creation) = &log.entries[0];
    store.writer().apply(*position, creation).unwrap_err();
    drop(store);

    let lost = file.with_extension("redb.lost");
    let why = refusal(dir.path());
    assert!(why.contains(&format!("rename it to {}", lost.display())) && !why.contains("recover"), "{why}");

    fs::rename(&file, lost).unwrap();
    let store = on_disk(dir.path());
    log.feed(&store);
    assert!(table(&store, id).is_empty());
}
