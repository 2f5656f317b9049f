//! Builds of stored indexes, one slice at a time, with writes, checkpoints and kills between the slices.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use proptest::prelude::*;
use redb::{TableDefinition, TableHandle};
use serde::{Deserialize, Serialize};
use tabularaft_schema::{CopyMode, Record, SchemaChange, TableDef, TableId, TableOption, Value};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::os::threads::{OsThreads, Running, Step, Threads, Worker};
use tabularaft_store::{Effect, IndexBounds, Store, StoreOptions};

use super::harness::*;

const RECORDS: u64 = 300;

#[derive(Record, Serialize, Deserialize, Debug, Clone)]
#[record(table = "parcel", crate = "tabularaft_schema")]
struct Parcel {
    #[key]
    id: u64,
    #[index]
    weight: u64,
    #[index(each, name = "by_label")]
    labels: Vec<String>,
}

impl Parcel {
    /// The order of the values is far from that of the keys.
    fn new(id: u64, variant: u64) -> Self {
        let weight = (id * 37 + variant * 11) % 101;
        let labels = (0..(id + variant) % 3).map(|number| format!("label {}", (weight + number) % 13));
        Self { id, weight, labels: labels.collect() }
    }

    fn values(&self, index: &str) -> Vec<Value> {
        match index {
            "weight" => vec![Value::U64(self.weight)],
            _ => self.labels.iter().map(|label| Value::from(label.as_str())).collect(),
        }
    }
}

/// Real threads, except that the builder of indexes works only when the test lets it.
#[derive(Clone, Default)]
struct SteppedBuilder(Arc<Mutex<Option<Box<dyn Worker>>>>);

impl SteppedBuilder {
    fn step(&self) -> Step {
        let Some(mut worker) = self.0.lock().unwrap().take() else { return Step::Ended };
        let step = worker.step(false);
        if step != Step::Ended {
            *self.0.lock().unwrap() = Some(worker);
        }
        step
    }
}

impl Threads for SteppedBuilder {
    fn start(&self, name: &'static str, worker: Box<dyn Worker>) -> std::io::Result<Box<dyn Running>> {
        if name != "tabularaft-index" {
            return OsThreads.start(name, worker);
        }
        *self.0.lock().unwrap() = Some(worker);
        Ok(Box::new(self.clone()))
    }
}

impl Running for SteppedBuilder {
    fn help(&self) {}

    fn join(&self) {
        while self.step() != Step::Ended {}
    }

    fn is_current(&self) -> bool {
        false
    }
}

impl std::fmt::Debug for SteppedBuilder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SteppedBuilder")
    }
}

/// A disc-only table whose indexes have just been told to move to the disk.
struct Site {
    store: Arc<Store>,
    log: Log,
    id: TableId,
    parcels: BTreeMap<u64, Parcel>,
    builder: SteppedBuilder,
    disk: FaultyDisk,
    dir: tempfile::TempDir,
}

impl Site {
    fn new() -> Self {
        let mut log = Log::new();
        let id = log.create_def(TableDef { copy: CopyMode::DiscOnly, ..Parcel::table_def() });
        let mut site = Self {
            store: diskless(),
            log,
            id,
            parcels: BTreeMap::new(),
            builder: SteppedBuilder::default(),
            disk: FaultyDisk::new(),
            dir: tempfile::tempdir().unwrap(),
        };
        site.kill_and_open();

        (0..RECORDS).for_each(|id| site.put(Parcel::new(id, 0)));
        site.store.checkpoint_now(true).unwrap();
        site.set_stored(true);
        site
    }

    fn kill_and_open(&mut self) {
        self.store = diskless();
        let options = StoreOptions {
            files: Arc::new(self.disk.clone()),
            threads: Arc::new(self.builder.clone()),
            checkpoint_bytes: 64 << 10,
            ..options().with_dir(self.dir.path())
        };
        self.store = Store::open(options).unwrap();
        self.log.feed(&self.store);
    }

