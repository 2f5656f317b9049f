//! When an index is on disk, how it moves there and back, and when a start trusts it.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tabularaft_schema::{
    CopyMode, FieldType, RecordShape, SchemaChange, TableDef, TableId, TableOption, Value, register_migration,
};
use tabularaft_store::os::threads::{OsThreads, Running, Step, Threads, Worker};
use tabularaft_store::{Effect, IndexBounds, IndexView, MemberChange, Store, StoreOptions, feature_level};

use super::harness::*;
use super::index_builds::remove_from_all_trees;

/// More than are indexed at once, under the writer's lock.
const RECORDS: u64 = 1_200;
const MIGRATED: &str = "stored_and_migrated";

fn doubled(mut values: Vec<Value>) -> Result<Vec<Value>, String> {
    let Value::U64(size) = &mut values[1] else { return Err("no size".to_owned()) };
    *size *= 2;
    Ok(values)
}

register_migration!("stored_and_migrated", 1 => 2, doubled);

/// Threads of which the index builder works only while the gate is open. Closing waits for the end of a step.
#[derive(Debug, Clone, Default)]
struct BuildGate(Arc<Mutex<GateState>>);

#[derive(Debug, Clone, Copy, Default)]
enum GateState {
    #[default]
    Closed,
    Open,
    /// The builder ends without another step.
    Killed,
}

struct GatedWorker(BuildGate, Box<dyn Worker>);

impl Threads for BuildGate {
    fn start(&self, name: &'static str, worker: Box<dyn Worker>) -> io::Result<Box<dyn Running>> {
        match name {
            "tabularaft-index" => OsThreads.start(name, Box::new(GatedWorker(self.clone(), worker))),
            _ => OsThreads.start(name, worker),
        }
    }
}

impl Worker for GatedWorker {
    fn step(&mut self, waits: bool) -> Step {
        let gate = self.0.0.lock().unwrap();
        match *gate {
            GateState::Open => return self.1.step(waits),
            GateState::Killed => return Step::Ended,
            GateState::Closed => drop(gate),
        }
        std::thread::sleep(Duration::from_millis(1));
        Step::Idle
    }
}

/// A store that builds no index in the background unless it is told to.
struct GatedStore {
    store: Arc<Store>,
    gate: BuildGate,
}

impl GatedStore {
    fn open(dir: &Path) -> Self {
        let gate = BuildGate::default();
        let options = StoreOptions { threads: Arc::new(gate.clone()), ..options().with_dir(dir) };
        Self { store: Store::open(options).unwrap(), gate }
    }

    fn allow_builds(&self, is_allowed: bool) {
        *self.gate.0.lock().unwrap() = if is_allowed { GateState::Open } else { GateState::Closed };
    }
}

impl Drop for GatedStore {
    fn drop(&mut self) {
        // The store waits for its builder, which an open gate would let finish a build before the store stops.
        *self.gate.0.lock().unwrap() = GateState::Killed;
    }
}

/// A disc-only table with an index over `size`, and the size that each of its records should have.
struct Parts {
    name: &'static str,
    id: TableId,
    log: Log,
    sizes: BTreeMap<u64, u64>,
    /// `None` only during a restart.
    node: Option<GatedStore>,
    dir: tempfile::TempDir,
}

fn shape(version: u32) -> RecordShape {
    RecordShape::new(version, [("id", FieldType::U64), ("size", FieldType::U64)])
}

impl Parts {
    fn new(name: &'static str, mut log: Log) -> Self {
        let def = TableDef::builder(name).unwrap().copy(CopyMode::DiscOnly);
        let def = def.field("id", FieldType::U64).field("size", FieldType::U64).key("id").index("size");
        let id = log.create_def(def.build().unwrap());
        let dir = tempfile::tempdir().unwrap();
        Self { name, id, log, sizes: BTreeMap::new(), node: Some(GatedStore::open(dir.path())), dir }
    }

    /// With records, and with its index in the checkpoint.
    fn stored(name: &'static str) -> Self {
        let mut parts = Self::new(name, Log::new());
        parts.store_indexes(true);
        parts.put((0..RECORDS).map(|id| (id, id % 7)));
        parts.checkpoint();
        parts
    }

    fn node(&self) -> &GatedStore {
        self.node.as_ref().unwrap()
    }

    fn store(&self) -> &Store {
        &self.node().store
    }

    fn index(&self) -> IndexView {
        table(self.store(), self.id).indexes()[0].clone()
    }

    fn append(&mut self, effects: Vec<Effect>) {
        self.log.append(effects);
        self.log.feed(self.store());
    }

