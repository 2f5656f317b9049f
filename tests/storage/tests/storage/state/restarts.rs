use std::sync::Arc;

use proptest::prelude::*;
use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{Decided, Effect, Incarnation, OpResult, RequestId, Seen, Store, StoreOptions};

use super::harness::*;

#[test]
fn everything_of_disc_tables_is_there_after_a_close_without_any_log() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Log::new();
    let request = RequestId { incarnation: Incarnation { node: 1, start: 2 }, sequence: 1 };
    let ids = [
        log.create("set", TableKind::Set, CopyMode::Disc),
        log.create("ordered", TableKind::OrderedSet, CopyMode::Disc),
        log.create("disc_only", TableKind::OrderedSet, CopyMode::DiscOnly),
    ];
    for id in ids {
        log.fill(id, 300);
    }
    let decided = Decided { request, completed_below: 0, results: vec![OpResult::Done] };
    let at = log.append_decided(vec![decided], Vec::new());
    let store = on_disk(dir.path());
    log.feed(&store);
    let before = digests(&store);
    store.close().unwrap();
    drop(store);

    let store = on_disk(dir.path());
    assert_eq!(digests(&store), before);
    assert_eq!(store.view().applied(), Some(at));
    assert_eq!(store.checkpointed(), Some(at));
    assert_eq!(store.view().last_version(), 900);
    assert_eq!(store.outcome(&request), Seen::Done { index: at.log_index(), results: vec![OpResult::Done] });
    assert!(keys(&table(&store, ids[1])).is_sorted());
}

#[test]
fn ram_tables_are_loading_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    log.fill(id, 10);
    let store = on_disk(dir.path());
    log.feed(&store);
    assert!(table(&store, id).is_ready(), "a new table has no records anywhere else");
    store.close().unwrap();
    drop(store);
    let store = on_disk(dir.path());
    assert!(table(&store, id).is_loading());
    assert!(table(&store, id).get(b"k00001").is_err());
}

#[test]
fn the_log_of_an_earlier_incarnation_fills_disc_tables_and_no_ram_tables() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Log::new();
    let [ram, disk] =
        [CopyMode::Ram, CopyMode::Disc].map(|mode| log.create(&format!("{mode}"), TableKind::Set, mode));
    for id in [ram, disk] {
        log.fill(id, 10);
        log.clear(id);
        log.fill(id, 7);
    }
    let replayed_upto = log.entries.last().map(|(position, _)| position.log_index());
    let options = || StoreOptions { replayed_upto, ..options().with_dir(dir.path()) };
    let store = Store::open(options()).unwrap();
    log.feed(&store);
    assert!(table(&store, ram).is_loading());
    assert_eq!(table(&store, disk).len(), 7);
    let new = log.create("new", TableKind::Set, CopyMode::Ram);
    log.clear(ram);
    log.fill(ram, 3);
    log.fill(new, 2);
    log.feed(&store);
    assert_eq!(table(&store, ram).len(), 3, "what all nodes clear in this incarnation is complete again");
    assert_eq!(table(&store, new).len(), 2, "a table of this incarnation has no records anywhere else");
}

#[test]
fn no_ram_table_begins_with_an_entry_of_a_term_before_that_of_the_first_leader_heard() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Log::new();
    let first = log.create("first", TableKind::Set, CopyMode::Ram);
    log.fill(first, 10);
    let reached = log.entries.len();
    // Entries that the leader's log has and this node's lacks: all processes were killed after them.
    log.clear(first);
    log.fill(first, 1);
    let second = log.create("second", TableKind::Set, CopyMode::Ram);
    log.fill(second, 1);
    let replayed_upto = Some(log.entries[reached - 1].0.log_index());
    let store = Store::open(StoreOptions { replayed_upto, ..options().with_dir(dir.path()) }).unwrap();
    store.note_leader(TERM + 1);
    store.note_leader(TERM);
    log.feed(&store);
    assert!(table(&store, first).is_loading() && table(&store, second).is_loading());
}

/// Closes a store and opens the next one of the same process; `keeps_log`: of the log, entries up to this number are left.
fn reopen(store: Arc<Store>, dir: &std::path::Path, log: &Log, keeps_log: usize) -> Arc<Store> {
    let closed = store.close();
    let retained = Some(store.retained());
    drop((closed, store));
    let replayed_upto = Some(log.entries[keeps_log - 1].0.log_index());
    Store::open(StoreOptions { replayed_upto, retained, ..options().with_dir(dir) }).unwrap()
}

#[test]
fn a_store_that_is_opened_again_by_its_process_keeps_its_ram_tables() {
    let dir = tempfile::tempdir().unwrap();
    let mut log = Log::new();
    let old = log.create("old", TableKind::Set, CopyMode::Ram);
    log.fill(old, 10);
    let store = on_disk(dir.path());
    log.feed(&store);
    let store = reopen(store, dir.path(), &log, log.entries.len());
    assert_eq!(table(&store, old).len(), 10);
    // As if the next process had begun, and loaded nothing yet.
    drop(store);
    assert!(table(&on_disk(dir.path()), old).is_loading());
}

