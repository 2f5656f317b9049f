//! Tables that some members lack, or hold only in memory.

use std::collections::BTreeSet;

use tabularaft::admin::protocol::ReadMode;
use tabularaft::admin::{AdvisedAction, ClusterStatus, NextStep};
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::internal::wire::{AdminReply, AdminRequest};
use tabularaft::{
    BackupOptions, CopyMode, Node, NodeConfig, NodeName, OnExisting, Record, RemoveOptions, RestoreOptions,
    TableName,
};

use super::basics::{fast, form_with};
use super::dropped_calls::{in_time, node};
use super::rescue_advice::while_clients_stop;
use crate::sim::network::Host;
use crate::sim::pace::Pace;
use crate::sim::restores::recoveries::recover_offline;
use crate::sim::world::World;
use crate::tables::{DiscWord, RamWord};

/// The only machine that keeps the table on disk.
pub(super) const HOLDER: Host = 2;

pub(super) fn table() -> TableName {
    DiscWord::TABLE.parse().unwrap()
}

pub(super) fn name(host: Host) -> NodeName {
    format!("n{}@localhost", host + 1).parse().unwrap()
}

pub(crate) fn status(world: &mut World, host: Host) -> ClusterStatus {
    in_time(world, host, |node| async move { node.status().await }).unwrap()
}

pub(crate) async fn details_of(node: Node) -> ClusterStatus {
    let Ok(AdminReply::Status(status)) = node.administer(&AdminRequest::Status).await else {
        panic!("{} gives no status", node.name())
    };
    *status
}

/// The next step at this node, or at the node to which this node refers.
pub(crate) fn next_step(world: &mut World, host: Host) -> NextStep {
    let step = in_time(world, host, details_of).next_step.expect("there is a next step");
    let Some(referral) = step.actions.iter().find(|action| action.code == "read-status") else { return step };

    let other = (0..world.machines().len()).find(|other| name(*other) == referral.node).unwrap();
    in_time(world, other, details_of).next_step.expect("there is a next step")
}

/// Each action as its code and its node, such as `start n2`.
pub(crate) fn outline(actions: &[AdvisedAction]) -> Vec<String> {
    actions.iter().map(|action| format!("{} {}", action.code, action.node.name())).collect()
}

pub(crate) fn is_ready(world: &World, host: Host) -> bool {
    world.machines()[host].with_node(Node::is_ready) == Some(true)
}

pub(crate) fn write(world: &mut World, host: Host, key: &'static str) {
    in_time(world, host, move |node| async move {
        node.table::<DiscWord>().unwrap().insert(&DiscWord::new(key, "word")).await
    })
    .unwrap();
}

/// A cluster with one record in a disc table, and an empty ram table.
pub(crate) fn cluster(nodes: usize, config: NodeConfig) -> World {
    let mut world = form_with(1, nodes, nodes, config);
    in_time(&mut world, 0, |node| async move {
        node.create_table::<DiscWord>().await.unwrap();
        node.create_table::<RamWord>().await.unwrap();
    });
    write(&mut world, 0, "first");
    assert!(world.wait(5_000, |world| (0..nodes).all(|host| records(world, host) == Some(1))));
    world
}

/// Adds 50 kB to the log this many times.
pub(super) fn fill_log(world: &mut World, host: Host, times: usize) {
    for _ in 0..times {
        let word = RamWord::new("filler", "x".repeat(50_000));
        in_time(world, host, |node| async move { node.table::<RamWord>().unwrap().insert(&word).await })
            .unwrap();
    }
}

pub(super) fn short_log() -> NodeConfig {
    NodeConfig { checkpoint_bytes: 64 * 1024, log_keep_bytes: 64 * 1024, ..fast() }
}

pub(super) fn records(world: &World, host: Host) -> Option<u64> {
    node(world, host)?.table::<DiscWord>().ok()?.count().ok()
}

pub(super) fn copy(world: &mut World, to: Host, mode: CopyMode) {
    in_time(world, 0, move |node| async move { node.copy_table(&table(), &name(to), mode).await }).unwrap();
}

pub(super) fn stop(world: &mut World, host: Host) {
    if node(world, host).is_some() {
        in_time(world, host, |node| async move { node.shutdown().await });
    }
    world.machine(host).kill();
}

#[track_caller]
fn await_records(world: &mut World, hosts: usize, count: u64) {
    let has_them = world.wait(30_000, |world| {
        (0..hosts).all(|host| is_ready(world, host) && records(world, host) == Some(count))
    });
    assert!(has_them, "{:#?}", status(world, 0));
}

