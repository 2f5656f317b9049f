//! A lease reads exactly what a plain view of its log index reads, and keeps rows instead of pages.

use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use proptest::prelude::*;
use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{ALL_KEYS, Store, StoreError, StoreOptions, TableView, View};

use super::harness::{Log, diskless, options, table, wait_until};
use super::sweeps::records_in_trees;
use crate::whole_node::flips::scratch;

const TABLE: TableId = TableId(1);
const KEYS: u8 = 40;
const ROOMY_BYTES: u64 = 1 << 40;

#[derive(Debug, Clone)]
enum Event {
    /// Keys, each with the size of its new value or a deletion.
    Write(Vec<(u8, Option<usize>)>),
    Clear,
    SetMode(CopyMode),
    Checkpoint {
        waits: bool,
    },
    Lease,
    EndOldestLease,
    ReportFree(u64),
    /// The disk dies at this step of a checkpoint, and the store is opened again.
    Crash(u64),
}

fn any_event() -> impl Strategy<Value = Event> {
    // The large values make a range take several slices.
    let change = (0..KEYS, proptest::option::weighted(0.7, prop_oneof![3 => 0..50_usize, 1 => Just(60_000)]));
    prop_oneof![
        20 => proptest::collection::vec(change, 1..20).prop_map(Event::Write),
        1 => Just(Event::Clear),
        1 => Just(Event::SetMode(CopyMode::Disc)),
        3 => Just(Event::SetMode(CopyMode::DiscOnly)),
        14 => any::<bool>().prop_map(|waits| Event::Checkpoint { waits }),
        7 => Just(Event::Lease),
        3 => Just(Event::EndOldestLease),
        1 => prop_oneof![Just(ROOMY_BYTES), Just(2 << 20)].prop_map(Event::ReportFree),
        1 => (1..30_u64).prop_map(Event::Crash),
    ]
}

struct LeasingStore {
    store: Arc<Store>,
    disk: FaultyDisk,
    /// Each lease, with the table of a store without a disk at the same index.
    leases: Vec<(Arc<View>, Arc<TableView>)>,
    was_short_of_room: bool,
}

impl LeasingStore {
    fn open(dir: &Path, checkpoint_bytes: usize) -> Self {
        let disk = FaultyDisk::new();
        disk.report_free_bytes(ROOMY_BYTES);
        let options =
            StoreOptions { files: Arc::new(disk.clone()), checkpoint_bytes, ..options().with_dir(dir) };
        Self { store: Store::open(options).unwrap(), disk, leases: Vec::new(), was_short_of_room: false }
    }

    fn report_free(&mut self, bytes: u64) {
        self.was_short_of_room |= bytes < ROOMY_BYTES;
        self.disk.report_free_bytes(bytes);
        self.store.free_bytes();
    }

    fn save(&self, log: &Log) {
        log.feed(&self.store);
        self.store.checkpoint_now(true).unwrap();
    }

    fn check_leases(&self) {
        for (lease, plain) in &self.leases {
            match reads_of(lease.table(TABLE).unwrap()) {
                Err(StoreError::LeaseEnded) if self.was_short_of_room => {}
                read => assert_eq!(read.unwrap(), reads_of(plain).unwrap(), "at {}", lease.applied_index()),
            }
        }
    }
}

/// The key, the version and the size of each record that scans and lookups find.
fn reads_of(table: &TableView) -> Result<Vec<(Vec<u8>, u64, usize)>, StoreError> {
    let middle = (Bound::Excluded(&b"05"[..]), Bound::Included(&b"35"[..]));
    let mut found = Vec::new();
    for record in table.range(ALL_KEYS, false, None).chain(table.range(middle, true, None)) {
        let record = record?;
        found.push((record.key().to_vec(), record.version(), record.value().len()));
    }
    for key in (0..KEYS).map(|key| format!("{key:02}").into_bytes()) {
        found.extend(table.get(&key)?.map(|row| (key, row.version(), row.value().len())));
    }
    Ok(found)
}

fn new_log() -> Log {
    let mut log = Log::new();
    log.create("t", TableKind::OrderedSet, CopyMode::DiscOnly);
    log
}

fn write(log: &mut Log, changes: impl IntoIterator<Item = (u8, Option<usize>)>) {
    let effects = changes.into_iter().map(|(key, bytes)| match bytes {
        Some(bytes) => log.put_effect(TABLE, &format!("{key:02}"), &"v".repeat(bytes)),
        None => log.delete_effect(TABLE, &format!("{key:02}")),
    });
    let effects = effects.collect();
    log.append(effects);
}

fn overwrite_all(log: &mut Log) {
    write(log, (0..KEYS).map(|key| (key, Some(3_000))));
}

