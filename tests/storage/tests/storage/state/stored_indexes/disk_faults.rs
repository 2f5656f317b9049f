//! A disk that fails at some point: no answer is wrong, and the next start has indexes that match its records.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::os::files::{FileSystem, OsFiles};
use tabularaft_store::{StoreError, feature_level};

use super::script::{Script, TABLE, is_settled, open, settle};
use crate::state::harness::table;
use crate::whole_node::cut::CutDisk;
use crate::whole_node::damages::Numbers;
use crate::whole_node::flips::{copy, scratch};
use crate::whole_node::power::PowerDisk;

/// At how many points of the script each fault strikes.
const POINTS: u64 = 6;
const POINTS_OF_TRIAL: u64 = 80;

#[derive(Debug, Clone, Copy)]
enum Fault {
    Kill,
    PowerLoss,
    FailedSync,
    FullVolume,
    FailedRead,
}

const FAULTS: [Fault; 5] =
    [Fault::Kill, Fault::PowerLoss, Fault::FailedSync, Fault::FullVolume, Fault::FailedRead];

/// Plays the script from where the directory has it, and stops cleanly.
fn live(script: &Script, dir: &Path, disk: Arc<dyn FileSystem>) -> Result<(), StoreError> {
    let store = open(dir, disk)?;
    script.check(&store)?;
    settle(&store)?;
    script.check(&store)?;
    script.play(&store)?;
    store.close()?;

    // A sweep, and the closing of the database, use the disk after the last checkpoint.
    store.poisoned().map_or(Ok(()), |cause| Err(StoreError::Poisoned { cause }))
}

impl Fault {
    /// How many operations of the kind that this fault strikes a disk has seen.
    fn operations(self, disk: &FaultyDisk) -> u64 {
        match self {
            Self::Kill | Self::PowerLoss => disk.steps(),
            Self::FailedSync => disk.syncs(),
            Self::FullVolume => disk.steps() - disk.syncs(),
            Self::FailedRead => disk.reads(),
        }
    }

    /// Background threads make the number of operations vary, so a late fault may not strike.
    fn strike(self, script: &Script, dir: &Path, at: u64) -> Result<(), StoreError> {
        let disk = FaultyDisk::new();
        match self {
            Self::Kill => return live(script, dir, Arc::new(CutDisk::at(at))),
            Self::PowerLoss => {
                let removed = scratch();
                let coin = at.is_multiple_of(2).then_some(Numbers(at));
                let disk = Arc::new(PowerDisk::failing_at(at, coin, removed.path()));
                let outcome = live(script, dir, Arc::clone(&disk) as _);
                disk.fail();
                return outcome;
            }
            Self::FailedSync => disk.fail_sync_number(at),
            // A checkpoint that finds no space stops the store, and a sort begins again.
            Self::FullVolume => disk.lack_space_at_write(at),
            Self::FailedRead => _ = disk.fail_read_number(at),
        }

        let outcome = live(script, dir, Arc::new(disk.clone()));
        if matches!(self, Self::FailedRead) {
            assert!(disk.fail_read_number(0) || outcome.is_err(), "the failure of read {at} is ignored");
        }
        outcome
    }
}

fn strike_at_points(points: u64) {
    let script = Script::eventful();
    let counting = FaultyDisk::new();
    live(&script, scratch().path(), Arc::new(counting.clone())).unwrap();

    let mut numbers = Numbers(1);
    for fault in FAULTS {
        let stride = fault.operations(&counting).div_ceil(points);
        let mut struck = 0;
        for point in 0..points.min(fault.operations(&counting)) {
            let at = point * stride + 1 + numbers.below(stride);
            println!("{fault:?} at operation {at}");
            let dir = scratch();
            struck += u64::from(fault.strike(&script, dir.path(), at).is_err());

            live(&script, dir.path(), Arc::new(OsFiles)).unwrap();
            let names: Vec<_> =
                fs::read_dir(dir.path()).unwrap().map(|file| file.unwrap().file_name()).collect();
            assert_eq!(names, ["tables.redb"], "no file of a sort is left");
        }
        assert!(struck >= points / 3, "{fault:?} has struck only {struck} times");
    }
}

#[test]
fn indexes_match_their_records_after_kills_power_losses_full_volumes_and_failed_reads() {
    strike_at_points(POINTS);
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn indexes_match_their_records_after_disk_faults_at_many_points() {
    strike_at_points(POINTS_OF_TRIAL);
}

#[test]
fn each_failed_read_of_an_index_is_an_error_and_never_a_shorter_answer() {
    let script = Script::filled();
    let original = scratch();
    live(&script, original.path(), Arc::new(OsFiles)).unwrap();

    let dir = scratch();
    for number in 1.. {
        copy(original.path(), dir.path());
        let disk = FaultyDisk::new();
        let store = open(dir.path(), Arc::new(disk.clone())).unwrap();
        assert!(is_settled(&table(&store, TABLE)), "a start builds no index");

        disk.fail_read_number(number);
        let checked = script.check(&store);
        if disk.fail_read_number(0) {
            checked.unwrap();
            assert!(number > 10, "the entries come from the disk, not with {number} reads");
            return;
        }
        assert!(checked.is_err(), "the failure of read {number} is ignored");
        assert!(store.poisoned().is_some());
    }
}

#[test]
fn indexes_stay_in_memory_while_the_volume_has_no_room_for_them_and_move_when_it_has() {
    let mut script = Script::at_level(feature_level::STORED_INDEXES);
    script.churn(800);
    script.pause();
    let dir = scratch();
    let disk = FaultyDisk::new();
    let store = open(dir.path(), Arc::new(disk.clone())).unwrap();
    script.play(&store).unwrap();

    disk.report_free_bytes(1 << 20);
    store.free_bytes();
    script.switch(true);
    for _ in 0..5 {
        script.churn(20);
        script.play(&store).unwrap();
        store.checkpoint_now(true).unwrap();
        assert!(table(&store, TABLE).indexes().iter().all(|index| index.is_ready() && !index.is_stored()));
        script.check(&store).unwrap();
    }

    disk.report_free_bytes(1 << 30);
    store.free_bytes();
    script.churn(20);
    script.pause();
    script.play(&store).unwrap();
    assert!(table(&store, TABLE).indexes().iter().all(|index| index.is_stored()));
}