#[track_caller]
pub(super) fn assert_warns(world: &mut World, text: &str) {
    let warnings = status(world, 0).warnings;
    assert!(warnings.iter().any(|warning| warning.contains(text)), "{warnings:?}");
}

/// Only [`HOLDER`] has the table on disk. It goes away, and then the others restart.
pub(super) fn waiting_cluster(go_away: impl FnOnce(&mut World)) -> World {
    let mut world = cluster(3, short_log());
    copy(&mut world, 0, CopyMode::Ram);
    assert!(status(&mut world, 0).warnings.is_empty());
    copy(&mut world, 1, CopyMode::Ram);
    assert_warns(&mut world, "disc_word is on the disks of 1 of 3 voters");
    go_away(&mut world);
    for host in [0, 1] {
        stop(&mut world, host);
    }
    for host in [0, 1] {
        world.start(host, None);
    }
    assert!(!world.wait(6_000, |world| records(world, 0).is_some()), "the table has not waited");
    assert_warns(&mut world, "waits for its copy on the disk of n3@localhost");
    world
}

/// Purges the entries that the holder would need to catch up.
pub(super) fn outrun_holder(world: &mut World) {
    let last = node(world, 0).unwrap().standing().unwrap().last;
    fill_log(world, 0, 20);
    assert!(world.wait(5_000, |world| world.nodes().all(|(_, node)| node.purged() > Some(last))));
}

#[test]
fn a_table_waits_for_its_disk_however_much_is_logged_meanwhile() {
    for is_outrun in [false, true] {
        let mut world = waiting_cluster(|world| stop(world, HOLDER));
        if is_outrun {
            outrun_holder(&mut world);
        }
        world.start(HOLDER, None);
        await_records(&mut world, 3, 1);
    }
}

#[test]
fn a_crashed_machine_hands_its_copy_over_before_it_rejoins() {
    let mut world = waiting_cluster(|world| world.machine(HOLDER).lose_power());
    world.machine(HOLDER).power_up();
    world.start(HOLDER, None);
    await_records(&mut world, 3, 1);
}

/// [`HOLDER`] runs, but has missed a write, and cannot catch up.
fn cluster_with_outdated_holder() -> World {
    let mut world = waiting_cluster(|world| {
        stop(world, HOLDER);
        write(world, 0, "missed");
    });
    outrun_holder(&mut world);
    world.start(HOLDER, None);
    assert!(!world.wait(5_000, |world| records(world, 0).is_some()));
    world
}

pub(super) fn restore_holders_copy(world: &mut World) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("backup");
    let options = BackupOptions { tables: vec![table()], read: ReadMode::Local };
    in_time(world, HOLDER, |node| async move { node.backup(file, &options).await }).unwrap();
    let file = folder.path().join("backup");
    let options = RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() };
    in_time(world, 0, |node| async move { node.restore(file, &options).await }).unwrap();
    await_records(world, 3, 1);
}

#[test]
fn an_outdated_last_copy_is_kept_until_it_is_restored() {
    let mut world = cluster_with_outdated_holder();
    let step = next_step(&mut world, 0);
    assert_eq!(
        [outline(&step.actions), outline(while_clients_stop(&step))],
        [["back-up n3"], ["restore n3"]]
    );
    let refused = in_time(&mut world, 0, |node| async move { node.demote(&name(1)).await }).unwrap_err();
    assert!(
        refused.to_string().contains("missing: n3@localhost"),
        "the holder counts for no quorum: {refused}"
    );

    restore_holders_copy(&mut world);
    // The nodes have kept their modes.
    assert_warns(&mut world, "disc_word is on the disks of 1 of 3 voters");
}

/// The advised restore loses the write that the holder has missed, so the warning of that loss has to stay.
#[test]
fn a_copy_that_is_ordered_while_its_table_waits_counts_as_no_disk() {
    let mut world = cluster_with_outdated_holder();

    // A node refuses the order once the node has found out that the table waits, so a restarted node is asked at once.
    stop(&mut world, 0);
    world.start(0, None);
    assert!(world.wait(5_000, |world| node(world, 0).is_some()));
    let copying = |node: Node| async move { node.copy_table(&table(), &name(1), CopyMode::DiscOnly).await };
    let _unfinished = world.machine(0).spawn(copying);
    world.wait(10_000, |_| false);

    let view = node(&world, 1).unwrap().store_view().unwrap();
    assert_eq!(view.schema().table(DiscWord::TABLE).unwrap().mode_on(&name(1)), Some(CopyMode::DiscOnly));
    assert_warns(&mut world, "disc_word is on the disks of 1 of 3 voters");
}