#[test]
fn ram_tables_are_kept_when_the_checkpoint_lags_behind_and_the_log_leads_to_them() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Arc::new(FaultyDisk::new());
    let mut log = Log::new();
    let old = log.create("old", TableKind::OrderedSet, CopyMode::Ram);
    log.fill(old, 10);
    let store = Store::open(StoreOptions { files: Arc::clone(&disk) as _, ..options().with_dir(dir.path()) })
        .unwrap();
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    log.clear(old);
    log.fill(old, 7);
    let new = log.create("new", TableKind::Set, CopyMode::Ram);
    log.fill(new, 5);
    let onto_disk = log.create("onto_disk", TableKind::Set, CopyMode::Ram);
    log.fill(onto_disk, 3);
    log.set_copy("onto_disk", CopyMode::Disc);
    log.feed(&store);
    disk.set_full(true);
    assert!(store.checkpoint_now(true).is_err());
    let applied = log.entries.len();
    // Logged, and not applied yet when the disk failed.
    log.put(old, "later", "x");
    log.clear(new);
    log.put(new, "later", "x");

    let store = reopen(store, dir.path(), &log, log.entries.len());
    assert!(table(&store, old).is_loading(), "it is ahead of what is applied");
    log.feed_up_to(&store, applied - 1);
    assert!(table(&store, new).is_loading());
    log.feed(&store);
    let counts = [old, new, onto_disk].map(|id| (table(&store, id).is_ready(), table(&store, id).len()));
    assert_eq!(counts, [(true, 8), (true, 1), (true, 3)]);
}

#[test]
fn ram_tables_with_entries_that_neither_log_nor_checkpoint_have_any_more_are_given_up() {
    let dir = tempfile::tempdir().unwrap();
    let disk = Arc::new(FaultyDisk::new());
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Ram);
    let store = Store::open(StoreOptions { files: Arc::clone(&disk) as _, ..options().with_dir(dir.path()) })
        .unwrap();
    log.fill(id, 10);
    log.feed(&store);
    disk.set_full(true);
    assert!(store.checkpoint_now(true).is_err());
    let store = reopen(store, dir.path(), &log, 1);
    log.feed(&store);
    assert!(table(&store, id).is_loading(), "another leader may have written another entry there");
}

#[derive(Debug, Clone)]
enum Step {
    Put(u8, u8, u8),
    Delete(u8, u8),
    Clear(u8),
    SetMode(u8, CopyMode),
    Checkpoint,
    /// The disk hangs in the middle of the checkpoint, until the next one or a kill.
    HangingCheckpoint,
    /// As if the process had been killed.
    Kill,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let durable = prop_oneof![Just(CopyMode::Disc), Just(CopyMode::DiscOnly)];
    let step = prop_oneof![
        12 => (0..4u8, 0..20u8, any::<u8>()).prop_map(|(table, key, value)| Step::Put(table, key, value)),
        4 => (0..4u8, 0..20u8).prop_map(|(table, key)| Step::Delete(table, key)),
        1 => (0..4u8).prop_map(Step::Clear),
        1 => (0..4u8, durable).prop_map(|(table, mode)| Step::SetMode(table, mode)),
        2 => Just(Step::Checkpoint),
        2 => Just(Step::HangingCheckpoint),
        1 => Just(Step::Kill),
    ];
    proptest::collection::vec(step, 1..80)
}

const TABLES: [(&str, TableKind, CopyMode); 4] = [
    ("a", TableKind::Set, CopyMode::Disc),
    ("b", TableKind::OrderedSet, CopyMode::Disc),
    ("c", TableKind::Set, CopyMode::DiscOnly),
    ("d", TableKind::OrderedSet, CopyMode::DiscOnly),
];

fn effect(log: &mut Log, step: &Step) -> Option<Effect> {
    let table = |number: &u8| TableId(u64::from(*number) + 1);
    Some(match step {
        Step::Put(number, key, value) => log.put_effect(table(number), &key.to_string(), &value.to_string()),
        Step::Delete(number, key) => log.delete_effect(table(number), &key.to_string()),
        Step::Clear(number) => log.clear_effect(table(number)),
        _ => return None,
    })
}

/// Each case syncs a disk many times, so there are few unless more are asked for.
fn env_cases(default: u32) -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(default)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: env_cases(24), ..ProptestConfig::default() })]

    #[test]
    fn checkpoint_and_log_together_bring_back_what_was_there(steps in steps()) {
        let dir = tempfile::tempdir().unwrap();
        let disk = Arc::new(FaultyDisk::new());
        let open = || Store::open(StoreOptions { files: disk.clone(), ..options().with_dir(dir.path()) }).unwrap();
        let model = diskless();
        let mut store = open();
        let mut held = None;
        let mut log = Log::new();
        for (name, kind, mode) in TABLES {
            log.create(name, kind, mode);
        }
        log.feed(&store);
        for step in &steps {
            if matches!(step, Step::Checkpoint | Step::HangingCheckpoint | Step::Kill) {
                held = None;
            }
            match step {
                Step::SetMode(number, mode) => drop(log.set_copy(TABLES[usize::from(*number)].0, *mode)),
                Step::Checkpoint => store.checkpoint_now(true).unwrap(),
                Step::Kill => {
                    drop(store);
                    store = open();
                }
                Step::HangingCheckpoint => {
                    held = Some(disk.hold_syncs());
                    log.put(TableId(1), "0", "just before the checkpoint");
                    log.feed(&store);
                    store.checkpoint_now(false).unwrap();
                    disk.wait_for_held_sync();
                }
                step => {
                    let effect = effect(&mut log, step).unwrap();
                    log.append(vec![effect]);
                }
            }
            log.feed(&store);
            log.feed(&model);
            for id in 1..=4 {
                let (one, other) = (table(&store, TableId(id)), table(&model, TableId(id)));
                prop_assert_eq!(one.digest().unwrap(), other.digest().unwrap(), "table {} after {:?}", id, step);
                prop_assert_eq!(one.len(), other.len());
                for key in 0..20 {
                    prop_assert_eq!(value_in(&one, &key.to_string()), value_in(&other, &key.to_string()));
                }
            }
        }
        drop(held);
    }
}
