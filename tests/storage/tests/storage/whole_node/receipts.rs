//! What a node receives from a peer, cut off at each operation of its disk: the state of the whole store, in place
//! or during a join, and copies of single tables.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::{CopyMode, NodeName, SchemaChange, TableId};
use tabularaft_store::os::files::OsFiles;
use tabularaft_store::{Batch, DataDir, Effect, Identity, Position, Store, StoreOptions, TableBuilder, View};

use super::content::{Content, TableContent};
use super::cut::CutDisk;
use super::flips::{copy, scratch};
use super::run::{BOOT, Run, ids, keys, put, tables};

const TERM: u64 = 3;
/// After everything that the receiving nodes have in their logs.
const FIRST: u64 = 1_000;
/// Small, so that a table comes in several.
const CHUNK_BYTES: usize = 600;
const JOINED_AS: u64 = 9;

/// A peer that is ahead, with the same tables and other records.
fn peer() -> Arc<Store> {
    let store = Store::open(StoreOptions::new("peer@there".parse().unwrap())).unwrap();
    let created = tables().into_iter().map(|def| vec![Effect::Schema(def.into())]);
    let replicated = ids().into_iter().filter(|(_, local)| !local);
    let written = replicated.flat_map(|(id, _)| {
        keys().into_iter().zip(1..).map(move |(key, version)| {
            vec![put(id, &key, &format!("the peer's value of {key}"), id.0 * 100 + version)]
        })
    });
    for (effects, index) in created.chain(written).zip(FIRST..) {
        apply(&store, Position::new(TERM, index), effects);
    }
    store
}

fn apply(store: &Store, position: Position, effects: Vec<Effect>) {
    let payload = Batch { term: position.term, decided: Vec::new(), effects, based_on: None }.encode(true);
    let mut writer = store.writer();
    writer.apply(position, &payload).unwrap();
    writer.publish();
}

/// A node with records of its own in all tables, some of them in its checkpoint.
fn behind(dir: &Path) -> Content {
    let run = Run::begin(dir, Arc::new(OsFiles)).unwrap();
    for def in tables() {
        run.write(vec![Effect::Schema(def.into())]).unwrap();
    }
    for (version, key) in (1..).zip(keys().iter().step_by(5)) {
        for (id, local) in ids() {
            match local {
                true => run.write_local(id, key, "a local value").unwrap(),
                false => run.write(vec![put(id, key, "an old value", version)]).unwrap(),
            }
        }
        if version == 6 {
            run.checkpoint_and_purge().unwrap();
        }
    }
    let content = run.content().unwrap();
    run.end().unwrap();
    content
}

/// What the node has once it has received the peer's state: its local tables are still its own.
fn received(old: &Content, peer: &View) -> Vec<TableContent> {
    let local = ids().into_iter().filter(|(_, local)| *local).map(|(id, _)| id);
    let local: Vec<TableId> = local.collect();
    let from_peer = TableContent::all(peer, &keys()).unwrap();
    let own = |id| old.tables.iter().find(|table| table.id() == id).cloned().unwrap();
    from_peer
        .into_iter()
        .map(|table| if local.contains(&table.id()) { own(table.id()) } else { table })
        .collect()
}

fn fill(builder: &mut TableBuilder, source: &View) -> Result<(), String> {
    let table = source.table(builder.table()).unwrap();
    loop {
        let cursor = builder.progress().cursor.clone();
        let chunk = table.chunk_after(cursor.as_deref(), CHUNK_BYTES).map_err(|error| error.to_string())?;
        if builder.push(&chunk.bytes).map_err(|error| error.to_string())?.complete {
            return Ok(());
        }
    }
}

/// Replaces the node's state by the peer's; the log then begins there.
fn receive(run: &Run, source: &View) -> Result<(), String> {
    let said = |error: tabularaft_store::StoreError| error.to_string();
    let mut staging = run.store.begin_install(&source.snapshot_meta()).map_err(said)?;
    for held in staging.tables() {
        let mut builder = staging.builder(held.id).map_err(said)?;
        fill(&mut builder, source)?;
        let digest = source.table(held.id).unwrap().digest().map_err(said)?;
        staging.add(builder.finish(digest).map_err(said)?).map_err(said)?;
    }
    run.store.install(staging).map_err(said)?;
    run.purge(source.applied().unwrap())
}