    fn change(&mut self, change: SchemaChange) {
        self.append(vec![Effect::Schema(change)]);
    }

    fn store_indexes(&mut self, is_on: bool) {
        let option = TableOption::StoredIndexes(is_on);
        self.change(SchemaChange::SetOption { table: table_name(self.name), option });
    }

    fn transform(&mut self) {
        self.change(SchemaChange::Transform { table: table_name(self.name), shape: shape(2) });
    }

    fn put(&mut self, records: impl IntoIterator<Item = (u64, u64)>) {
        let mut effects = Vec::new();
        for (id, size) in records {
            let Effect::Put { version, .. } = self.log.put_effect(self.id, "", "") else { unreachable!() };
            let key = id.to_be_bytes().to_vec().into();
            let value = shape(1).encode(&[Value::U64(id), Value::U64(size)]).unwrap().into();
            effects.push(Effect::Put { table: self.id, key, value, version, owner: None });
            self.sizes.insert(id, size);
        }
        self.append(effects);
    }

    fn checkpoint(&self) {
        self.store().checkpoint_now(true).unwrap();
    }

    /// Ends the store without a last checkpoint, opens it again, and applies the rest of the log.
    fn restart(&mut self) {
        self.node = None;
        self.node = Some(GatedStore::open(self.dir.path()));
        self.log.feed(self.store());
    }

    fn finish_build(&self) {
        self.node().allow_builds(true);
        wait_until("the index is in its place", || {
            let index = self.index();
            index.is_ready() && index.rebuild_progress().is_none()
        });
        self.node().allow_builds(false);
    }

    fn expected(&self) -> Vec<Vec<u8>> {
        let entry = |(id, size): (&u64, &u64)| [size.to_be_bytes(), id.to_be_bytes()].concat();
        let mut entries: Vec<_> = self.sizes.iter().map(entry).collect();
        entries.sort();
        entries
    }

    #[track_caller]
    fn check(&self, is_stored: bool) {
        let index = self.index();
        assert_eq!((index.is_ready(), index.is_stored()), (true, is_stored));
        assert_eq!(index.len(), self.sizes.len());
        assert!(entries_of(&index) == self.expected(), "the entries are those of the records");
    }
}

fn entries_of(index: &IndexView) -> Vec<Vec<u8>> {
    index.try_entries(&IndexBounds::ALL, false).map(|entry| entry.unwrap().to_bytes()).collect()
}

#[test]
fn a_start_reads_a_stored_index_without_building_it() {
    let mut parts = Parts::stored("t");
    parts.put([(3, 100), (RECORDS, 2)]);
    parts.restart();
    parts.check(true);

    parts.store().close().unwrap();
    parts.restart();
    parts.check(true);
    assert!(parts.index().bytes() < 1_000, "no entry is in memory");
    assert!(parts.index().stored_bytes() > 16 * RECORDS);
    assert_eq!(parts.index().try_duplicates(0).unwrap().count, 7);
}

#[test]
fn an_index_can_be_read_and_written_while_it_moves() {
    let mut parts = Parts::new("t", Log::new());
    parts.put((0..RECORDS).map(|id| (id, id % 7)));

    for (size, is_on) in [(10, true), (20, false), (30, true)] {
        parts.store_indexes(is_on);
        parts.put([(1, size)]);
        parts.checkpoint();
        parts.put([(2, size)]);
        parts.check(!is_on);
        assert!(parts.index().rebuild_progress().is_some());

        parts.finish_build();
        parts.check(is_on);
    }

    parts.restart();
    parts.check(true);
}

#[test]
fn a_move_that_is_called_off_leaves_the_stored_index_whole() {
    let mut parts = Parts::stored("t");
    parts.store_indexes(false);
    parts.put([(1, 50)]);
    // The second checkpoint follows any sweep that the first one has caused.
    parts.checkpoint();
    parts.put([(2, 50)]);
    parts.checkpoint();

    parts.store_indexes(true);
    assert_eq!(parts.index().rebuild_progress(), None);
    parts.checkpoint();
    parts.restart();
    parts.check(true);
}

#[test]
fn a_view_keeps_the_entries_of_its_records() {
    let mut parts = Parts::stored("t");
    parts.put([(1, 50)]);
    let old_index = parts.index();
    let old_entries = parts.expected();

    parts.put((0..RECORDS).map(|id| (id, 60)));
    parts.checkpoint();
    let clear = parts.log.clear_effect(parts.id);
    parts.append(vec![clear]);
    parts.sizes.clear();
    parts.put([(5, 5)]);
    parts.checkpoint();
    wait_until("the old trees are gone", || !parts.store().is_sweeping());

    assert!(entries_of(&old_index) == old_entries);
    parts.check(true);
}

