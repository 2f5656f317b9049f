//! A copy that takes what was written meanwhile from the log, and not from the store's buffer.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::{CopyMode, FieldType, RecordShape, SchemaChange, TableId, TableKind, Value};
use tabularaft_store::{
    Batch, CatchUp, CopyState, Effect, Link, LogIndex, Position, Store, StoreError, StoreOptions,
    bag_storage_key,
};

use super::harness::*;

const T: TableId = TableId(1);

/// A store whose table is loading and whose buffer holds a few changes, and a peer that has the table.
struct Copying {
    log: Log,
    store: Arc<Store>,
    peer: Arc<Store>,
}

impl Copying {
    fn new(kind: TableKind, mode: CopyMode, dir: &Path) -> Self {
        let small = StoreOptions { load_buffer_bytes: 2_000, checkpoint_bytes: 8_000, ..options() };
        let store = Store::open(small.with_dir(dir)).unwrap();
        let peer = Store::open(StoreOptions::new(node("peer@there"))).unwrap();

        let mut log = Log::new();
        log.create("t", kind, mode);
        log.create("other", TableKind::Set, CopyMode::DiscOnly);
        log.delete_copy("t");
        log.set_copy("t", mode);
        Self { log, store, peer }
    }

    /// Unlike [`Log::feed`], it lets the stores drop entries.
    fn feed(&self) {
        for store in [&self.store, &self.peer] {
            let mut writer = store.writer();
            for (position, payload) in &self.log.entries {
                writer.apply(*position, payload).unwrap();
            }
            writer.publish();
        }
    }

    fn copy(&self) -> CatchUp {
        self.feed();
        let source = table(&self.peer, T);
        let mut builder = table_builder(&self.store, T);
        copy_into(&mut builder, &source, 500);
        let loaded = builder.finish(source.digest().unwrap()).unwrap();
        CatchUp::new(loaded, &self.peer.view().snapshot_meta()).unwrap()
    }

    /// Returns how often the copy was saved.
    fn catch_up(&self, copy: &mut CatchUp) -> Result<usize, StoreError> {
        self.feed();
        let mut saves = 0;
        for (position, payload) in &self.log.entries[copy.applied_index().0 as usize + 1..] {
            copy.apply(*position, Some(payload))?;
            if copy.should_save(&self.store) {
                copy.save(&self.store)?;
                saves += 1;
            }
        }
        Ok(saves)
    }

    #[track_caller]
    fn install_and_compare(&self, copy: CatchUp) {
        self.feed();
        let mut writer = self.store.writer();
        copy.install(&mut writer, LogIndex(0)).unwrap();
        writer.publish();
        drop(writer);

        let own = table(&self.store, T);
        let theirs = table(&self.peer, T);
        assert_eq!(own.digest().unwrap(), theirs.digest().unwrap());
        assert_eq!((own.len(), own.payload_bytes()), (theirs.len(), theirs.payload_bytes()));
    }

    /// Overwrites, deletes and adds records, and writes to the other table in between.
    fn write_much(&mut self) {
        for number in 0..300 {
            self.log.put(T, &format!("k{:05}", number * 7 % 150), &format!("written {number}"));
            self.log.delete(T, &format!("k{:05}", number * 11 % 130));
            self.log.put(TableId(2), "k00001", "of another table");
        }
    }

    fn put_in_batch(&mut self, key: &str, term: u64, based_on: Link) {
        let effects = vec![self.log.put_effect(T, key, "value")];
        let batch = Batch { term, decided: Vec::new(), effects, based_on: Some(based_on) };
        let position = Position::new(TERM, self.log.entries.len() as u64);
        self.log.entries.push((position, batch.encode(true)));
    }
}

#[test]
fn a_copy_catches_up_with_far_more_than_the_buffer_holds_and_is_whole_after_a_restart() {
    for mode in CopyMode::ALL {
        let dir = tempfile::tempdir().unwrap();
        let mut copying = Copying::new(TableKind::Set, mode, dir.path());
        copying.log.fill(T, 100);
        let mut copy = copying.copy();
        let copied_at = copy.applied_index();

        copying.write_much();
        let saves = copying.catch_up(&mut copy).unwrap();
        assert_eq!(saves > 1, mode.is_on_disk(), "{saves} saves in mode {mode}");
        let state = table(&copying.store, T).state();
        assert!(matches!(state, CopyState::Loading { floor, .. } if floor > copied_at), "{state:?}");

        // These changes are neither saved nor left to the buffer.
        copy.save(&copying.store).unwrap();
        copying.log.put(T, "k00140", "last");
        copying.log.delete(T, "k00141");
        assert_eq!(copying.catch_up(&mut copy).unwrap(), 0);
        copying.install_and_compare(copy);

        let Copying { store, peer, .. } = copying;
        store.close().unwrap();
        drop(store);
        if mode.is_on_disk() {
            assert_eq!(digests(&on_disk(dir.path())), digests(&peer), "{mode}");
        }
    }
}

