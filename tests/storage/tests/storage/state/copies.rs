use std::sync::Arc;

use proptest::prelude::*;
use tabularaft_schema::{CopyMode, TableKind};
use tabularaft_store::os::faulty_disk::FaultyDisk;
use tabularaft_store::{ChunkError, Store, StoreError, StoreOptions, TableDigest};

use super::harness::*;

#[test]
fn a_copy_resumes_from_its_cursor_and_takes_no_chunk_twice() {
    for (kind, mode) in [
        (TableKind::Set, CopyMode::Ram),
        (TableKind::OrderedSet, CopyMode::Ram),
        (TableKind::Set, CopyMode::DiscOnly),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let source = on_disk(dir.path());
        let mut log = Log::new();
        let id = log.create("t", kind, mode);
        log.fill(id, 500);
        log.feed(&source);
        source.checkpoint_now(true).unwrap();
        log.put(id, "k00100", "changed after the checkpoint");
        log.delete(id, "k00200");
        log.feed(&source);
        let held = table(&source, id);
        log.put(id, "k00300", "changed after the view was taken");
        log.feed(&source);

        let receiver = diskless();
        let mut builder = receiver.table_builder(id, held.def().clone(), CopyMode::Ram);
        let first = held.chunk_after(None, 1000).unwrap();
        assert!(first.records > 1 && first.next.is_some());
        builder.push(&first.bytes).unwrap();
        let twice = builder.push(&first.bytes).unwrap_err();
        assert!(matches!(twice, StoreError::Chunk { source: ChunkError::OutOfOrder, .. }), "{twice}");
        // A broken stream: the next chunk was made but never arrived.
        let lost = held.chunk_after(first.next.as_deref(), 1000).unwrap();
        let skipped = held.chunk_after(lost.next.as_deref(), 1000).unwrap();
        assert!(builder.push(&skipped.bytes).is_err());
        copy_into(&mut builder, &held, 1000);
        let progress = builder.progress().clone();
        assert_eq!((progress.records, progress.complete), (499, true));
        assert!(builder.push(&first.bytes).is_err(), "nothing follows the last chunk");
        assert_eq!(builder.build().unwrap().digest(), held.digest().unwrap());
    }
}

#[test]
fn a_copy_that_is_not_what_the_source_holds_is_refused() {
    let source = diskless();
    let mut log = Log::new();
    let id = log.create("t", TableKind::OrderedSet, CopyMode::Ram);
    log.fill(id, 10);
    log.feed(&source);
    let held = table(&source, id);
    let builder = || source.table_builder(id, held.def().clone(), CopyMode::Ram);

    let mut whole = builder();
    copy_into(&mut whole, &held, 100);
    let error = whole.finish(TableDigest { records: 10, sum: 1 }).err().unwrap();
    assert!(matches!(error, StoreError::CopyDiffers { .. }), "{error}");
    let mut half = builder();
    half.push(&held.chunk_after(None, 100).unwrap().bytes).unwrap();
    let error = half.finish(held.digest().unwrap()).err().unwrap();
    let incomplete = ChunkError::Completeness { complete: false };
    assert!(matches!(error, StoreError::Chunk { source, .. } if source == incomplete));
    let other = source.table_builder(tabularaft_schema::TableId(9), held.def().clone(), CopyMode::Ram);
    let mut other = other;
    let error = other.push(&held.chunk_after(None, 100).unwrap().bytes).err().unwrap();
    assert!(
        matches!(error, StoreError::Chunk { source: ChunkError::OtherTable { found }, .. } if found == id)
    );
}

#[test]
fn an_unfinished_copy_leaves_nothing_on_disk() {
    let dir = tempfile::tempdir().unwrap();
    let source = diskless();
    let receiver = on_disk(dir.path());
    let mut log = Log::new();
    let id = log.create("t", TableKind::OrderedSet, CopyMode::DiscOnly);
    let values = (0..200).map(|n| log.put_effect(id, &format!("k{n:05}"), &"x".repeat(100_000)));
    let values = values.collect();
    log.append(values);
    log.feed(&source);
    let held = table(&source, id);
    let tables_on_disk = || {
        let file = dir.path().join("tables.redb");
        let copy = dir.path().join("copy.redb");
        std::fs::copy(file, &copy).unwrap();
        let database = redb::Database::open(&copy).unwrap();
        let transaction = database.begin_write().unwrap();
        let tables = transaction.list_tables().unwrap();
        tables.filter(|table| redb::TableHandle::name(table).starts_with('t')).count()
    };
    let mut builder = receiver.table_builder(id, held.def().clone(), CopyMode::DiscOnly);
    copy_into(&mut builder, &held, 1 << 20);
    assert_eq!(tables_on_disk(), 1, "the copy is written as it comes");
    drop(builder);
    wait_until("the copy is swept", || !receiver.is_sweeping());
    assert_eq!(tables_on_disk(), 0);
}

