//! Retiring, restoring, keeping and discarding, with a crash at every step.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tabularaft_store::SmallFileError;
use tabularaft_store::data_dir::{DataDir, DataDirError, Retired};
use tabularaft_store::os::faulty_disk::FaultyDisk;

fn write_incarnation(dir: &Path, name: &str) {
    fs::create_dir_all(dir.join("log")).unwrap();
    fs::write(dir.join("log/00000001.log"), name).unwrap();
    fs::write(dir.join("tables.redb"), name).unwrap();
    fs::write(dir.join("identity"), name).unwrap();
}

/// Which incarnation the data in place belongs to; `None`: there is none. Panics if it is mixed.
fn incarnation_in(dir: &Path) -> Option<String> {
    let found: Vec<Option<String>> = ["log/00000001.log", "tables.redb", "identity"]
        .iter()
        .map(|name| fs::read_to_string(dir.join(name)).ok())
        .collect();
    assert!(found.iter().all(|part| *part == found[0]), "a mixture of lives: {found:?}");
    found[0].clone()
}

fn leftovers(dir: &Path) -> Vec<String> {
    let mut names: Vec<String> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .filter(|name| name.starts_with("retire") || name.starts_with("discard"))
        .filter(|name| !name.ends_with(".new"))
        .collect();
    names.sort();
    names
}

fn retired_then_new_incarnation(path: &Path) -> (DataDir, Retired) {
    write_incarnation(path, "old");
    let dir = DataDir::open(path).unwrap();
    let retired = dir.retire("join").unwrap();
    assert_eq!(incarnation_in(path), None);
    write_incarnation(path, "new");
    (dir, retired)
}

#[test]
fn a_failed_lookup_in_a_restoration_deletes_nothing_of_the_retired_data() {
    for number in 1.. {
        let (temp, disk) = (tempfile::tempdir().unwrap(), FaultyDisk::new());
        drop(retired_then_new_incarnation(temp.path()));
        let dir = DataDir::open_on(temp.path(), Arc::new(disk.clone())).unwrap();
        disk.fail_lookup_number(number);
        let restored = dir.undo_retirement();
        let is_unreached = disk.fail_lookup_number(0);
        assert_eq!(restored.is_ok(), is_unreached, "lookup {number}");
        dir.undo_retirement().unwrap();
        assert_eq!(incarnation_in(temp.path()).as_deref(), Some("old"), "lookup {number}");
        if is_unreached {
            return assert!(number > 4);
        }
    }
}

#[test]
fn retired_data_can_be_restored_kept_or_discarded() {
    let temp = tempfile::tempdir().unwrap();
    let path = temp.path();
    let (dir, retired) = retired_then_new_incarnation(path);
    assert_eq!(incarnation_in(&retired.path).as_deref(), Some("old"));
    assert_eq!(dir.pending_retirement().unwrap(), Some(retired.clone()));
    assert!(matches!(dir.retire("again"), Err(DataDirError::RetirementPending { .. })));
    dir.restore(&retired).unwrap();
    assert_eq!(incarnation_in(path).as_deref(), Some("old"));
    assert!(leftovers(path).is_empty());
    assert!(matches!(dir.restore(&retired), Err(DataDirError::NotRetired { .. })));

    let retired = dir.retire("join").unwrap();
    write_incarnation(path, "new");
    dir.keep_retired(&retired).unwrap();
    assert_eq!(dir.pending_retirement().unwrap(), None);
    assert_eq!(leftovers(path), ["retired-1"]);
    let second = dir.retire("leave").unwrap();
    assert_eq!((second.number, second.reason.as_str()), (2, "leave"));
    assert_eq!(dir.retired().unwrap().len(), 2);
    assert!(dir.discard(&retired).is_err(), "another one is pending");
    dir.discard(&second).unwrap();
    dir.discard(&retired).unwrap();
    assert!(leftovers(path).is_empty());
    assert_eq!(incarnation_in(path), None);
}

#[test]
fn an_undecided_retirement_is_reported_after_a_crash() {
    let temp = tempfile::tempdir().unwrap();
    let (dir, retired) = retired_then_new_incarnation(temp.path());
    drop(dir);
    let dir = DataDir::open(temp.path()).unwrap();
    assert_eq!(dir.pending_retirement().unwrap(), Some(retired.clone()));
    assert_eq!(retired.reason, "join");
    dir.restore(&retired).unwrap();
    assert_eq!(incarnation_in(temp.path()).as_deref(), Some("old"));
}

