//! A table during whose load the process died stays on disk, until the node has heard of its newest mode.

use std::path::Path;
use std::sync::Arc;

use tabularaft_schema::{CopyMode, TableId, TableKind};
use tabularaft_store::{Store, StoreOptions};

use super::harness::{Log, digests, diskless, options, table, wait_until};

const TABLE: TableId = TableId(1);

fn open(dir: &Path) -> Arc<Store> {
    Store::open(StoreOptions { checkpoint_bytes: 1 << 20, ..options().with_dir(dir) }).unwrap()
}

#[test]
fn the_start_after_a_death_in_a_load_follows_only_the_newest_mode() {
    for is_mode_saved in [false, true] {
        for newest_mode in CopyMode::ALL {
            let dir = tempfile::tempdir().unwrap();
            let marker = dir.path().join("loading-1");
            let mut log = Log::new();
            log.create("t", TableKind::Set, CopyMode::DiscOnly);
            log.fill(TABLE, 20_000);
            let store = open(dir.path());
            log.feed(&store);
            store.checkpoint_now(true).unwrap();

            // The load cannot end while the writer is held.
            log.set_copy("t", CopyMode::Disc);
            let (position, payload) = log.entries.last().unwrap();
            let mut writer = store.writer();
            writer.apply(*position, payload).unwrap();
            wait_until("the load has its marker", || marker.try_exists().unwrap());
            drop(writer);
            if is_mode_saved {
                store.close().unwrap();
            }
            drop(store);
            assert!(!marker.try_exists().unwrap());
            std::fs::write(&marker, "").unwrap();

            let store = open(dir.path());
            log.set_copy("t", newest_mode);
            log.put(TABLE, "later", "value");
            log.feed(&store);
            assert!(
                table(&store, TABLE).is_read_from_disk() && table(&store, TABLE).refill_progress().is_none()
            );

            store.resume_loads().unwrap();
            let stays_on_disk = newest_mode == CopyMode::DiscOnly;
            wait_until("the table follows its mode", || {
                table(&store, TABLE).is_read_from_disk() == stays_on_disk && !marker.try_exists().unwrap()
            });
            let model = diskless();
            log.feed(&model);
            assert_eq!(digests(&store), digests(&model));
        }
    }
}
