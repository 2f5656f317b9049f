//! The database file as a whole: it is never replaced by mistake, and it gives space back.

use std::path::Path;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, SchemaChange, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{Store, StoreOptions};

use crate::harness::{Log, on_disk, options, table, table_name};

#[test]
fn a_failed_lookup_at_the_start_replaces_no_file() {
    let (dir, mut log) = (tempfile::tempdir().unwrap(), Log::new());
    let id = log.create("t", TableKind::Set, CopyMode::Disc);
    log.fill(id, 10);
    closed_after(&log, dir.path());
    for number in 1.. {
        let disk = FaultyDisk::new();
        disk.fail_lookup_number(number);
        let opened =
            Store::open(StoreOptions { files: Arc::new(disk.clone()), ..options().with_dir(dir.path()) });
        let is_unreached = disk.fail_lookup_number(0);
        assert_eq!(opened.map(drop).is_ok(), is_unreached, "lookup {number}");
        assert_eq!(table(&on_disk(dir.path()), id).len(), 10, "lookup {number}");
        if is_unreached {
            return assert!(number > 2);
        }
    }
}

#[test]
fn a_start_gives_the_space_of_a_dropped_table_back() {
    let (dir, mut log) = (tempfile::tempdir().unwrap(), Log::new());
    let large = log.create("large", TableKind::OrderedSet, CopyMode::DiscOnly);
    for key in 0..400 {
        log.put(large, &key.to_string(), &"x".repeat(100_000));
    }
    closed_after(&log, dir.path());
    // Its pages come after those of the large table, so the file cannot simply be cut.
    let small = log.create("small", TableKind::OrderedSet, CopyMode::Disc);
    for key in 0..10 {
        log.put(small, &key.to_string(), &"y".repeat(100_000));
    }
    closed_after(&log, dir.path());
    log.schema(SchemaChange::DropTable(table_name("large")));
    closed_after(&log, dir.path());
    let bytes = || dir.path().join("tables.redb").metadata().unwrap().len();
    assert!(bytes() > 40 << 20, "{}", bytes());
    assert_eq!(table(&on_disk(dir.path()), small).len(), 10);
    assert!(bytes() < 10 << 20, "{}", bytes());
}

fn closed_after(log: &Log, dir: &Path) {
    let store = on_disk(dir);
    log.feed(&store);
    store.close().unwrap();
}
