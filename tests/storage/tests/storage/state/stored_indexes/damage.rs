//! Damage to a database with stored indexes, while its store runs or is stopped: no answer is wrong.
//!
//! `cargo xtask flips --count N` runs more damages than the suite does.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::os::files::OsFiles;
use tabularaft_store::{IndexBounds, Store, StoreError};

use super::script::{Script, TABLE, open, settle};
use crate::state::harness::table;
use crate::state::running_damage::strike;
use crate::whole_node::damages::{self, Numbers};
use crate::whole_node::flips::{copy, scratch};

/// How many damages the suite tries.
const COUNT: u64 = 80;

/// Reads, writes the last entry of the script, and reads again.
fn use_store(script: &Script, store: &Store, reads_first: bool) -> Result<(), StoreError> {
    if reads_first {
        script.check(store)?;
    }
    script.play(store)?;
    store.close()
}

/// Returns whether the damage was reported.
fn try_damage(script: &Script, dir: &Path, number: u64, numbers: &mut Numbers) -> bool {
    let file = dir.join("tables.redb");
    let older = fs::read(&file).unwrap();
    let store = open(dir, Arc::new(OsFiles)).unwrap();
    // Some pages are now known from their parents, and some from their writes.
    script.play_up_to(&store, script.entries() - 1).unwrap();
    store.checkpoint_now(true).unwrap();

    let is_stopped = number.is_multiple_of(2);
    if is_stopped {
        store.close().unwrap();
    }
    let mut bytes = fs::read(&file).unwrap();
    strike(&mut bytes, &older, number, numbers);
    fs::write(&file, bytes).unwrap();

    let reads_first = numbers.below(2) == 0;
    let opened = if is_stopped { open(dir, Arc::new(OsFiles)) } else { Ok(Arc::clone(&store)) };
    let used = opened.and_then(|store| use_store(script, &store, reads_first));
    drop(store);

    // A write must not have given a damaged page a new checksum.
    let again = open(dir, Arc::new(OsFiles)).and_then(|store| script.check(&store));
    for error in [&used, &again].into_iter().filter_map(|outcome| outcome.as_ref().err()) {
        assert!(error.to_string().contains("tables.redb"), "damage {number}: {error}");
    }
    used.is_err()
}

#[test]
fn damage_anywhere_in_a_database_with_stored_indexes_gives_no_wrong_answer() {
    let mut script = Script::filled();
    let original = scratch();
    let store = open(original.path(), Arc::new(OsFiles)).unwrap();
    script.play(&store).and_then(|()| store.close()).unwrap();

    script.churn(5);
    script.churn(5);
    script.pause();

    let (count, mut numbers) = damages::asked(COUNT);
    let dir = scratch();
    let mut reported = 0;
    for number in 0..count {
        copy(original.path(), dir.path());
        reported += u64::from(try_damage(&script, dir.path(), number, &mut numbers));
    }
    println!("stored indexes: {} harmless, {reported} reported", count - reported);
    assert!(reported > 0 && reported < count, "both happen");
}

/// A closed store in which a bit of an index entry has flipped, and which has noticed that.
fn with_damaged_index(script: &Script, dir: &Path) {
    let store = open(dir, Arc::new(OsFiles)).unwrap();
    script.play(&store).unwrap();
    let copy = table(&store, TABLE);
    let entries = copy.index("team").unwrap().try_entries(&IndexBounds::ALL, true).take(2);
    let entries: Vec<_> = entries
        .map(|entry| entry.unwrap())
        .map(|entry| [entry.value(), entry.storage_key()].concat())
        .collect();
    let neighbours = [&entries[1][..], &entries[0]].concat();
    store.close().unwrap();

    let file = dir.join("tables.redb");
    let mut bytes = fs::read(&file).unwrap();
    while let Some(at) = bytes.windows(neighbours.len()).position(|window| window == neighbours) {
        bytes[at] ^= 1;
    }
    fs::write(&file, bytes).unwrap();
    assert!(script.check(&open(dir, Arc::new(OsFiles)).unwrap()).is_err());
}

#[test]
fn a_damaged_index_is_built_again_wherever_a_crash_interrupts_that() {
    let script = Script::filled();
    let damaged = scratch();
    with_damaged_index(&script, damaged.path());

    let dir = scratch();
    for step in 1.. {
        copy(damaged.path(), dir.path());
        let disk = FaultyDisk::new();
        disk.die_at_step(step);
        let has_opened = open(dir.path(), Arc::new(disk)).is_ok();

        let store = open(dir.path(), Arc::new(OsFiles)).unwrap();
        assert_eq!(store.view().applied_index(), script.log.last());
        settle(&store).unwrap();
        script.check(&store).unwrap();
        if has_opened {
            break;
        }
    }
}
