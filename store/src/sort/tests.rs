//! The sort against a sorted list, and on a disk with faults.

use std::path::Path;
use std::sync::Arc;

use proptest::prelude::*;

use super::{SortSpace, Sorted, Sorter, is_lack_of_room};
use crate::error::StoreError;
use crate::options::StoreOptions;
use crate::os::faulty_disk::FaultyDisk;
use crate::store::Store;

/// A store whose sorts write their first run at 1 KiB.
fn open(dir: &Path, disk: &FaultyDisk) -> Arc<Store> {
    let options = StoreOptions::new("me@here".parse().unwrap()).with_dir(dir);
    Store::open(StoreOptions { files: Arc::new(disk.clone()), checkpoint_bytes: 64 << 10, ..options })
        .unwrap()
}

fn entries_of(sorted: &Sorted) -> Vec<Vec<u8>> {
    let mut cursor = sorted.cursor().unwrap();
    let mut entries = Vec::new();
    while let Some(entry) = cursor.entry() {
        entries.push(entry.to_vec());
        cursor.advance().unwrap();
    }
    entries
}

fn push_many(sorter: &mut Sorter) -> Result<(), StoreError> {
    (0..500_u64).try_for_each(|number| sorter.push(&(number * 7 % 500).to_be_bytes(), b"key"))
}

/// Few different bytes, after a common beginning that may be longer than what is kept of a block's first entry.
fn entry() -> impl Strategy<Value = Vec<u8>> {
    let beginning = prop::sample::select(vec![0, 0, 62, 300]);
    (beginning, prop::collection::vec(0..3_u8, 0..6)).prop_map(|(len, end)| [vec![1; len], end].concat())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn entries_are_read_and_found_as_in_a_sorted_list(
        mut entries in prop::collection::vec(entry(), 0..400),
        mut sought in prop::collection::vec(entry(), 0..20),
        is_on_disk: bool,
    ) {
        let dir = tempfile::tempdir().unwrap();
        let store = is_on_disk.then(|| open(dir.path(), &FaultyDisk::new()));
        let mut sorter = store.as_ref().map_or_else(SortSpace::default, |store| store.sort_space()).sorter();
        for entry in &entries {
            let (value, storage_key) = entry.split_at(entry.len() / 2);
            sorter.push(value, storage_key).unwrap();
        }
        let sorted = sorter.finish();
        entries.sort();
        prop_assert_eq!(&entries_of(&sorted), &entries);

        let mut cursor = sorted.cursor().unwrap();
        let mut place = 0;
        sought.sort();
        for from in &sought {
            cursor.seek(from).unwrap();
            place = place.max(entries.partition_point(|entry| entry < from));
            prop_assert_eq!(cursor.entry(), entries.get(place).map(Vec::as_slice));

            cursor.advance().unwrap();
            place += 1;
        }
    }
}

#[test]
fn runs_are_read_from_a_file_that_has_no_name() {
    let dir = tempfile::tempdir().unwrap();
    let disk = FaultyDisk::new();
    let store = open(dir.path(), &disk);
    let names = || std::fs::read_dir(dir.path()).unwrap().count();
    let names_before = names();

    let mut sorter = store.sort_space().sorter();
    push_many(&mut sorter).unwrap();
    let sorted = sorter.finish();
    let reads_before = disk.reads();

    assert_eq!(entries_of(&sorted).len(), 500);
    assert!(disk.reads() > reads_before + 10);
    assert_eq!(names(), names_before);
}

#[test]
fn a_full_volume_fails_the_sort_and_not_the_store() {
    let dir = tempfile::tempdir().unwrap();
    let disk = FaultyDisk::new();
    let store = open(dir.path(), &disk);

    disk.set_full(true);
    assert!(is_lack_of_room(&push_many(&mut store.sort_space().sorter()).unwrap_err()));

    disk.set_full(false);
    disk.report_free_bytes(2_000);
    let error = push_many(&mut store.sort_space().sorter()).unwrap_err();
    assert!(is_lack_of_room(&error));
    assert!(error.to_string().contains("only 2000 free bytes; free some space"), "{error}");
    assert!(store.poisoned().is_none());
}

#[test]
fn a_sort_leaves_a_reserve_of_the_volume() {
    let dir = tempfile::tempdir().unwrap();
    let disk = FaultyDisk::new();
    let store = open(dir.path(), &disk);
    let mut sorter = store.sort_space().sorter();

    disk.report_free_bytes(10 << 20);
    push_many(&mut sorter).unwrap();

    // Far more than the next run, but less than 1 MiB and two checkpoints.
    disk.report_free_bytes((1 << 20) + (100 << 10));
    let pushed = (0..4).try_for_each(|_| push_many(&mut sorter));
    assert!(is_lack_of_room(&pushed.unwrap_err()));
}

#[test]
fn no_run_is_written_into_the_directory_of_a_closed_store() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), &FaultyDisk::new());
    let mut sorter = store.sort_space().sorter();
    store.close().unwrap();

    assert!(matches!(push_many(&mut sorter), Err(StoreError::Closed)));
}

#[test]
fn a_start_removes_the_file_of_a_sort_and_no_other_file() {
    let dir = tempfile::tempdir().unwrap();
    let names = ["sort-7.tmp", "sort-notes.tmp"];
    names.iter().for_each(|name| std::fs::write(dir.path().join(name), "text").unwrap());

    let _store = open(dir.path(), &FaultyDisk::new());

    assert_eq!(names.map(|name| dir.path().join(name).try_exists().unwrap()), [false, true]);
}