/// The other voter and the holder elect a leader that commits nothing, so the crashed voter can get no new id.
#[test]
fn beside_an_outdated_holder_either_voter_comes_back_after_a_crash_of_its_machine() {
    for crashed in [0, 1] {
        let mut world = cluster_with_outdated_holder();
        world.machine(crashed).lose_power();
        world.machine(crashed).power_up();
        world.start(crashed, None);
        let has_quorum = world.wait(30_000, |world| {
            [0, 1].into_iter().all(|host| node(world, host).is_some_and(|node| node.leader().is_some()))
                && node(world, crashed).is_some_and(|node| node.standing().is_some())
        });
        assert!(has_quorum, "{:#?}", status(&mut world, 0));
        world.wait(3_000, |_| false);
        restore_holders_copy(&mut world);

        // The crashed voter votes again.
        stop(&mut world, 1 - crashed);
        let has_elected = world.wait(30_000, |world| world.nodes().any(|(_, node)| node.is_leader()));
        assert!(has_elected);
        write(&mut world, crashed, "later");
    }
}

/// A voter that has lost its data needs a commit to rejoin, and the holder takes no entries.
#[test]
fn beside_an_outdated_holder_the_advised_recovery_from_a_lost_voter_keeps_the_copy() {
    // Only the member through which the voter rejoins learns of the loss.
    for peer in [0, HOLDER] {
        recover_from_lost_voter_that_rejoins_through(peer);
    }
}

fn recover_from_lost_voter_that_rejoins_through(peer: Host) {
    let mut world = cluster_with_outdated_holder();
    world.machine(1).kill();
    world.machine(1).disk.wipe();
    world.start(1, Some(peer));
    world.wait(10_000, |_| false);

    let step = next_step(&mut world, 0);
    assert_eq!(step.code, "no-quorum");
    let advised = outline(while_clients_stop(&step));
    assert_eq!(advised[..6], ["back-up n1", "stop n1", "stop n3", "recover n3", "start n3", "restore n1"]);

    world.machine(1).kill();
    stop(&mut world, 0);
    stop(&mut world, HOLDER);
    recover_offline(world.machine(HOLDER)).unwrap();
    world.start(HOLDER, None);
    assert!(world.wait(30_000, |world| is_ready(world, HOLDER) && records(world, HOLDER) == Some(1)));
    write(&mut world, HOLDER, "later");
}

#[test]
fn only_a_forced_removal_gives_the_last_copy_up() {
    let mut world = waiting_cluster(|world| stop(world, HOLDER));
    world.machine(HOLDER).disk.wipe();
    world.start(HOLDER, Some(0));
    let is_refused = |world: &World| {
        world.machines()[HOLDER].start_error().is_some_and(|why| why.contains("lacks the data"))
    };
    assert!(world.wait(5_000, is_refused));
    in_time(&mut world, 0, |node| async move {
        let refused = node.copy_table(&table(), &name(HOLDER), CopyMode::Ram).await.unwrap_err();
        assert!(refused.to_string().contains("waits for"), "{refused}");
        let refused = node.remove(&name(HOLDER), RemoveOptions::default()).await.unwrap_err();
        assert!(refused.to_string().contains("last copy of table disc_word"), "{refused}");
        node.remove(&name(HOLDER), RemoveOptions { live: false, force: true }).await.unwrap();
    });
    await_records(&mut world, 2, 0);
}

#[test]
fn copies_to_different_modes_at_once_both_end() {
    let mut world = cluster(3, fast());
    let (first, second) = in_time(&mut world, 0, |node| async move {
        let copy = async |mode| node.copy_table(&table(), &name(1), mode).await;
        tokio::join!(copy(CopyMode::Ram), copy(CopyMode::DiscOnly))
    });
    assert!(first.is_ok() || second.is_ok(), "{first:?} {second:?}");
}

/// The spare fourth node gives up the table, and then a voter leaves.
fn vacate_a_vote(world: &mut World) {
    in_time(world, 0, |node| async move { node.delete_copy(&table(), &name(3)).await }).unwrap();
    in_time(world, 2, |node| async move { node.leave().await }).unwrap();
}

fn voters(world: &World) -> usize {
    node(world, 0).unwrap().voters().len()
}