#[test]
fn an_automatic_conversion_keeps_a_stored_index() {
    let mut parts = Parts::stored("t");
    parts.transform();
    parts.put([(1, 50)]);
    parts.checkpoint();

    parts.restart();
    parts.check(true);
}

#[test]
fn entries_that_a_migration_has_computed_do_not_outlive_the_process() {
    let mut parts = Parts::stored(MIGRATED);
    parts.transform();
    parts.sizes.values_mut().for_each(|size| *size *= 2);
    parts.finish_build();
    parts.check(true);

    parts.restart();
    assert!(!parts.index().is_ready());
    parts.finish_build();

    parts.put(parts.sizes.clone());
    parts.change(SchemaChange::ForgetFormerShapes { table: table_name(MIGRATED) });
    parts.check(true);
    assert!(parts.index().rebuild_progress().is_some());
    parts.finish_build();

    parts.restart();
    parts.check(true);
}

#[test]
fn a_stored_index_is_built_again_on_request_and_not_trusted_meanwhile() {
    let mut parts = Parts::stored("t");
    parts.store().rebuild_stored_index(parts.id, "size").unwrap();
    parts.check(true);
    assert!(parts.index().rebuild_progress().is_some());
    parts.checkpoint();

    parts.restart();
    assert!(!parts.index().is_ready());
    parts.finish_build();
    parts.check(true);
}

#[test]
fn a_stored_index_is_built_again_on_request_while_a_migration_is_pending() {
    let mut parts = Parts::stored(MIGRATED);
    parts.transform();
    parts.sizes.values_mut().for_each(|size| *size *= 2);
    parts.finish_build();

    parts.store().rebuild_stored_index(parts.id, "size").unwrap();
    assert!(parts.index().rebuild_progress().is_some());
    parts.finish_build();
    parts.check(true);
}

#[test]
fn a_lost_entry_is_found_and_comes_back_with_the_rebuild() {
    let mut parts = Parts::stored("t");
    parts.node = None;
    remove_from_all_trees(&parts.dir.path().join("tables.redb"), &parts.expected()[5]);
    parts.restart();

    let found = table(parts.store(), parts.id).check_stored_indexes().unwrap();
    assert_eq!(found.len(), 1);
    parts.store().rebuild_stored_index(parts.id, &found[0].index).unwrap();
    parts.finish_build();

    parts.restart();
    parts.check(true);
    assert_eq!(table(parts.store(), parts.id).check_stored_indexes().unwrap(), []);
}

#[test]
fn the_option_takes_effect_when_the_feature_level_is_raised() {
    let raise = |level| Effect::Member(MemberChange::RaiseLevel { level, understood_by: Vec::new() });
    let founding = MemberChange::Bootstrap { cluster_id: 7, cluster_name: "c".into(), formed_at_unix_ms: 5 };
    let mut log = Log::new();
    log.append(vec![raise(feature_level::DECLARATIONS), Effect::Member(founding)]);

    let mut parts = Parts::new("t", log);
    parts.store_indexes(true);
    parts.put((0..RECORDS).map(|id| (id, id % 7)));
    parts.check(false);
    assert_eq!(parts.index().rebuild_progress(), None);

    parts.append(vec![raise(feature_level::STORED_INDEXES)]);
    parts.finish_build();
    parts.check(true);
}

#[test]
fn a_copy_from_after_a_transformation_is_indexed_in_its_new_shape() {
    let mut source = Parts::new("t", Log::new());
    source.store_indexes(true);
    let target_name = node("target@there");
    let table_of = || table_name("t");
    source.change(SchemaChange::DeleteCopy { table: table_of(), node: target_name.clone() });
    source.change(SchemaChange::SetCopy {
        table: table_of(),
        node: target_name.clone(),
        mode: CopyMode::Ram,
    });
    let target = Store::open(StoreOptions::new(target_name)).unwrap();
    source.log.feed(&target);

    source.transform();
    source.put([(1, 10), (2, 20)]);
    let copy = table(source.store(), source.id);
    let mut builder = table_builder(&target, source.id);
    copy_into(&mut builder, &copy, 300);
    let loaded = builder.finish(copy.digest().unwrap()).unwrap();
    target.writer().install_table(loaded, source.log.last()).unwrap();

    source.log.feed(&target);
    assert_eq!(entries_of(table(&target, source.id).index("size").unwrap()), source.expected());
}