fn play(events: Vec<Event>) {
    let dir = scratch();
    let mut log = new_log();
    let model = diskless();
    let mut leasing = LeasingStore::open(dir.path(), 1 << 20);

    for event in events {
        log.feed(&model);
        log.feed(&leasing.store);
        match event {
            Event::Write(changes) => write(&mut log, changes),
            Event::Clear => drop(log.clear(TABLE)),
            Event::SetMode(mode) => drop(log.set_copy("t", mode)),
            Event::Checkpoint { waits } => leasing.store.checkpoint_now(waits).unwrap(),
            Event::Lease => leasing.leases.push((leasing.store.lease(), table(&model, TABLE))),
            Event::EndOldestLease => drop(leasing.leases.drain(..leasing.leases.len().min(1))),
            Event::ReportFree(bytes) => leasing.report_free(bytes),
            Event::Crash(step) => {
                leasing.disk.die_at_step(step);
                let _ = leasing.store.checkpoint_now(true);
                drop(leasing);
                leasing = LeasingStore::open(dir.path(), 1 << 20);
            }
        }
        leasing.check_leases();
    }

    // The process ends while its leases live.
    leasing.save(&log);
    leasing.check_leases();
    drop(leasing);

    let store = LeasingStore::open(dir.path(), 1 << 20).store;
    log.feed(&model);
    assert_eq!(reads_of(&table(&store, TABLE)).unwrap(), reads_of(&table(&model, TABLE)).unwrap());
    wait_until("the undo trees are swept", || !store.is_sweeping());
    store.close().unwrap();
    assert_eq!(records_in_trees(&dir.path().join("tables.redb")), [table(&model, TABLE).len()]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    #[test]
    fn a_lease_reads_what_a_plain_view_of_its_index_reads(events in proptest::collection::vec(any_event(), 1..60)) {
        play(events);
    }
}

/// A store whose checkpoint has a record under each key.
fn filled(dir: &Path) -> (LeasingStore, Log) {
    let mut log = new_log();
    overwrite_all(&mut log);
    let leasing = LeasingStore::open(dir, 64 << 20);
    leasing.save(&log);
    (leasing, log)
}

fn has_ended(lease: &View) -> bool {
    matches!(reads_of(lease.table(TABLE).unwrap()), Err(StoreError::LeaseEnded))
}

#[test]
fn a_lease_that_begins_during_a_checkpoint_keeps_its_records() {
    let dir = scratch();
    let (mut leasing, mut log) = filled(dir.path());
    write(&mut log, [(1, None), (2, Some(5))]);
    log.feed(&leasing.store);

    let held = leasing.disk.hold_syncs();
    leasing.store.checkpoint_now(false).unwrap();
    leasing.disk.wait_for_held_sync();
    leasing.leases.push((leasing.store.lease(), table(&leasing.store, TABLE)));
    leasing.check_leases();
    drop(held);

    overwrite_all(&mut log);
    leasing.save(&log);
    leasing.check_leases();
}

#[test]
fn a_lease_keeps_each_former_row_once_and_nothing_of_a_key_that_came_and_went() {
    let dir = scratch();
    let (leasing, mut log) = filled(dir.path());
    let lease = leasing.store.lease();

    for round in 0..200 {
        overwrite_all(&mut log);
        log.put(TABLE, &format!("job {}", round + 1), "new");
        log.delete(TABLE, &format!("job {round}"));
        leasing.save(&log);
    }

    // The checkpoints have replaced 32 MB of pages.
    assert!(leasing.store.volume().file_bytes < 16 << 20, "{:?}", leasing.store.volume());
    leasing.store.close().unwrap();
    drop(lease);
    assert_eq!(records_in_trees(&dir.path().join("tables.redb")), [u64::from(KEYS) + 1; 2]);
}

#[test]
fn a_short_volume_ends_the_oldest_lease_but_no_write_and_no_lease_that_keeps_nothing() {
    let dir = scratch();
    let (mut leasing, mut log) = filled(dir.path());
    let [older, younger] = [(); 2].map(|()| {
        let lease = leasing.store.lease();
        overwrite_all(&mut log);
        leasing.save(&log);
        lease
    });
    let newest = leasing.store.lease();

    leasing.report_free(3 << 20);
    leasing.save(&log);
    assert!(has_ended(&older) && !has_ended(&younger));

    leasing.report_free(0);
    log.append(Vec::new());
    leasing.save(&log);
    assert!(has_ended(&younger) && !has_ended(&newest));
}

#[test]
fn a_cleared_table_stays_for_its_lease_until_the_volume_is_short() {
    let dir = scratch();
    let (mut leasing, mut log) = filled(dir.path());
    let lease = leasing.store.lease();

    log.clear(TABLE);
    leasing.save(&log);
    assert_eq!(lease.table(TABLE).unwrap().digest().unwrap().records, u64::from(KEYS));

    leasing.report_free(900_000);
    leasing.save(&log);
    assert!(has_ended(&lease));
    wait_until("the cleared table is swept", || !leasing.store.is_sweeping());
    leasing.store.close().unwrap();
    assert_eq!(records_in_trees(&dir.path().join("tables.redb")), [0]);
}