#[test]
fn a_copy_that_has_caught_up_takes_the_mode_that_its_table_has_by_then() {
    for before in CopyMode::ALL {
        for after in CopyMode::ALL.into_iter().filter(|after| *after != before) {
            let dir = tempfile::tempdir().unwrap();
            let mut copying = Copying::new(TableKind::OrderedSet, before, dir.path());
            copying.log.fill(T, 100);
            let mut copy = copying.copy();

            copying.log.put(T, "k00001", "changed");
            copying.log.set_copy("t", after);
            copying.log.delete(T, "k00002");
            copying.catch_up(&mut copy).unwrap();
            copying.install_and_compare(copy);

            let Copying { store, peer, .. } = copying;
            store.close().unwrap();
            drop(store);
            if after.is_on_disk() {
                assert_eq!(digests(&on_disk(dir.path())), digests(&peer), "from {before} to {after}");
            }
        }
    }
}

#[test]
fn entries_that_the_store_drops_do_not_reach_the_copy() {
    let dir = tempfile::tempdir().unwrap();
    let mut copying = Copying::new(TableKind::Set, CopyMode::DiscOnly, dir.path());
    copying.put_in_batch("before the copy", TERM, Link { number: 1, after: 0 });
    let mut copy = copying.copy();

    copying.put_in_batch("follows", TERM, Link { number: 2, after: 1 });
    copying.put_in_batch("of another term", TERM - 1, Link { number: 1, after: 0 });
    copying.put_in_batch("after a lost batch", TERM, Link { number: 4, after: 3 });
    copying.put_in_batch("after a dropped batch", TERM, Link { number: 5, after: 4 });
    copying.put_in_batch("follows again", TERM, Link { number: 6, after: 2 });
    copying.catch_up(&mut copy).unwrap();
    copying.install_and_compare(copy);

    assert_eq!(keys(&table(&copying.store, T)), ["before the copy", "follows", "follows again"]);
}

#[test]
fn each_row_gets_the_record_version_that_the_table_had_at_its_entry() {
    let dir = tempfile::tempdir().unwrap();
    let mut copying = Copying::new(TableKind::Set, CopyMode::DiscOnly, dir.path());
    let mut copy = copying.copy();

    let note = FieldType::optional(FieldType::String);
    let shape = RecordShape::new(2, [("id", FieldType::String), ("value", FieldType::Bytes), ("note", note)]);
    let before = copying.log.put_effect(T, "a", "before");
    let after = copying.log.put_effect(T, "b", "after");
    copying.log.append(vec![
        before,
        Effect::Schema(SchemaChange::Transform { table: table_name("t"), shape }),
        after,
    ]);
    copying.catch_up(&mut copy).unwrap();
    copying.install_and_compare(copy);

    let installed = table(&copying.store, T);
    let versions: Vec<_> = installed.rows().map(|stored| stored.unwrap().record_version()).collect();
    assert_eq!(versions, [1, 2]);
}

#[test]
fn the_deletion_of_a_bag_s_key_removes_copied_and_later_records() {
    for mode in CopyMode::ALL {
        let dir = tempfile::tempdir().unwrap();
        let mut copying = Copying::new(TableKind::Bag, mode, dir.path());
        let def = def("t", TableKind::Bag, mode);
        let put = |id: &str, value: &str, version| {
            let record = def.shape.encode(&[Value::String(id.into()), Value::Bytes(value.into())]).unwrap();
            let key = bag_storage_key(&def.key_of_record(&record).unwrap(), &record);
            Effect::Put { table: T, key, value: record.into(), version, owner: None }
        };
        copying.log.append(vec![put("a", "copied", 1), put("b", "stays", 2)]);
        let mut copy = copying.copy();

        let key = Bytes::from(def.key_of_parts(&[Value::String("a".into())]).unwrap().into_bytes());
        let deletion = Effect::DeleteKey { table: T, key, version: 4 };
        copying.log.append(vec![put("a", "later", 3), deletion, put("a", "new", 5)]);
        copying.catch_up(&mut copy).unwrap();
        copying.install_and_compare(copy);

        assert_eq!(table(&copying.store, T).len(), 2, "{mode}");
    }
}

#[test]
fn a_catch_up_refuses_a_gap_in_the_log_and_ends_at_a_clearing() {
    let dir = tempfile::tempdir().unwrap();
    let mut copying = Copying::new(TableKind::Set, CopyMode::DiscOnly, dir.path());
    let mut copy = copying.copy();

    let beyond = Position::new(TERM, copy.applied_index().0 + 2);
    assert!(matches!(copy.apply(beyond, None), Err(StoreError::Gap { .. })));

    copying.log.clear(T);
    assert!(matches!(copying.catch_up(&mut copy), Err(StoreError::CopyTooOld { .. })));
}

#[test]
fn a_kill_during_a_catch_up_leaves_the_table_loading() {
    let dir = tempfile::tempdir().unwrap();
    let mut copying = Copying::new(TableKind::Set, CopyMode::DiscOnly, dir.path());
    copying.log.fill(T, 100);
    let mut copy = copying.copy();
    copying.write_much();
    assert!(copying.catch_up(&mut copy).unwrap() > 0);

    drop(copying);
    drop(copy);
    assert!(table(&on_disk(dir.path()), T).is_loading());
}