/// The node has one of two states, complete, and can be written to.
fn has_either(run: &Run, old: &Content, new: &[TableContent], peer: &View, at: u64) -> bool {
    let content = run.content().unwrap();
    let is_new = content.applied == peer.applied_index();
    let expected = if is_new { new } else { &old.tables };
    assert!(is_new || content.applied == old.applied, "cut {at}: applied up to {}", content.applied);
    assert!(
        content.tables == expected,
        "cut {at}: neither what was there nor what was received (new: {is_new})"
    );
    let (table, _) = ids()[0];
    run.write(vec![put(table, "afterwards", "a value", 100_000)]).unwrap();
    is_new
}

#[test]
fn the_receipt_of_a_snapshot_that_is_cut_off_leaves_the_old_state_or_the_new_one() {
    let (peer, source) = (peer(), scratch());
    let old = behind(source.path());
    let view = peer.view();
    let new = received(&old, &view);
    for at in 1.. {
        let dir = scratch();
        copy(source.path(), dir.path());
        let disk = Arc::new(CutDisk::at(at));
        let run = Run::begin(dir.path(), Arc::clone(&disk) as _);
        let done = run.and_then(|run| {
            let done = receive(&run, &view);
            run.die();
            done
        });
        let run =
            Run::begin(dir.path(), Arc::new(OsFiles)).unwrap_or_else(|error| panic!("cut {at}: {error}"));
        let is_new = has_either(&run, &old, &new, &view, at);
        assert!(done.is_err() || is_new, "cut {at}: what was received is gone");
        // An interrupted attempt does not prevent the next one.
        if !is_new {
            receive(&run, &view).unwrap();
            assert!(has_either(&run, &old, &new, &view, at));
        }
        run.end().unwrap();
        if done.is_ok() && !disk.is_cut() {
            assert!(at > 50, "a receipt has many operations, not {at}");
            return;
        }
    }
}

/// Retires the data, begins a new incarnation, receives the peer's state, and discards the old data.
fn join(path: &Path, disk: Arc<CutDisk>, source: &View) -> Result<(), String> {
    let said = |error: tabularaft_store::DataDirError| error.to_string();
    let dir = DataDir::open_on(path, Arc::clone(&disk) as _).map_err(said)?;
    let retired = dir.retire("join").map_err(said)?;
    let identity = Identity::new("c", 8, "me@here".parse().unwrap(), JOINED_AS);
    identity.save(&dir).map_err(|error| error.to_string())?;
    let run = Run::begin_in(BOOT, dir, disk)?;
    let received = receive(&run, source);
    let discarded = received.and_then(|()| run.dir.discard(&retired).map_err(said));
    run.die();
    discarded
}

#[test]
fn a_join_that_is_cut_off_comes_back_as_it_was_or_is_complete() {
    let (peer, source) = (peer(), scratch());
    let old = behind(source.path());
    let view = peer.view();
    // Tables with local content are of one cluster: in the new one they are as empty as the peer's.
    let new = TableContent::all(&view, &keys()).unwrap();
    for at in 1.. {
        let dir = scratch();
        copy(source.path(), dir.path());
        let disk = Arc::new(CutDisk::at(at));
        let done = join(dir.path(), Arc::clone(&disk), &view);
        let run =
            Run::begin(dir.path(), Arc::new(OsFiles)).unwrap_or_else(|error| panic!("cut {at}: {error}"));
        let is_new = has_either(&run, &old, &new, &view, at);
        assert!(done.is_err() || is_new, "cut {at}: the join is undone");
        let node = run.content().unwrap().identity.node_id;
        assert_eq!(node == JOINED_AS, is_new, "cut {at}: the identity belongs to the data");
        assert_eq!(run.dir.pending_retirement().unwrap(), None, "cut {at}");
        run.end().unwrap();
        if done.is_ok() && !disk.is_cut() {
            assert!(at > 80, "a join has many operations, not {at}");
            return;
        }
    }
}

