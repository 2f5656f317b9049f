//! Bytes of every format, read by every build. `TABULARAFT_WRITE_FIXTURES=1` writes them again, which is right only
//! before the release of the format.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use tabularaft_schema::{CopyMode, FieldType, IndexDef, IndexOn, TableDef, TableId, TableKind};
use tabularaft_store::{
    Batch, Decided, Effect, Incarnation, LabelOverride, Link, LogIndex, MemberChange, MemberStatus, OpResult,
    RequestId, Seen, feature_level,
};

use super::harness::*;

const INCARNATION: Incarnation = Incarnation { node: 2, start: 3 };

fn dir() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/store-v1")
}

fn batch() -> Batch {
    let key = Bytes::from_static(b"key");
    let request = RequestId { incarnation: INCARNATION, sequence: 5 };
    let results = vec![
        OpResult::Done,
        OpResult::Version(300),
        OpResult::Count(1),
        OpResult::Integer(-7),
        OpResult::Unsigned(7),
        OpResult::Float(0.5),
        OpResult::HadEffect(true),
    ];
    let (name, address) = (node("a@b"), "host:7100".to_owned());
    let members = [
        MemberChange::Bootstrap {
            cluster_id: 1 << 100,
            cluster_name: "cluster".into(),
            formed_at_unix_ms: 5,
        },
        MemberChange::Admit { node: 2, name, address: address.clone(), may_vote: true },
        MemberChange::Started { node: 2, start: 3, address, labels: Box::default() },
        MemberChange::MayVote { node: 2, may_vote: false },
        MemberChange::Status { of: Incarnation { node: 2, start: 3 }, status: MemberStatus::Up },
        MemberChange::Draining { of: Incarnation { node: 2, start: 3 }, draining: true },
        MemberChange::Override { node: 2, label: LabelOverride::Zone(Some("a".into())) },
        MemberChange::Remove { node: 2, reason: tabularaft_store::RemovalReason::Left },
    ];
    let mut effects = vec![
        Effect::Put {
            table: TableId(1),
            key: key.clone(),
            value: Bytes::from_static(b"value"),
            version: 300,
            owner: Some(INCARNATION),
        },
        Effect::Delete { table: TableId(1), key: key.clone(), version: 301 },
        Effect::DeleteKey { table: TableId(1), key, version: 301 },
        Effect::Clear { table: TableId(1), version: 302 },
        Effect::Schema(def("t", TableKind::Set, CopyMode::Disc).into()),
        Effect::Barrier { token: 9 },
    ];
    effects.extend(members.map(Effect::Member));
    Batch {
        term: 4,
        decided: vec![Decided { request, completed_below: 2, results }],
        effects,
        based_on: Some(Link { number: 12, after: 9 }),
    }
}

/// The log entries from which `tables.redb` is written.
fn log() -> Log {
    let mut log = Log::new();
    let disk = log.create("disc", TableKind::Set, CopyMode::Disc);
    let disc_only = log.create("disc_only", TableKind::OrderedSet, CopyMode::DiscOnly);
    log.create("ram", TableKind::Set, CopyMode::Ram);
    for id in [disk, disc_only] {
        log.fill(id, 20);
        log.delete(id, "k00007");
    }
    let owned = Effect::Put {
        table: disk,
        key: Bytes::from_static(b"owned"),
        value: Bytes::from_static(b"by a life"),
        version: 1000,
        owner: Some(INCARNATION),
    };
    let request = RequestId { incarnation: INCARNATION, sequence: 5 };
    let decided = Decided { request, completed_below: 2, results: vec![OpResult::Version(1000)] };
    log.append_decided(vec![decided], vec![owned]);
    let bootstrap =
        MemberChange::Bootstrap { cluster_id: 7, cluster_name: "cluster".into(), formed_at_unix_ms: 5 };
    let (name, address) = (node("a@b"), "host:7100".into());
    let admit = MemberChange::Admit { node: 2, name, address, may_vote: true };
    log.append(vec![Effect::Member(bootstrap), Effect::Member(admit)]);
    log
}