    fn set_stored(&mut self, is_on: bool) {
        let option = TableOption::StoredIndexes(is_on);
        self.log.schema(SchemaChange::SetOption { table: table_name("parcel"), option });
        self.log.feed(&self.store);
    }

    fn put(&mut self, parcel: Parcel) {
        let Effect::Put { version, .. } = self.log.put_effect(self.id, "", "") else { panic!("it is a put") };
        let key = parcel.key().into_bytes().into();
        let value = parcel.encode().unwrap().into();

        self.log.append(vec![Effect::Put { table: self.id, key, value, version, owner: None }]);
        self.log.feed(&self.store);
        self.parcels.insert(parcel.id, parcel);
    }

    fn delete(&mut self, id: u64) {
        let Some(parcel) = self.parcels.remove(&id) else { return };
        let Effect::Delete { version, .. } = self.log.delete_effect(self.id, "") else {
            panic!("it deletes")
        };
        let key = parcel.key().into_bytes().into();

        self.log.append(vec![Effect::Delete { table: self.id, key, version }]);
        self.log.feed(&self.store);
    }

    /// Lets the builder work until it has ended or waits. Returns how many steps that took.
    fn build(&self) -> usize {
        std::iter::repeat_with(|| self.builder.step()).take_while(|step| *step == Step::Worked).count()
    }

    fn awaited_free_bytes(&self) -> Option<u64> {
        table(&self.store, self.id).indexes().iter().find_map(|index| index.awaited_free_bytes())
    }

    fn is_stored(&self) -> bool {
        table(&self.store, self.id).indexes().iter().all(|index| index.is_stored())
    }

    /// Ends the build, and compares both indexes with the parcels.
    fn finish_and_check(&self) {
        self.build();
        self.store.checkpoint_now(true).unwrap();
        assert!(self.is_stored());

        let view = table(&self.store, self.id);
        for index in view.indexes() {
            let mut expected = BTreeSet::new();
            for parcel in self.parcels.values() {
                for value in parcel.values(&index.def().name) {
                    let value = index.value_type().unwrap().key_of_value(&value).unwrap();
                    expected.insert([value.into_bytes(), parcel.key().into_bytes()].concat());
                }
            }
            let found: Vec<_> =
                index.try_entries(&IndexBounds::ALL, false).map(|entry| entry.unwrap().to_bytes()).collect();
            assert_eq!(index.len(), expected.len(), "index {}", index.def().name);
            assert_eq!(found, Vec::from_iter(expected), "index {}", index.def().name);
        }
        assert_eq!(view.check_stored_indexes().unwrap(), []);
    }
}

#[derive(Debug, Clone)]
enum Event {
    Put { id: u64, variant: u64 },
    Delete { id: u64 },
    Slice,
    Checkpoint,
}

fn event() -> impl Strategy<Value = Event> {
    // Few keys, so that an entry is often removed and added again. They lie before, within and after the table.
    let id = || (0..12_u64).prop_map(|number| number * 29);
    prop_oneof![
        8 => (id(), 0..3_u64).prop_map(|(id, variant)| Event::Put { id, variant }),
        4 => id().prop_map(|id| Event::Delete { id }),
        3 => Just(Event::Slice),
        2 => Just(Event::Checkpoint),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]

    #[test]
    fn a_build_on_disk_misses_no_write_and_revives_no_entry(events in prop::collection::vec(event(), 40..160)) {
        let mut site = Site::new();
        for event in events {
            match event {
                Event::Put { id, variant } => site.put(Parcel::new(id, variant)),
                Event::Delete { id } => site.delete(id),
                Event::Slice => _ = site.builder.step(),
                Event::Checkpoint => site.store.checkpoint_now(true).unwrap(),
            }
        }
        site.finish_and_check();
    }
}