#[test]
fn private_tables_are_retired_with_the_rest_unless_the_node_comes_back_to_its_cluster() {
    let temp = tempfile::tempdir().unwrap();
    let (local, path) = (temp.path().join("local"), temp.path());
    let held = || fs::read_to_string(local.join("a.redb")).ok();
    write_incarnation(path, "old");
    fs::create_dir(&local).unwrap();
    fs::write(local.join("a.redb"), "own").unwrap();
    let dir = DataDir::open(path).unwrap();

    let retired = dir.retire("join").unwrap();
    assert_eq!(held(), None);
    dir.restore(&retired).unwrap();
    assert_eq!(held().as_deref(), Some("own"));

    let retired = dir.retire_but_local_tables("rejoin").unwrap();
    assert_eq!((incarnation_in(path), held().as_deref()), (None, Some("own")));
    write_incarnation(path, "new");
    dir.restore(&retired).unwrap();
    assert_eq!((incarnation_in(path).as_deref(), held().as_deref()), (Some("old"), Some("own")));
    let retired = dir.retire_but_local_tables("rejoin").unwrap();
    dir.discard(&retired).unwrap();
    assert_eq!((incarnation_in(path), held().as_deref()), (None, Some("own")));
}

#[test]
fn what_was_not_there_before_is_not_there_after_a_restoration() {
    let temp = tempfile::tempdir().unwrap();
    let dir = DataDir::open(temp.path()).unwrap();
    let retired = dir.retire("join").unwrap();
    write_incarnation(temp.path(), "new");
    dir.restore(&retired).unwrap();
    assert_eq!(incarnation_in(temp.path()), None);
}

/// Runs a procedure with a crash at its first, second, … step, until it completes.
fn crash_at_every_step(
    prepare: impl Fn(&Path) -> Option<Retired>,
    procedure: impl Fn(&DataDir, Option<&Retired>) -> Result<(), DataDirError>,
    check: impl Fn(&DataDir, bool),
) {
    for step in 1..200 {
        let temp = tempfile::tempdir().unwrap();
        let retired = prepare(temp.path());
        let disk = Arc::new(FaultyDisk::new());
        let dir = DataDir::open_on(temp.path(), disk.clone()).unwrap();
        disk.die_at_step(step);
        let finished = procedure(&dir, retired.as_ref()).is_ok();
        let was_cut = disk.is_dead();
        assert!(finished || was_cut);
        drop(dir);
        check(&DataDir::open(temp.path()).unwrap(), finished);
        if !was_cut {
            assert!(step > 5, "the procedure has more steps than {step}");
            return;
        }
    }
    panic!("the procedure does not come to an end");
}

#[test]
fn a_crash_at_any_step_of_a_retirement_leaves_the_old_incarnation_in_place_or_retired() {
    crash_at_every_step(
        |path| {
            write_incarnation(path, "old");
            None
        },
        |dir, _| dir.retire("join").map(drop),
        |dir, finished| match dir.pending_retirement().unwrap() {
            Some(retired) => {
                assert_eq!(incarnation_in(dir.path()), None);
                assert_eq!(incarnation_in(&retired.path).as_deref(), Some("old"));
                dir.restore(&retired).unwrap();
                assert_eq!(incarnation_in(dir.path()).as_deref(), Some("old"));
            }
            None => {
                assert!(!finished);
                assert_eq!(incarnation_in(dir.path()).as_deref(), Some("old"));
                assert!(leftovers(dir.path()).is_empty(), "{:?}", leftovers(dir.path()));
            }
        },
    );
}

#[test]
fn a_crash_at_any_step_of_a_restoration_ends_with_the_old_incarnation_in_place() {
    crash_at_every_step(
        |path| Some(retired_then_new_incarnation(path).1),
        |dir, retired| dir.restore(retired.unwrap()),
        |dir, _| {
            if let Some(retired) = dir.pending_retirement().unwrap() {
                assert_eq!(incarnation_in(dir.path()).as_deref(), Some("new"), "it had not begun");
                dir.restore(&retired).unwrap();
            }
            assert_eq!(incarnation_in(dir.path()).as_deref(), Some("old"));
            assert!(leftovers(dir.path()).is_empty());
        },
    );
}

#[test]
fn a_restoration_that_failed_half_way_can_be_called_again() {
    for step in 1..30 {
        let temp = tempfile::tempdir().unwrap();
        let (dir, retired) = retired_then_new_incarnation(temp.path());
        drop(dir);
        let disk = Arc::new(FaultyDisk::new());
        let dir = DataDir::open_on(temp.path(), disk.clone()).unwrap();
        disk.fail_write_number(step);
        let finished = dir.restore(&retired).is_ok();
        disk.fail_write_number(0);
        if !finished {
            match dir.restore(&retired) {
                Ok(()) | Err(DataDirError::NotRetired { .. }) => {}
                Err(error) => panic!("step {step}: {error}"),
            }
        }
        assert_eq!(incarnation_in(temp.path()).as_deref(), Some("old"), "step {step}");
    }
}

