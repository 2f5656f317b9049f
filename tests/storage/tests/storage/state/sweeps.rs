//! What was cleared or dropped leaves the file in slices, between checkpoints and across restarts.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::{fmt, io};

use bytes::Bytes;
use tabularaft_schema::{CopyMode, SchemaChange, TableId, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::os::threads::{OsThreads, Running, Step, Threads, Worker};
use tabularaft_store::{Effect, Store, StoreOptions};

use super::harness::{
    Log, copy_into, def, digests, on_disk, options, table, table_builder, table_name, value, wait_until,
};
use crate::whole_node::flips::scratch;

/// Each record of the large table fills a page.
const PAGES: u64 = 2_000;
const RECORD_BYTES: usize = 4_000;
const LARGE: TableId = TableId(1);
const KEPT: TableId = TableId(2);

/// Threads in which the checkpoint's worker takes a step only when the test says so.
#[derive(Clone, Default)]
struct Stepped {
    checkpointing: SteppedWorker,
    dropping: SteppedWorker,
}

#[derive(Clone, Default)]
struct SteppedWorker(Arc<Mutex<Option<Box<dyn Worker>>>>);

impl Stepped {
    /// Old views are dropped first, since they keep pages from being reused.
    fn step(&self) -> Step {
        self.dropping.join();
        self.checkpointing.step()
    }

    fn step_until_idle(&self) {
        while self.step() == Step::Worked {}
    }
}

impl Threads for Stepped {
    fn start(&self, name: &'static str, worker: Box<dyn Worker>) -> io::Result<Box<dyn Running>> {
        let stepped = match name {
            "tabularaft-checkpoint" => &self.checkpointing,
            "tabularaft-drop" => &self.dropping,
            _ => return OsThreads.start(name, worker),
        };
        *stepped.0.lock().unwrap() = Some(worker);
        Ok(Box::new(stepped.clone()))
    }
}

impl SteppedWorker {
    fn step(&self) -> Step {
        let mut worker = self.0.lock().unwrap();
        let step = worker.as_mut().map_or(Step::Ended, |worker| worker.step(false));
        worker.take_if(|_| step == Step::Ended);
        step
    }
}

impl Running for SteppedWorker {
    fn help(&self) {
        self.step();
    }

    fn join(&self) {
        while self.step() == Step::Worked {}
    }

    fn is_current(&self) -> bool {
        false
    }
}

impl fmt::Debug for Stepped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Stepped")
    }
}

/// A store that sweeps a sixteenth of the large table in each slice.
fn stepped(dir: &Path) -> (Arc<Store>, Stepped, FaultyDisk) {
    stepped_with(dir, 4 << 20)
}

fn stepped_with(dir: &Path, checkpoint_bytes: usize) -> (Arc<Store>, Stepped, FaultyDisk) {
    let threads = Stepped::default();
    let disk = FaultyDisk::new();
    let options = StoreOptions {
        threads: Arc::new(threads.clone()),
        files: Arc::new(disk.clone()),
        checkpoint_bytes,
        ..options().with_dir(dir)
    };
    (Store::open(options).unwrap(), threads, disk)
}

fn fill_large(log: &mut Log) {
    let text = "x".repeat(RECORD_BYTES);
    let effects = (0..PAGES).map(|key| log.put_effect(LARGE, &format!("{key:05}"), &text)).collect();
    log.append(effects);
}

/// Leaves a closed store with a large and a small table.
fn filled(dir: &Path) -> Log {
    let mut log = Log::new();
    log.create("large", TableKind::OrderedSet, CopyMode::DiscOnly);
    log.create("kept", TableKind::OrderedSet, CopyMode::DiscOnly);
    fill_large(&mut log);
    log.fill(KEPT, 100);

    let store = on_disk(dir);
    log.feed(&store);
    store.close().unwrap();
    log
}