#[test]
fn a_learner_gets_its_vote_only_with_every_table() {
    let mut world = cluster(4, fast());
    vacate_a_vote(&mut world);
    let refused = in_time(&mut world, 0, |node| async move { node.promote(&name(3)).await }).unwrap_err();
    assert!(refused.to_string().contains("copy-table disc_word --to n4@localhost"), "{refused}");
    assert!(!world.wait(2_000, |world| voters(world) == 3));
    copy(&mut world, 3, CopyMode::Disc);
    assert!(world.wait(5_000, |world| voters(world) == 3));
}

#[test]
fn the_next_leader_repairs_a_voter_that_lacks_a_table() {
    let mut world = cluster(4, fast());
    simulation::mutate(Mutation::VoteWithoutTables);
    vacate_a_vote(&mut world);
    assert_eq!((voters(&world), records(&world, 3)), (3, None));
    simulation::mutate(None);
    in_time(&mut world, 0, |node| async move { node.transfer_leader(Some(&name(3))).await }).unwrap();
    assert!(world.wait(5_000, |world| records(world, 3) == Some(1)));
}

#[test]
fn the_only_member_is_current_when_its_start_returns() {
    let mut world = cluster(1, fast());
    for (count, key) in (2..).zip(["killed", "without power", "stopped"]) {
        write(&mut world, 0, key);
        match key {
            "killed" => world.machine(0).kill(),
            "stopped" => stop(&mut world, 0),
            _ => world.machine(0).lose_power(),
        }
        world.machine(0).power_up();
        world.start(0, None);
        assert!(world.wait(10_000, |world| node(world, 0).is_some()));
        assert_eq!(records(&world, 0), Some(count), "{key}");
        assert_eq!(node(&world, 0).unwrap().table::<RamWord>().unwrap().count(), Ok(0), "{key}");
    }
}

#[test]
fn a_learner_never_both_loses_a_copy_and_gets_a_vote() {
    let mut outcomes = BTreeSet::new();
    for head_start_ms in (0..160).step_by(10) {
        let mut world = cluster(3, fast());
        in_time(&mut world, 0, |node| async move { node.demote(&name(2)).await }).unwrap();
        // A change of voters then takes long enough for the deletion to arrive in its middle.
        world.lag(0, 8);
        let promoted = world.machine(0).spawn(|node| async move { node.promote(&name(2)).await }).unwrap();
        world.wait(head_start_ms, |_| false);
        let deleted =
            in_time(&mut world, 2, |node| async move { node.delete_copy(&table(), &name(2)).await });
        assert!(world.wait(10_000, |_| promoted.is_finished()));
        let votes = node(&world, 0).unwrap().voters().len() == 3;
        assert_ne!(votes, deleted.is_ok(), "after {head_start_ms} ms: {deleted:?}");
        outcomes.insert(votes);
    }
    assert_eq!(outcomes.len(), 2, "each of the two requests wins at some time");
}

#[test]
fn the_holder_catches_up_from_the_log_of_a_voter_that_has_restarted_without_a_quorum() {
    let mut world = cluster(3, NodeConfig { log_keep_bytes: 0, ..fast() });
    for host in [0, 1] {
        copy(&mut world, host, CopyMode::Ram);
    }
    stop(&mut world, HOLDER);
    write(&mut world, 0, "second");
    for host in [1, 0] {
        stop(&mut world, host);
    }
    world.start(0, None);
    assert!(!world.wait(3_000, |world| is_ready(world, 0)));
    world.start(HOLDER, None);
    await_records(&mut world, 1, 2);
}

#[test]
fn of_two_simultaneous_restores_none_leaves_a_half_loaded_table() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    let mut world = cluster(3, fast());
    let saved = file.clone();
    let options = BackupOptions { tables: vec![table()], ..BackupOptions::default() };
    in_time(&mut world, 0, |node| async move { node.backup(saved, &options).await }).unwrap();
    // The first restore runs far from the leader, so that the second overtakes each of its steps in some round.
    world.network.wires().paces.set(0, 1, Some(Pace { bytes_per_ms: 1_000, delay_ms: 20 }));
    for delay_ms in (0..400).step_by(10) {
        let restores = [(1, 0), (0, delay_ms)].map(|(host, delay_ms)| {
            let file = file.clone();
            world.machine(host).spawn(|node| async move {
                tokio::time::sleep(std::time::Duration::from_millis(delay_ms)).await;
                node.restore(
                    file,
                    &RestoreOptions { on_existing: OnExisting::Replace, ..RestoreOptions::default() },
                )
                .await
            })
        });
        assert!(world.wait(10_000, |world| {
            assert_eq!(records(world, 0), Some(1), "{delay_ms} ms apart");
            restores.iter().flatten().all(|restore| restore.is_finished())
        }));
    }
}