fn write_if_asked() {
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_none() {
        return;
    }
    let _ = std::fs::remove_dir_all(dir());
    std::fs::create_dir_all(dir()).unwrap();
    std::fs::write(dir().join("batch.bin"), batch().encode(true)).unwrap();
    let store = on_disk(&dir());
    log().feed(&store);
    std::fs::write(dir().join("snapshot_meta.bin"), store.view().snapshot_meta()).unwrap();
    let chunk = table(&store, TableId(2)).chunk_after(None, 1 << 20).unwrap();
    std::fs::write(dir().join("chunk.bin"), chunk.bytes).unwrap();
    store.close().unwrap();
}

#[test]
fn every_released_format_is_read() {
    write_if_asked();
    let read = |file: &str| std::fs::read(dir().join(file)).unwrap();

    assert_eq!(Batch::decode(&read("batch.bin").into()).unwrap(), batch());
    assert_eq!(batch().encode(true), read("batch.bin"), "the encoding has not changed either");

    let model = diskless();
    log().feed(&model);
    let copy = tempfile::tempdir().unwrap();
    std::fs::copy(dir().join("tables.redb"), copy.path().join("tables.redb")).unwrap();
    let store = on_disk(copy.path());
    assert_eq!(digests(&store), digests(&model)[..2]);
    assert_eq!(store.view().applied(), model.view().applied());
    assert_eq!(store.view().schema(), model.view().schema());
    assert_eq!(store.view().system(), model.view().system());
    assert_eq!(store.view().last_version(), 1000);
    let request = RequestId { incarnation: INCARNATION, sequence: 5 };
    let results = vec![OpResult::Version(1000)];
    assert_eq!(store.outcome(&request), Seen::Done { index: LogIndex(7), results });
    assert_eq!(table(&store, TableId(1)).get(b"owned").unwrap().unwrap().owner(), Some(INCARNATION));

    let staging = model.begin_install(&read("snapshot_meta.bin")).unwrap();
    assert_eq!(staging.applied(), model.view().applied());
    assert_eq!(staging.tables().len(), 3);
    let of_model = table(&model, TableId(2));
    let mut builder = model.table_builder(TableId(2), of_model.def().clone(), CopyMode::Ram);
    assert!(builder.push(&read("chunk.bin")).unwrap().complete);
    builder.finish(of_model.digest().unwrap()).unwrap();
}

/// A founding at level 4, a recovery, and two restores.
fn log_with_epochs() -> Log {
    let changes = [
        MemberChange::RaiseLevel { level: feature_level::EPOCHS, understood_by: Vec::new() },
        MemberChange::Bootstrap { cluster_id: 7, cluster_name: "cluster".into(), formed_at_unix_ms: 5 },
        MemberChange::Admit { node: 2, name: me(), address: "host:7100".into(), may_vote: true },
        MemberChange::Recover { node: 2, cluster_id: 9, at_unix_ms: 6 },
        MemberChange::RaiseEpoch { at_least: 3, at_unix_ms: 7 },
        MemberChange::RaiseEpoch { at_least: 300, at_unix_ms: 1_800_000_000_000 },
    ];
    let mut log = Log::new();
    for change in changes {
        log.append(vec![Effect::Member(change)]);
    }
    log
}

#[test]
fn the_epochs_of_level_4_are_read() {
    let log = log_with_epochs();
    let model = diskless();
    log.feed(&model);

    let (_, batch) = log.entries.last().unwrap();
    check_level_4("batch.bin", batch);
    check_level_4("snapshot_meta.bin", &model.view().snapshot_meta());

    let data = tempfile::tempdir().unwrap();
    let store = on_disk(data.path());
    log.feed(&store);
    store.close().unwrap();
    drop(store);
    let view = on_disk(data.path()).view();
    assert_eq!(view.system(), model.view().system());
    assert_eq!([3, 4, 5].map(|index| view.system().epoch_at(LogIndex(index))), [1, 3, 300]);
    assert_eq!(view.last_version(), (300 << 48) + 1_800_000_000_000_000);
}

#[test]
fn the_hold_only_lists_of_level_4_are_read() {
    let tables = BTreeSet::from(["item".parse().unwrap(), "route".parse().unwrap()]);
    let mut log = log_with_epochs();
    log.append(vec![Effect::Member(MemberChange::HoldOnly { node: 2, tables: Some(tables.clone()) })]);
    let model = diskless();
    log.feed(&model);

    let (_, batch) = log.entries.last().unwrap();
    check_level_4("hold_only_batch.bin", batch);
    check_level_4("hold_only_snapshot_meta.bin", &model.view().snapshot_meta());

    let data = tempfile::tempdir().unwrap();
    let store = on_disk(data.path());
    log.feed(&store);
    store.close().unwrap();
    drop(store);
    assert_eq!(on_disk(data.path()).view().system().hold_only(2), Some(&tables));
}