/// How many records each tree of a closed file has, in ascending order.
pub(super) fn records_in_trees(file: &Path) -> Vec<u64> {
    use redb::{ReadableDatabase as _, ReadableTableMetadata as _, TableHandle as _};

    let database = redb::Database::open(file).unwrap();
    let transaction = database.begin_read().unwrap();
    let trees = transaction.list_tables().unwrap().filter(|tree| tree.name().starts_with('t'));
    let trees = trees.map(|tree| transaction.open_untyped_table(tree).unwrap());
    let mut records: Vec<u64> = trees.map(|tree| tree.len().unwrap()).collect();
    records.sort_unstable();
    records
}

#[test]
fn no_step_reads_much_of_a_cleared_or_dropped_table_and_checkpoints_come_first() {
    for drops in [false, true] {
        let dir = scratch();
        let mut log = filled(dir.path());
        let (store, threads, disk) = stepped(dir.path());
        match drops {
            true => log.schema(SchemaChange::DropTable(table_name("large"))),
            false => log.clear(LARGE),
        };
        log.feed(&store);
        store.checkpoint_now(true).unwrap();
        assert!(disk.reads() < PAGES / 4, "{} reads", disk.reads());

        let put = log.put(KEPT, "new", "meanwhile");
        log.feed(&store);
        store.checkpoint_now(true).unwrap();
        assert_eq!(store.checkpointed(), Some(put));
        assert!(store.is_sweeping());

        while store.is_sweeping() {
            let before = disk.reads();
            assert_eq!(threads.step(), Step::Worked);
            assert!(disk.reads() - before < PAGES / 4, "{} reads", disk.reads() - before);
        }
        store.close().unwrap();
        let expected = if drops { vec![101] } else { vec![0, 101] };
        assert_eq!(records_in_trees(&dir.path().join("tables.redb")), expected);
    }
}

#[test]
fn a_start_after_a_kill_leaves_the_sweep_to_the_background() {
    let dir = scratch();
    let mut log = filled(dir.path());
    let (store, ..) = stepped(dir.path());
    log.clear(LARGE);
    log.put(LARGE, "after", "the clear");
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    drop(store);

    let (store, threads, disk) = stepped(dir.path());
    assert!(disk.reads() < PAGES / 4, "{} reads", disk.reads());
    assert!(store.is_sweeping());
    threads.step_until_idle();

    assert!(!store.is_sweeping());
    assert_eq!(value(&store, LARGE, "after").as_deref(), Some("the clear"));
    store.close().unwrap();
    assert_eq!(records_in_trees(&dir.path().join("tables.redb")), [1, 100]);
}

#[test]
fn a_held_view_keeps_the_records_that_are_swept_and_replaced() {
    let dir = scratch();
    let mut log = filled(dir.path());
    let expected = table(&on_disk(dir.path()), LARGE).digest().unwrap();
    let (store, threads, _) = stepped(dir.path());
    let held = table(&store, LARGE);

    log.clear(LARGE);
    log.feed(&store);
    store.checkpoint_now(true).unwrap();
    threads.step_until_idle();
    fill_large(&mut log);
    log.feed(&store);
    store.checkpoint_now(true).unwrap();

    assert_eq!(held.digest().unwrap(), expected);
}

#[test]
fn many_slices_beside_another_disc_only_table_reuse_their_pages_although_nobody_writes() {
    let dir = scratch();
    let mut log = filled(dir.path());
    let file_bytes = || dir.path().join("tables.redb").metadata().unwrap().len();
    // The file grows by doubling.
    let bytes_max = 2 * file_bytes() + (1 << 20);
    let (store, threads, _) = stepped_with(dir.path(), 64 << 10);
    log.schema(SchemaChange::DropTable(table_name("large")));
    log.feed(&store);
    store.checkpoint_now(true).unwrap();

    while threads.step() == Step::Worked {
        assert!(file_bytes() <= bytes_max, "{} of {bytes_max} bytes", file_bytes());
    }
    assert!(!store.is_sweeping());
    assert!(store.checkpoints().0 > 1);
}

