//! The database file as a whole: it is never replaced by mistake, and it gives space back.

use std::path::Path;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{Store, StoreOptions};

use crate::harness::{Log, on_disk, options, table};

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

fn closed_after(log: &Log, dir: &Path) {
    let store = on_disk(dir);
    log.feed(&store);
    store.close().unwrap();
}