/// A node to which copies of two tables were added, which it waits for, and a peer that has them.
fn waiting(dir: &Path) -> (Arc<Store>, Vec<TableId>) {
    let peer = Store::open(StoreOptions::new("peer@there".parse().unwrap())).unwrap();
    let run = Run::begin(dir, Arc::new(OsFiles)).unwrap();
    let both = |effects: Vec<Effect>| {
        let index = run.log.bounds().last.map_or(0, |last| last.index + 1);
        run.write(effects.clone()).unwrap();
        apply(&peer, run.log.position_at(index).unwrap(), effects);
    };
    let me = || "me@here".parse::<NodeName>().unwrap();
    let replicated = || tables().into_iter().filter(|def| !def.options.local_content);
    let of_each_mode = [CopyMode::Disc, CopyMode::DiscOnly].map(|mode| {
        let def = replicated().find(|def| def.copy == mode);
        def.unwrap()
    });
    let copies: Vec<TableId> = (1..).map(TableId).take(of_each_mode.len()).collect();
    for def in of_each_mode.clone() {
        both(vec![Effect::Schema(def.clone().into())]);
        both(vec![Effect::Schema(SchemaChange::DeleteCopy { table: def.name, node: me() })]);
    }
    for (key, version) in keys().into_iter().zip(1..) {
        both(copies.iter().map(|id| put(*id, &key, &format!("value of {key}"), version)).collect());
    }
    for (def, mode) in of_each_mode.into_iter().zip([CopyMode::Disc, CopyMode::DiscOnly]) {
        both(vec![Effect::Schema(SchemaChange::SetCopy { table: def.name, node: me(), mode })]);
    }
    run.checkpoint_and_purge().unwrap();
    run.end().unwrap();
    (peer, copies)
}

/// Copies a table, if it is still waited for, and writes a checkpoint of it.
fn copy_table(run: &Run, id: TableId, source: &View) -> Result<(), String> {
    let said = |error: tabularaft_store::StoreError| error.to_string();
    if !run.store.view().table(id).unwrap().is_loading() {
        return Ok(());
    }
    let held = run.store.view().table(id).cloned().unwrap();
    let mut builder = run.store.table_builder(id, held.def().clone(), held.mode());
    fill(&mut builder, source)?;
    let loaded = builder.finish(source.table(id).unwrap().digest().unwrap()).map_err(said)?;
    let mut writer = run.store.writer();
    writer.install_table(loaded, source.applied_index()).map_err(said)?;
    writer.publish();
    drop(writer);
    run.checkpoint_and_purge()
}

#[test]
fn the_receipt_of_a_table_that_is_cut_off_leaves_it_waiting_or_whole() {
    let source = scratch();
    let (peer, copies) = waiting(source.path());
    let view = peer.view();
    for at in 1.. {
        let dir = scratch();
        copy(source.path(), dir.path());
        let disk = Arc::new(CutDisk::at(at));
        let mut done = Vec::new();
        if let Ok(run) = Run::begin(dir.path(), Arc::clone(&disk) as _) {
            let all = copies.iter().try_for_each(|id| {
                copy_table(&run, *id, &view)?;
                done.push(*id);
                Ok::<(), String>(())
            });
            drop(all);
            run.die();
        }
        let run =
            Run::begin(dir.path(), Arc::new(OsFiles)).unwrap_or_else(|error| panic!("cut {at}: {error}"));
        for id in &copies {
            let is_loading = run.store.view().table(*id).unwrap().is_loading();
            assert!(
                !is_loading || !done.contains(id),
                "cut {at}: {id:?} was received and is waited for again"
            );
            copy_table(&run, *id, &view).unwrap();
            let digest = run.store.view().table(*id).unwrap().digest().unwrap();
            assert_eq!(digest, view.table(*id).unwrap().digest().unwrap(), "cut {at}: {id:?}");
        }
        run.end().unwrap();
        if done.len() == copies.len() && !disk.is_cut() {
            assert!(at > 50, "two copies have many operations, not {at}");
            return;
        }
    }
}

#[test]
fn every_kind_of_table_is_received() {
    let (peer, dir) = (peer(), scratch());
    behind(dir.path());
    let run = Run::begin(dir.path(), Arc::new(OsFiles)).unwrap();
    receive(&run, &peer.view()).unwrap();
    for (id, _) in ids().into_iter().filter(|(_, local)| !local) {
        let view = run.store.view();
        let row = view.table(id).unwrap().get(keys()[3].as_bytes()).unwrap().unwrap();
        assert_eq!(Bytes::copy_from_slice(row.value()), format!("the peer's value of {}", keys()[3]));
    }
    run.end().unwrap();
}