#[test]
fn a_copy_beside_another_disc_only_table_begins_a_checkpoint_that_frees_its_replaced_pages() {
    let dir = scratch();
    filled(dir.path());
    let (store, threads, _) = stepped(dir.path());
    let source = table(&store, LARGE);
    let mut copy = table_builder(&store, LARGE);
    copy_into(&mut copy, &source, 1 << 20);
    let _loaded = copy.finish(source.digest().unwrap()).unwrap();

    threads.step_until_idle();
    assert_eq!(store.checkpoints().0, 1);
}

#[test]
fn the_sweep_keeps_up_with_checkpoints_that_follow_each_other() {
    let dir = scratch();
    let mut log = filled(dir.path());
    let (store, ..) = stepped(dir.path());
    for _ in 0..2 {
        log.clear(LARGE);
        fill_large(&mut log);
        log.feed(&store);
        store.checkpoint_now(true).unwrap();
        assert!(!store.is_sweeping());
    }
}

#[test]
fn a_sweep_that_fails_at_any_sync_loses_nothing_and_ends_after_the_next_start() {
    let dir = scratch();
    let path = dir.path().join("tables.redb");
    let mut log = filled(dir.path());
    let (store, ..) = stepped(dir.path());
    log.clear(LARGE);
    log.feed(&store);
    let expected = digests(&store);
    store.close().unwrap();
    let unswept = std::fs::read(&path).unwrap();

    for sync in 1.. {
        std::fs::write(&path, &unswept).unwrap();
        let (store, threads, disk) = stepped(dir.path());
        disk.fail_sync_number(sync);
        threads.step_until_idle();
        let has_failed = store.poisoned().is_some();
        assert_eq!(digests(&store), expected, "sync {sync}");
        drop(store);

        let store = on_disk(dir.path());
        wait_until("the sweep has ended", || !store.is_sweeping());
        assert_eq!(digests(&store), expected, "sync {sync}");
        store.close().unwrap();
        assert_eq!(records_in_trees(&path), [0, 100], "sync {sync}");
        if !has_failed {
            return assert!(sync > 10, "the sweep has many commits");
        }
    }
}

#[test]
fn a_compaction_on_request_or_on_a_nearly_full_volume_does_not_wait_for_the_sweep() {
    for compacts in [false, true] {
        let dir = scratch();
        let mut log = filled(dir.path());
        let (store, ..) = stepped(dir.path());
        log.clear(LARGE);
        log.feed(&store);
        store.close().unwrap();

        let disk = FaultyDisk::new();
        if !compacts {
            disk.report_free_bytes(4 << 20);
        }
        let options = StoreOptions { files: Arc::new(disk), compacts, ..options().with_dir(dir.path()) };
        let store = Store::open(options).unwrap();
        let bytes = dir.path().join("tables.redb").metadata().unwrap().len();
        assert!(bytes < 2 << 20, "{bytes} bytes");
        assert_eq!(table(&store, KEPT).len(), 100);
    }
}

#[test]
fn a_cleared_local_table_is_swept_in_the_background_too() {
    let dir = scratch();
    let (store, threads, _) = stepped(dir.path());
    let mut local = def("local", TableKind::OrderedSet, CopyMode::DiscOnly);
    local.options.local_content = true;
    let mut log = Log::new();
    let id = log.create_def(local);
    log.feed(&store);

    let text = Bytes::from("x".repeat(RECORD_BYTES));
    let puts = (1..=PAGES).map(|version| {
        let key = Bytes::from(format!("{version:05}"));
        Effect::Put { table: id, key, value: text.clone(), version, owner: None }
    });
    store.writer().apply_local(&puts.collect::<Vec<_>>()).unwrap();
    threads.step_until_idle();
    store.writer().apply_local(&[Effect::Clear { table: id, version: PAGES + 1 }]).unwrap();
    store.writer().publish();

    assert_eq!(threads.step(), Step::Worked);
    assert!(store.is_sweeping());
    threads.step_until_idle();
    store.close().unwrap();
    let file = std::fs::read_dir(dir.path().join("local")).unwrap().next().unwrap().unwrap();
    assert_eq!(records_in_trees(&file.path()), [0]);
}
