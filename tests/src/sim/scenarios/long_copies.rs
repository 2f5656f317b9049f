//! Copies that take longer than the log is kept, and copies that do not fit.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use serde::{Deserialize, Serialize};
use tabularaft::internal::simulation;
use tabularaft::internal::wire::{AdminRequest, LayoutRequest, TableChange};
use tabularaft::schema::TableOption;
use tabularaft::{CopyMode, NodeConfig, NodeName, Record, TableName};
use tokio::task::JoinHandle;

use super::basics::{fast, form_with};
use super::dropped_calls::{in_time, node};
use super::last_copies::status;
use crate::sim::marks;
use crate::sim::network::Host;
use crate::sim::pace::Pace;
use crate::sim::world::World;
use crate::tables::DiscOnlyWord;

/// The table has 4 MB, so its copy takes ten seconds. The writer writes half as fast.
pub(super) const RECORDS: u64 = 400;
const WORD_BYTES: usize = 10_000;
pub(super) const SLOW: Pace = Pace { bytes_per_ms: 400, delay_ms: 1 };
const WRITE_PAUSE: Duration = Duration::from_millis(50);

pub(super) fn table() -> TableName {
    DiscOnlyWord::TABLE.parse().unwrap()
}

pub(super) fn name(host: Host) -> NodeName {
    format!("n{}@localhost", host + 1).parse().unwrap()
}

fn word(number: u64) -> DiscOnlyWord {
    DiscOnlyWord::new(number * 7 % RECORDS, format!("{number:0>WORD_BYTES$}"))
}

pub(super) fn counted(mark: &str) -> u64 {
    marks::counted().get(mark).copied().unwrap_or(0)
}

/// Voters with the full table, and one more machine. No node keeps any log for followers.
pub(super) fn cluster(voters: usize) -> World {
    let config = NodeConfig { checkpoint_bytes: 256 * 1024, log_keep_bytes: 0, ..fast() };
    let mut world = form_with(1, voters, voters + 1, config);
    in_time(&mut world, 0, |node| async move {
        node.create_table::<DiscOnlyWord>().await.unwrap();
        node.table::<DiscOnlyWord>().unwrap().insert_many((0..RECORDS).map(word)).await.unwrap();
    });
    world
}

/// One voter, and a learner on machine 1 without the table.
pub(super) fn cluster_with_learner() -> World {
    let mut world = cluster(1);
    simulation::shrink_load_buffers();
    world.learners.insert(1);
    world.start(1, Some(0));
    assert!(world.wait(20_000, |world| world.nodes().count() == 2));
    in_time(&mut world, 0, |node| async move { node.delete_copy(&table(), &name(1)).await }).unwrap();
    world
}

/// Overwrites the records in turn on machine 0, until it is stopped.
pub(super) struct Writer {
    is_stopped: Arc<AtomicBool>,
    task: JoinHandle<()>,
}

impl Writer {
    pub(super) fn start(world: &mut World) -> Self {
        let is_stopped = Arc::new(AtomicBool::new(false));
        let stop = Arc::clone(&is_stopped);
        let task = world.machine(0).spawn(|node| async move {
            let words = node.table::<DiscOnlyWord>().unwrap();
            for number in (RECORDS..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                words.insert(&word(number)).await.unwrap();
                tokio::time::sleep(WRITE_PAUSE).await;
            }
        });
        Self { is_stopped, task: task.unwrap() }
    }

    pub(super) fn stop(self, world: &mut World) {
        self.is_stopped.store(true, Ordering::Relaxed);
        assert!(world.wait(10_000, |_| self.task.is_finished()));
        self.task.now_or_never().unwrap().unwrap();
    }
}

fn last_index(world: &World, host: Host) -> u64 {
    node(world, host).unwrap().standing().unwrap().last
}

#[track_caller]
fn await_purge(world: &mut World, host: Host, index: u64) {
    let is_purged = world.wait(30_000, |world| node(world, host).unwrap().purged() >= Some(index));
    assert!(is_purged, "machine {host} keeps its log from before {index}");
}

/// Machine 3 begins to join three voters over slow links. It names a follower, so it copies from that follower.
pub(super) fn begin_slow_join() -> (World, Writer) {
    let mut world = cluster(3);
    for voter in 0..3 {
        world.network.wires().paces.set(voter, 3, Some(SLOW));
    }
    let writer = Writer::start(&mut world);
    let follower = (world.leader().unwrap() + 1) % 3;
    world.learners.insert(3);
    world.start(3, Some(follower));
    (world, writer)
}

#[test]
fn a_table_is_copied_once_under_writes_that_overflow_the_buffer_and_the_log_is_released() {
    for mode in [CopyMode::DiscOnly, CopyMode::Ram] {
        let mut world = cluster_with_learner();
        world.network.wires().paces.set(0, 1, Some(SLOW));
        let writer = Writer::start(&mut world);
        let copies_before = counted("table copied");

        // It ends by comparing the digests of both copies.
        in_time(&mut world, 0, move |node| async move { node.copy_table(&table(), &name(1), mode).await })
            .unwrap();
        assert_eq!(counted("table copied"), copies_before + 1, "{mode}");

        let copied_at = last_index(&world, 1);
        await_purge(&mut world, 1, copied_at);
        writer.stop(&mut world);
    }
}