/// A store with a disc set of 5,000 pages, which a copy writes in five transactions.
fn source_of_a_large_set() -> Arc<Store> {
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::Disc);
    let puts = (0..20_000).map(|n| log.put_effect(id, &format!("k{n:05}"), &"x".repeat(950))).collect();
    log.append(puts);

    let source = diskless();
    log.feed(&source);
    source
}

fn copy_store(source: &Store, receiver: &Store) -> Result<(), StoreError> {
    let view = source.view();
    let mut staging = receiver.begin_install(&view.snapshot_meta())?;
    for held in view.tables() {
        let mut builder = staging.builder(held.id())?;
        copy_into(&mut builder, held, 1 << 20);
        staging.add(builder.finish(held.digest()?)?)?;
    }
    receiver.install(staging)
}

#[test]
fn a_copy_of_a_disc_table_takes_few_writes_and_syncs() {
    let source = source_of_a_large_set();
    let dir = tempfile::tempdir().unwrap();
    let disk = FaultyDisk::new();
    let files = Arc::new(disk.clone());
    let receiver = Store::open(StoreOptions { files, ..options().with_dir(dir.path()) }).unwrap();

    let steps_before = disk.steps();
    let syncs_before = disk.syncs();
    copy_store(&source, &receiver).unwrap();
    let steps = disk.steps() - steps_before;
    let syncs = disk.syncs() - syncs_before;
    assert!(steps < 600 && syncs < 40, "{steps} steps, of which {syncs} are syncs");

    receiver.close().unwrap();
    assert_eq!(digests(&on_disk(dir.path())), digests(&source));
}

#[test]
fn a_failed_write_in_any_transaction_fails_the_copy_of_a_disc_table() {
    let source = source_of_a_large_set();
    for write in [80, 220, 310] {
        let dir = tempfile::tempdir().unwrap();
        let disk = FaultyDisk::new();
        let files = Arc::new(disk.clone());
        let receiver = Store::open(StoreOptions { files, ..options().with_dir(dir.path()) }).unwrap();

        disk.fail_write_number(write);
        copy_store(&source, &receiver).unwrap_err();
        let _ = receiver.close();
        assert_eq!(digests(&on_disk(dir.path())), [], "write {write}");
    }
}

proptest! {
    #[test]
    fn chunks_of_any_size_carry_the_whole_table(records in 0..60usize, bytes_max in 0..3000usize) {
        let source = diskless();
        let mut log = Log::new();
        let id = log.create("t", TableKind::Set, CopyMode::Ram);
        log.fill(id, records);
        log.feed(&source);
        let held = table(&source, id);
        let mut builder = source.table_builder(id, held.def().clone(), CopyMode::Ram);
        copy_into(&mut builder, &held, bytes_max);
        prop_assert!(builder.finish(held.digest().unwrap()).is_ok());
    }
}

#[test]
fn a_set_arrives_on_disk_in_full_pages_also_if_its_sort_has_little_room() {
    let mut log = Log::new();
    let id = log.create("t", TableKind::Set, CopyMode::DiscOnly);
    let effects = (0..20_000).map(|key| log.put_effect(id, &format!("{key:05}"), &"v".repeat(900))).collect();
    log.append(effects);
    let source = diskless();
    log.feed(&source);
    let original = table(&source, id);

    for (free_bytes, pages_max) in [(u64::MAX, 5_200), (30 << 20, 10_000)] {
        let dir = tempfile::tempdir().unwrap();
        let disk = tabularaft_store::os::faulty_disk::FaultyDisk::new();
        disk.report_free_bytes(free_bytes);
        let files = std::sync::Arc::new(disk);
        let store = tabularaft_store::Store::open(tabularaft_store::StoreOptions {
            files,
            ..options().with_dir(dir.path())
        })
        .unwrap();

        let mut staging = store.begin_install(&source.view().snapshot_meta()).unwrap();
        let mut builder = staging.builder(id).unwrap();
        copy_into(&mut builder, &original, 1 << 20);
        staging.add(builder.finish(original.digest().unwrap()).unwrap()).unwrap();
        store.install(staging).unwrap();
        assert_eq!(digests(&store), digests(&source));

        store.close().unwrap();
        let file = redb::Database::open(dir.path().join("tables.redb")).unwrap();
        let pages = file.begin_write().unwrap().stats().unwrap().leaf_pages();
        assert!(pages <= pages_max, "{pages} pages with {free_bytes} free bytes");
    }
}
