//! What is on disk at level 4, which every later build must read, and at level 3, which release 0.1.2 must read.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use redb::{ReadableDatabase as _, ReadableTable as _, TableDefinition, TableHandle as _};
use tabularaft_store::os::files::OsFiles;
use tabularaft_store::{Store, StoreOptions, feature_level};

use super::script::{Script, TABLE, is_settled, open};
use crate::state::fixtures::check_level_4;
use crate::state::harness::{diskless, options, table};
use crate::whole_node::flips::scratch;

fn write(script: &Script, dir: &Path) {
    let store = open(dir, Arc::new(OsFiles)).unwrap();
    script.play(&store).and_then(|()| store.close()).unwrap();
}

#[test]
fn the_option_of_level_4_is_read_from_the_log_and_from_a_snapshot() {
    let mut script = Script::at_level(feature_level::STORED_INDEXES);
    script.switch(true);
    let model = diskless();
    script.log.feed(&model);

    let (_, batch) = script.log.entries.last().unwrap();
    check_level_4("stored_indexes_batch.bin", batch);
    check_level_4("stored_indexes_snapshot_meta.bin", &model.view().snapshot_meta());
}

#[test]
fn the_stored_indexes_of_level_4_are_read_and_changed_without_a_build() {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/store-v4/stored_indexes.redb");
    let mut script = Script::filled();
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() {
        let dir = scratch();
        write(&script, dir.path());
        Store::open(StoreOptions { compacts: true, ..options().with_dir(dir.path()) })
            .unwrap()
            .close()
            .unwrap();
        fs::copy(dir.path().join("tables.redb"), &fixture).unwrap();
    }

    let dir = scratch();
    fs::copy(fixture, dir.path().join("tables.redb")).unwrap();
    let store = open(dir.path(), Arc::new(OsFiles)).unwrap();
    let opened = table(&store, TABLE);
    assert_eq!(store.view().applied_index(), script.log.last());
    assert!(
        is_settled(&opened) && opened.indexes().iter().all(|index| index.is_stored() && index.len() > 200)
    );
    assert!(opened.check_stored_indexes().unwrap().is_empty());
    script.check(&store).unwrap();

    script.churn(100);
    script.pause();
    script.play(&store).unwrap();
}

#[test]
fn at_level_3_the_checkpoint_of_an_indexed_table_has_only_what_the_release_knows() {
    let mut script = Script::at_level(feature_level::DECLARATIONS);
    script.churn(800);
    script.pause();
    let dir = scratch();
    write(&script, dir.path());

    let database = redb::Database::open(dir.path().join("tables.redb")).unwrap();
    let transaction = database.begin_read().unwrap();
    let trees: Vec<String> = transaction.list_tables().unwrap().map(|tree| tree.name().to_owned()).collect();
    assert!(
        matches!(trees.as_slice(), [meta, records] if meta == "meta" && records.starts_with("t1.")),
        "{trees:?}"
    );

    let meta = transaction.open_table(TableDefinition::<&str, &[u8]>::new("meta")).unwrap();
    let formats: Vec<(String, u8)> = (meta.iter().unwrap().map(Result::unwrap))
        .map(|(key, value)| (key.value().to_owned(), value.value()[0]))
        .collect();
    assert_eq!(formats, [("cluster".to_owned(), feature_level::DECLARATIONS), ("tables".to_owned(), 1)]);
}
