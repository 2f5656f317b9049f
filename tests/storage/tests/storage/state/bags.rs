use bytes::Bytes;
use tabularaft_schema::{CopyMode, TableDef, TableId, TableKind, Value};
use tabularaft_store::{Change, Effect, Store, StoreError, bag_storage_key};

use super::harness::*;

fn record(def: &TableDef, id: &str, value: &str) -> Vec<u8> {
    def.shape.encode(&[Value::String(id.into()), Value::Bytes(value.into())]).unwrap()
}

fn put(def: &TableDef, table: TableId, id: &str, value: &str, version: u64) -> Effect {
    let record = record(def, id, value);
    let key = bag_storage_key(&def.key_of_record(&record).unwrap(), &record);
    Effect::Put { table, key, value: record.into(), version, owner: None }
}

fn delete_key(def: &TableDef, table: TableId, id: &str, version: u64) -> Effect {
    let key = Bytes::from(def.key_of_parts(&[Value::String(id.into())]).unwrap().into_bytes());
    Effect::DeleteKey { table, key, version }
}

/// Every record, sorted.
fn records(store: &Store, id: TableId) -> Vec<Vec<u8>> {
    let mut all: Vec<_> = table(store, id).rows().map(|stored| stored.unwrap().value().to_vec()).collect();
    all.sort();
    all
}

const MODES: [CopyMode; 3] = [CopyMode::Ram, CopyMode::Disc, CopyMode::DiscOnly];

#[test]
fn a_bag_keeps_every_different_record_of_a_key_once() {
    for mode in MODES {
        let dir = tempfile::tempdir().unwrap();
        let store = on_disk(dir.path());
        let mut log = Log::new();
        let id = log.create("t", TableKind::Bag, mode);
        let def = def("t", TableKind::Bag, mode);
        for (version, (key, value)) in (1..).zip([("a", "1"), ("a", "2"), ("a", "1"), ("ab", "3")]) {
            log.append(vec![put(&def, id, key, value, version)]);
        }
        log.feed(&store);
        if mode == CopyMode::DiscOnly {
            store.checkpoint_now(true).unwrap();
        }

        let table = table(&store, id);
        assert_eq!(table.len(), 3, "{mode}");
        let key = def.key_of_record(&record(&def, "a", "1")).unwrap();
        let found = table.get_all(&key).unwrap();
        assert!(found.iter().all(|record| table.record_key(record) == key.as_bytes()));
        let mut of_key: Vec<_> = found.iter().map(|stored| stored.value().to_vec()).collect();
        let lent = table.get_all_with(&key, |row| Ok::<_, StoreError>(row.value().to_vec())).unwrap();
        assert_eq!(lent, of_key, "{mode}");
        of_key.sort();
        assert_eq!(of_key, [record(&def, "a", "1"), record(&def, "a", "2")], "{mode}");
        let last = table.rows().last().unwrap().unwrap();
        assert_eq!(last.value(), record(&def, "ab", "3"), "in the order of the keys");
    }
}

/// The effect is some bytes long, however many records there are and however large.
#[test]
fn one_effect_deletes_all_records_of_a_key_and_each_is_in_the_history() {
    for mode in MODES {
        let dir = tempfile::tempdir().unwrap();
        let store = on_disk(dir.path());
        let mut log = Log::new();
        let id = log.create("t", TableKind::Bag, mode);
        let def = def("t", TableKind::Bag, mode);
        let mut effects: Vec<Effect> =
            (0..40).map(|n| put(&def, id, "a", &format!("{n} {}", "x".repeat(10_000)), n + 1)).collect();
        effects.push(put(&def, id, "ab", "1", 41));
        log.append(effects);
        log.feed(&store);
        store.checkpoint_now(true).unwrap();
        let before = store.view().applied();
        let deletion = delete_key(&def, id, "a", 42);
        assert!(deletion.bytes_max() < 50);
        log.append(vec![deletion]);
        log.feed(&store);
        assert_eq!(records(&store, id), [record(&def, "ab", "1")], "{mode}");
        let page = store.history().read(before, None, 10).unwrap();
        let deleted =
            |change: &Change| matches!(change, Change::Delete { old, .. } if old.value().len() > 10_000);
        assert_eq!(page.entries[0].changes.iter().filter(|change| deleted(change)).count(), 40, "{mode}");
    }
}

#[test]
fn a_key_that_is_deleted_while_the_table_is_copied_is_gone_after_the_copy() {
    let (source, target) = (diskless(), diskless());
    let mut log = Log::new();
    let id = log.create("t", TableKind::Bag, CopyMode::Ram);
    let def = def("t", TableKind::Bag, CopyMode::Ram);
    log.append((0..5).map(|n| put(&def, id, "a", &n.to_string(), n + 1)).collect());
    log.append(vec![put(&def, id, "b", "stays", 6)]);
    log.feed(&source);
    let view = table(&source, id);
    let at = source.view().applied_index();
    log.feed_up_to(&target, 1);
    log.delete_copy("t");
    log.set_copy("t", CopyMode::Ram);
    log.append(vec![
        put(&def, id, "a", "late", 7),
        delete_key(&def, id, "a", 8),
        put(&def, id, "a", "new", 9),
    ]);
    log.feed(&target);
    assert!(table(&target, id).is_loading());
    let mut builder = target.table_builder(id, view.def().clone(), CopyMode::Ram);
    copy_into(&mut builder, &view, 64);
    let loaded = builder.finish(view.digest().unwrap()).unwrap();
    let mut writer = target.writer();
    let floor = tabularaft_store::LogIndex(log.last().0 - 1);
    assert!(at <= floor);
    writer.install_table(loaded, floor).unwrap();
    writer.publish();
    drop(writer);
    assert_eq!(records(&target, id), [record(&def, "a", "new"), record(&def, "b", "stays")]);
}