#[test]
fn a_build_ends_although_records_are_appended_faster_than_it_reads() {
    let mut site = Site::new();
    let mut next_id = RECORDS;

    while site.builder.step() == Step::Worked {
        (next_id..next_id + 40).for_each(|id| site.put(Parcel::new(id, 0)));
        next_id += 40;
        assert!(next_id < 20 * RECORDS, "the scan follows the writer");
    }
    site.finish_and_check();
}

#[test]
fn a_build_that_is_killed_or_cancelled_after_any_slice_leaves_a_whole_index() {
    let slices = Site::new().build();
    assert!(slices > 12, "only {slices} slices");

    for slices_done in 1..slices {
        let mut site = Site::new();
        (0..slices_done).for_each(|_| _ = site.builder.step());
        site.delete(29);
        site.store.checkpoint_now(true).unwrap();

        match slices_done % 3 {
            0 => site.kill_and_open(),
            1 => {
                site.set_stored(false);
                site.delete(58);
                site.set_stored(true);
            }
            _ => {
                site.log.clear(site.id);
                site.parcels.clear();
            }
        }
        site.put(Parcel::new(7, 1));
        site.finish_and_check();
    }
}

#[test]
fn a_build_waits_for_room_on_the_volume_while_the_table_is_read_and_written() {
    let slices = Site::new().build();

    for slices_done in [0, 3, slices - 4] {
        let mut site = Site::new();
        (0..slices_done).for_each(|_| _ = site.builder.step());
        site.disk.report_free_bytes(1 << 20);

        site.build();
        site.put(Parcel::new(7, 1));
        site.store.checkpoint_now(true).unwrap();
        assert_eq!([site.builder.step(), site.builder.step()], [Step::Idle; 2]);
        assert!(!site.is_stored());
        assert_eq!(table(&site.store, site.id).index("weight").unwrap().len() as u64, RECORDS);
        assert!(site.awaited_free_bytes().is_some_and(|bytes| (1 << 20) < bytes && bytes < (4 << 20)));

        site.disk.report_free_bytes(4 << 20);
        site.store.free_bytes();
        site.finish_and_check();
        assert_eq!(site.awaited_free_bytes(), None);
    }
}

#[cfg(unix)]
#[test]
fn a_build_begins_again_after_the_process_had_no_file_descriptor() {
    let site = Site::new();
    site.disk.set_out_of_descriptors(true);
    site.build();
    assert_eq!(site.builder.step(), Step::Idle);
    assert!(site.store.poisoned().is_none());

    site.disk.set_out_of_descriptors(false);
    wait_until("the build begins again", || site.builder.step() == Step::Worked);
    site.finish_and_check();
}

#[test]
fn an_index_that_lacks_an_entry_is_reported_by_its_name() {
    let mut site = Site::new();
    site.finish_and_check();
    let entry = [Parcel::new(5, 0).weight.to_be_bytes(), 5_u64.to_be_bytes()].concat();
    site.store.close().unwrap();

    remove_from_all_trees(&site.dir.path().join("tables.redb"), &entry);
    site.kill_and_open();

    let mismatches = table(&site.store, site.id).check_stored_indexes().unwrap();
    let found: Vec<_> = mismatches
        .iter()
        .map(|found| (found.index.as_str(), found.entries, found.entries_expected))
        .collect();
    assert_eq!(found, [("weight", RECORDS - 1, RECORDS)]);
}

pub(super) fn remove_from_all_trees(file: &std::path::Path, key: &[u8]) {
    let database = redb::Database::open(file).unwrap();
    let transaction = database.begin_write().unwrap();
    let names: Vec<_> = transaction.list_tables().unwrap().map(|tree| tree.name().to_owned()).collect();

    for name in names.iter().filter(|name| *name != "meta") {
        let mut tree = transaction.open_table(TableDefinition::<&[u8], &[u8]>::new(name)).unwrap();
        tree.remove(key).unwrap();
    }
    transaction.commit().unwrap();
}