#[test]
fn a_joiner_that_copies_from_a_follower_under_writes_gets_the_log_from_the_leader() {
    let (mut world, writer) = begin_slow_join();
    let joined = world.wait(60_000, |world| world.nodes().count() == 4);
    assert!(joined, "{:?}", world.machines()[3].start_error());
    assert_eq!(counted("snapshot taken on"), 0, "the joiner has copied the tables twice");

    let joined_at = last_index(&world, 0);
    for voter in 0..3 {
        await_purge(&mut world, voter, joined_at);
    }
    writer.stop(&mut world);
}

#[test]
fn the_log_that_is_kept_for_a_joiner_is_released_when_the_joiner_dies() {
    let (mut world, writer) = begin_slow_join();
    let leader = world.leader().unwrap();
    world.wait(2_000, |_| false);
    let after_admission = last_index(&world, leader);
    world.wait(4_000, |_| false);
    assert!(world.machines()[3].is_starting());
    assert!(node(&world, leader).unwrap().purged() < Some(after_admission));

    // Without writes the log cannot outgrow its bound, which would release it too.
    writer.stop(&mut world);
    world.machine(3).kill();
    await_purge(&mut world, leader, after_admission);
}

#[test]
fn a_copy_that_does_not_fit_is_refused_and_changes_nothing() {
    let mut world = cluster_with_learner();
    let copy = |world: &mut World, mode| {
        in_time(world, 0, move |node| async move { node.copy_table(&table(), &name(1), mode).await })
    };
    let is_held =
        |world: &World| node(world, 1).unwrap().table::<DiscOnlyWord>().is_ok_and(|t| t.count().is_ok());

    world.machine(1).disk.leave_free(Some(3_000_000));
    let refusal = copy(&mut world, CopyMode::DiscOnly).unwrap_err().to_string();
    assert!(refusal.contains("does not fit on n2@localhost") && refusal.contains("about 7 MB"), "{refusal}");
    world.wait(1_000, |_| false);
    assert!(!is_held(&world));
    assert_eq!(node(&world, 1).unwrap().standing().unwrap().failure, None);

    copy(&mut world, CopyMode::Ram).unwrap();
    world.machine(1).disk.leave_free(Some(3_000_000));
    let on_all =
        in_time(&mut world, 0, |node| async move { node.set_copy_mode(&table(), CopyMode::Disc).await });
    assert!(on_all.unwrap_err().to_string().contains("does not fit on n2@localhost"));

    world.machine(1).disk.leave_free(None);
    copy(&mut world, CopyMode::DiscOnly).unwrap();
    assert!(is_held(&world));
}

#[test]
fn a_node_waits_for_room_before_it_loads_a_table_by_itself() {
    let mut world = cluster(1);
    world.learners.insert(1);
    world.hold_only.insert(1, Default::default());
    world.start(1, Some(0));
    assert!(world.wait(20_000, |world| world.nodes().count() == 2));

    // The new list gives the learner the table, and no command checks that.
    world.machine(1).kill();
    world.hold_only.remove(&1);
    world.machine(1).disk.leave_free(Some(2_000_000));
    world.start(1, None);
    let is_told = (0..30).any(|_| {
        world.wait(500, |_| false);
        status(&mut world, 0).warnings.iter().any(|warning| warning.contains("does not fit on n2@localhost"))
    });
    assert!(is_told, "{:?}", status(&mut world, 0).warnings);

    world.machine(1).disk.leave_free(None);
    let count = |world: &World| node(world, 1)?.table::<DiscOnlyWord>().ok()?.count().ok();
    assert!(world.wait(10_000, |world| count(world) == Some(RECORDS)));
}

#[test]
fn a_join_whose_tables_do_not_fit_is_refused_before_any_table_is_copied() {
    let mut world = cluster(1);
    world.start(1, None);
    assert!(world.wait(5_000, |world| world.nodes().count() == 2));
    let peer = world.machines()[0].address.to_string();
    world.machine(1).disk.leave_free(Some(4_000_000));
    let copies_before = counted("table copied");

    let refusal =
        in_time(&mut world, 1, |node| async move { node.join(&peer).await }).unwrap_err().to_string();
    assert!(refusal.contains("table disc_only_word needs about 5 MB"), "{refusal}");
    assert_eq!(counted("table copied"), copies_before);
}

#[derive(Record, Serialize, Deserialize)]
#[record(table = "indexed_size", kind = "set", copy = "ram")]
struct IndexedSize {
    #[key]
    id: u64,
    #[index]
    size: u64,
}

/// The records need about 0.7 MB, and their stored index 1 MB more. A small copy may take an eighth of the free space.
#[test]
fn a_change_of_the_mode_counts_the_indexes_that_the_same_change_stores() {
    let mut world = form_with(1, 1, 1, fast());
    in_time(&mut world, 0, |node| async move {
        node.create_table::<IndexedSize>().await.unwrap();
        let records = (0..20_000).map(|id| IndexedSize { id, size: id });
        node.table::<IndexedSize>().unwrap().insert_many(records).await.unwrap();
    });
    let check = |world: &mut World, options| {
        world.machine(0).disk.leave_free(Some(8_000_000));
        in_time(world, 0, move |node| async move {
            let change = TableChange::Set { options, copy: Some(CopyMode::DiscOnly) };
            let request = LayoutRequest::Check(IndexedSize::TABLE.parse().unwrap(), change);
            node.administer(&AdminRequest::Layouts(request)).await.map(drop)
        })
    };

    check(&mut world, Vec::new()).unwrap();
    let refusal = check(&mut world, vec![TableOption::StoredIndexes(true)]).unwrap_err().to_string();
    assert!(refusal.contains("does not fit on n1@localhost"), "{refusal}");
}