#[test]
fn the_former_starts_of_level_5_are_read() {
    let starts: Vec<u64> = (1..=20).map(|count| count << 32 | 7).collect();
    let mut log = log_with_epochs();
    let understood_by = vec![Incarnation { node: 2, start: 0 }];
    log.append(vec![Effect::Member(MemberChange::RaiseLevel { level: 5, understood_by })]);
    for &start in &starts {
        let started =
            MemberChange::Started { node: 2, start, address: "host:7100".into(), labels: Box::default() };
        log.append(vec![Effect::Member(started.clone()), Effect::Member(started)]);
    }

    let data = tempfile::tempdir().unwrap();
    let store = on_disk(data.path());
    log.feed(&store);
    check_level(5, "snapshot_meta.bin", &store.view().snapshot_meta());
    store.close().unwrap();
    drop(store);

    assert_eq!(on_disk(data.path()).view().system().starts_of(2), starts[3..]);
}

#[test]
fn the_disposable_members_of_level_6_are_read() {
    let mut log = log_with_epochs();
    let understood_by = vec![Incarnation { node: 2, start: 0 }];
    log.append(vec![Effect::Member(MemberChange::RaiseLevel { level: 6, understood_by })]);
    for node in [3, 4] {
        let name = format!("edge{node}@host").parse().unwrap();
        let admit = MemberChange::Admit { node, name, address: "host:7101".into(), may_vote: false };
        log.append(vec![Effect::Member(admit), Effect::Member(MemberChange::Disposable { node })]);
    }
    check_level(6, "batch.bin", &log.entries.last().unwrap().1);
    let reason = tabularaft_store::RemovalReason::Autoclean;
    log.append(vec![Effect::Member(MemberChange::Remove { node: 3, reason })]);

    let data = tempfile::tempdir().unwrap();
    let store = on_disk(data.path());
    log.feed(&store);
    check_level(6, "snapshot_meta.bin", &store.view().snapshot_meta());
    store.close().unwrap();
    drop(store);

    let view = on_disk(data.path()).view();
    let state = |node| (view.system().is_disposable(node), view.system().was_disposed_of(node));
    assert_eq!([2, 3, 4].map(state), [(false, false), (false, true), (true, false)]);
}

#[test]
fn the_option_nulls_distinct_of_level_7_is_read() {
    let mut log = log_with_epochs();
    let understood_by = vec![Incarnation { node: 2, start: 0 }];
    log.append(vec![Effect::Member(MemberChange::RaiseLevel { level: 7, understood_by })]);
    let builder = TableDef::builder("login").unwrap().field("id", FieldType::U64).key("id");
    let mut def = builder.field("realm", FieldType::optional(FieldType::U64)).build().unwrap();
    let index = IndexDef::new("pair", IndexOn::Fields(vec!["id".into(), "realm".into()]));
    def.indexes.push(IndexDef { unique: true, nulls_distinct: true, ..index });
    log.append(vec![Effect::Schema(def.clone().into())]);
    check_level(7, "batch.bin", &log.entries.last().unwrap().1);

    let data = tempfile::tempdir().unwrap();
    let store = on_disk(data.path());
    log.feed(&store);
    check_level(7, "snapshot_meta.bin", &store.view().snapshot_meta());
    store.close().unwrap();
    drop(store);

    assert_eq!(on_disk(data.path()).view().schema().table("login").unwrap().def.indexes, def.indexes);
}

pub(super) fn check_level_4(file: &str, bytes: &[u8]) {
    check_level(feature_level::EPOCHS, file, bytes);
}

fn check_level(level: u8, file: &str, bytes: &[u8]) {
    let path = dir().with_file_name(format!("store-v{level}")).join(file);
    if std::env::var_os("TABULARAFT_WRITE_FIXTURES").is_some() {
        std::fs::write(&path, bytes).unwrap();
    }
    assert_eq!(std::fs::read(path).unwrap(), bytes, "{file} has changed");
    assert_eq!(bytes[0], level);
}