#[test]
fn a_crash_at_any_step_of_a_discard_never_touches_the_new_incarnation() {
    crash_at_every_step(
        |path| Some(retired_then_new_incarnation(path).1),
        |dir, retired| dir.discard(retired.unwrap()),
        |dir, finished| {
            assert_eq!(incarnation_in(dir.path()).as_deref(), Some("new"));
            assert!(!finished || dir.pending_retirement().unwrap().is_none(), "what is decided stays so");
            if let Some(retired) = dir.pending_retirement().unwrap() {
                assert!(!finished, "it was decided");
                assert_eq!(incarnation_in(&retired.path).as_deref(), Some("old"), "whole, or not restorable");
                dir.discard(&retired).unwrap();
            }
            assert!(leftovers(dir.path()).is_empty());
        },
    );
}

/// Every write, rename and sync fails once; after each failure the old incarnation can be restored.
#[test]
fn a_change_that_fails_at_any_step_can_be_undone() {
    for step in 1..40 {
        for fails_at_sync in [false, true] {
            let temp = tempfile::tempdir().unwrap();
            write_incarnation(temp.path(), "old");
            let disk = Arc::new(FaultyDisk::new());
            let dir = DataDir::open_on(temp.path(), disk.clone()).unwrap();
            if fails_at_sync {
                disk.fail_sync_number(step)
            } else {
                disk.fail_write_number(step)
            }
            let changed = dir.retire("join").and_then(|retired| {
                write_incarnation(temp.path(), "new");
                dir.discard(&retired)
            });
            disk.fail_sync_number(0);
            disk.fail_write_number(0);
            if changed.is_ok() {
                assert_eq!(incarnation_in(temp.path()).as_deref(), Some("new"), "step {step}");
                dir.retire("again").unwrap();
                continue;
            }
            // Undoing may fail as well.
            if fails_at_sync {
                disk.fail_sync_number(1)
            } else {
                disk.fail_write_number(1)
            }
            let _ = dir.undo_retirement();
            dir.undo_retirement().unwrap();
            assert_eq!(incarnation_in(temp.path()).as_deref(), Some("old"), "step {step}");
            assert!(leftovers(temp.path()).is_empty(), "step {step}");
            drop(dir);
            DataDir::open(temp.path()).unwrap();
            assert_eq!(incarnation_in(temp.path()).as_deref(), Some("old"), "step {step}");
        }
    }
}

#[test]
fn a_discard_that_fails_is_undecided_and_one_that_cannot_delete_is_decided() {
    for step in 1..6 {
        let temp = tempfile::tempdir().unwrap();
        let (_, retired) = retired_then_new_incarnation(temp.path());
        let disk = Arc::new(FaultyDisk::new());
        let dir = DataDir::open_on(temp.path(), disk.clone()).unwrap();
        disk.fail_sync_number(step);
        match dir.discard(&retired) {
            Ok(()) => {
                assert_eq!(dir.pending_retirement().unwrap(), None, "step {step}");
                assert!(dir.restore(&retired).is_err(), "step {step}");
                let again = dir.retire("again");
                assert!(!matches!(again, Err(DataDirError::RetirementPending { .. })), "step {step}");
            }
            Err(_) => {
                dir.restore(&retired).unwrap();
                assert_eq!(incarnation_in(temp.path()).as_deref(), Some("old"), "step {step}");
            }
        }
    }
}

#[test]
fn a_retirement_that_fails_puts_everything_back_at_once() {
    for step in 1..12 {
        let temp = tempfile::tempdir().unwrap();
        write_incarnation(temp.path(), "old");
        let disk = Arc::new(FaultyDisk::new());
        let dir = DataDir::open_on(temp.path(), disk.clone()).unwrap();
        disk.fail_sync_number(step);
        match dir.retire("join") {
            Ok(retired) => dir.restore(&retired).unwrap(),
            Err(error) => assert!(matches!(
                error,
                DataDirError::Io { .. } | DataDirError::Note(SmallFileError::Io { .. })
            )),
        }
        assert_eq!(incarnation_in(temp.path()).as_deref(), Some("old"), "step {step}");
        assert_eq!(dir.pending_retirement().unwrap(), None);
    }
}

#[test]
fn a_damaged_note_stops_the_start_and_touches_nothing() {
    let temp = tempfile::tempdir().unwrap();
    let (dir, retired) = retired_then_new_incarnation(temp.path());
    drop(dir);
    let note = temp.path().join("retirement");
    let text = fs::read_to_string(&note).unwrap().replace("join", "jojn");
    fs::write(&note, text).unwrap();
    assert!(matches!(DataDir::open(temp.path()), Err(DataDirError::Note(SmallFileError::Damaged { .. }))));
    assert_eq!(incarnation_in(&retired.path).as_deref(), Some("old"));
    assert_eq!(incarnation_in(temp.path()).as_deref(), Some("new"));
}
