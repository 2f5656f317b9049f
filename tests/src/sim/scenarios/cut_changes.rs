//! Changes of the number of voters during which the joining or leaving node is killed: the others never lose their
//! majority.

use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::Node;
use tabularaft::internal::simulation::{self, Mutation};

use super::basics::form_of;
use crate::sim::network::Host;
use crate::sim::world::World;
use crate::tables::DiscWord;

/// The founder of the cluster.
const FOUNDER: Host = 0;
/// How long a cluster with a majority may take to accept a write.
const WRITING_MS: u64 = 10_000;
/// How long it may take until every pending change is completed or undone.
const SETTLING_MS: u64 = 30_000;

fn formed(seed: u64, nodes: usize, machines: usize) -> World {
    let mut world = form_of(seed, nodes, machines);
    let created = world.machine(FOUNDER).spawn(|node| async move { node.create_table::<DiscWord>().await });
    let created = created.unwrap();
    assert!(world.wait(5_000, |_| created.is_finished()));
    created.now_or_never().unwrap().unwrap().unwrap();
    world
}

fn node(world: &World, host: Host) -> Option<&Node> {
    world.machines()[host].node()
}

/// Whether a node accepts a write within `within_ms`.
fn writes(world: &mut World, host: Host, within_ms: u64) -> bool {
    let deadline = world.now_ms() + within_ms;
    while world.now_ms() < deadline {
        let write = world.machine(host).spawn(|node| async move {
            let words = node.table::<DiscWord>().ok()?.with_timeout(Duration::from_millis(2_000));
            words.insert(&DiscWord::new("any", 1)).await.ok()
        });
        let Some(write) = write else { return false };
        if world.wait(3_000, |_| write.is_finished()) && matches!(write.now_or_never(), Some(Ok(Some(_)))) {
            return true;
        }
    }
    false
}

/// The id of the member on this machine, as the founder knows it.
fn member(world: &World, host: Host) -> Option<u64> {
    let view = node(world, FOUNDER)?.store_view()?;
    view.system().member_named(&world.machines()[host].name).map(|(id, _)| id)
}

fn votes(world: &World, host: Host) -> bool {
    let id = member(world, host);
    id.is_some_and(|id| node(world, FOUNDER).is_some_and(|node| node.voters().contains(&id)))
}

/// Whether the founder sees `nodes` nodes in the Raft group, and as many voters as there should be.
fn is_settled(world: &World, nodes: usize) -> bool {
    let voters = if nodes < 3 { nodes } else { nodes - (nodes + 1) % 2 };
    node(world, FOUNDER).is_some_and(|node| {
        (node.members().len(), node.raft_group().len(), node.voters().len()) == (nodes, nodes, voters)
    })
}

/// Starts the machine's process, again and again until its node runs.
fn run(world: &mut World, host: Host) -> Result<(), String> {
    for _ in 0..10 {
        if world.machine(host).has_process() {
            world.machine(host).kill();
        }
        world.start(host, (host != FOUNDER).then_some(FOUNDER));
        let is_decided = |world: &World| {
            let machine = &world.machines()[host];
            machine.node().is_some() || machine.start_error().is_some()
        };
        if !world.wait(SETTLING_MS, is_decided) {
            return Err("the process neither starts nor fails".to_owned());
        }
        if node(world, host).is_some() {
            return Ok(());
        }
    }
    Err(format!("it does not start: {:?}", world.machines()[host].start_error()))
}

/// A node joins `nodes` others and is killed `killed_after_ms` after its start. Returns whether it had a vote by
/// then.
fn join_cut(nodes: usize, killed_after_ms: u64, bug: Option<Mutation>) -> Result<bool, String> {
    let mut world = formed(killed_after_ms, nodes, nodes + 1);
    if let Some(bug) = bug {
        simulation::mutate(bug);
    }
    let joiner = nodes;
    world.start(joiner, Some(FOUNDER));
    world.wait(killed_after_ms, |_| false);
    world.machine(joiner).kill();
    let voted = votes(&world, joiner);
    // Of two voters both are needed; of more, one may be down.
    if (nodes > 1 || !voted) && !writes(&mut world, FOUNDER, WRITING_MS) {
        return Err("no write without the joiner".to_owned());
    }
    run(&mut world, joiner)?;
    if !writes(&mut world, FOUNDER, WRITING_MS) {
        return Err("no write with the joiner".to_owned());
    }
    if !world.wait(SETTLING_MS, |world| is_settled(world, nodes + 1)) {
        let founder = node(&world, FOUNDER);
        let (voters, group) = (founder.map(Node::voters), founder.map(Node::raft_group));
        return Err(format!("not settled: voters {voters:?}, group {group:?}"));
    }
    if !writes(&mut world, joiner, WRITING_MS) {
        return Err("no write through the joiner".to_owned());
    }
    Ok(voted)
}

/// As [`join_cut`], which must not fail.
fn joins(nodes: usize, killed_after_ms: u64) -> bool {
    join_cut(nodes, killed_after_ms, None)
        .unwrap_or_else(|why| panic!("{nodes} nodes and a joiner, killed after {killed_after_ms} ms: {why}"))
}

/// One of `nodes` nodes leaves and is killed `killed_after_ms` after the request. Returns whether it is still a
/// member.
fn leave_cut(nodes: usize, killed_after_ms: u64) -> bool {
    let mut world = formed(killed_after_ms, nodes, nodes);
    assert!(world.wait(SETTLING_MS, |world| is_settled(world, nodes)));
    let leaver = nodes - 1;
    drop(world.machine(leaver).spawn(|node| async move { node.leave().await }));
    world.wait(killed_after_ms, |_| false);
    world.machine(leaver).kill();
    let context = format!("one of {nodes} nodes leaves, killed after {killed_after_ms} ms");
    if nodes > 2 {
        assert!(writes(&mut world, FOUNDER, WRITING_MS), "no write without it; {context}");
    }
    world.start(leaver, None);
    assert!(writes(&mut world, FOUNDER, WRITING_MS), "no write with it; {context}");
    let is_done = |world: &World| {
        let left = member(world, leaver).is_none();
        is_settled(world, if left { nodes - 1 } else { nodes })
    };
    assert!(world.wait(SETTLING_MS, is_done), "{context}: {:?}", node(&world, FOUNDER).map(Node::voters));
    member(&world, leaver).is_some()
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_joiner_that_is_killed_at_any_moment_leaves_one_node_writing_or_continues_when_it_starts_again() {
    let voted = (0..260).step_by(4).filter(|killed_after_ms| joins(1, *killed_after_ms)).count();
    assert!(voted > 0 && voted < 60, "{voted} of 65 had a vote");
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_joiner_that_is_killed_at_any_moment_takes_no_majority_from_more_nodes() {
    for nodes in [2, 3, 4, 5] {
        for killed_after_ms in (nodes as u64..260).step_by(24) {
            joins(nodes, killed_after_ms);
        }
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_node_that_is_killed_while_it_leaves_takes_no_majority_with_it() {
    let mut stayed = 0;
    for nodes in [2, 3, 4, 6] {
        for killed_after_ms in (0..30).step_by(3) {
            stayed += usize::from(leave_cut(nodes, killed_after_ms));
        }
    }
    assert!(stayed > 0 && stayed < 40, "{stayed} of 40 were members still");
}

#[test]
fn a_founder_that_is_killed_while_the_second_node_joins_continues_with_it() {
    for killed_after_ms in (0..200).step_by(8) {
        let mut world = formed(killed_after_ms, 1, 2);
        world.start(1, Some(FOUNDER));
        world.wait(killed_after_ms, |_| false);
        world.machine(FOUNDER).kill();
        world.wait(500, |_| false);
        world.start(FOUNDER, None);
        let context = format!("killed after {killed_after_ms} ms");
        assert!(world.wait(SETTLING_MS, |world| node(world, FOUNDER).is_some()), "{context}");
        // The joiner may have given up meanwhile.
        let is_decided =
            |world: &World| node(world, 1).is_some() || world.machines()[1].start_error().is_some();
        assert!(world.wait(60_000, is_decided), "{context}");
        if node(&world, 1).is_none() {
            run(&mut world, 1).unwrap_or_else(|why| panic!("{context}: {why}"));
        }
        assert!(writes(&mut world, FOUNDER, WRITING_MS), "{context}");
        assert!(world.wait(SETTLING_MS, |world| is_settled(world, 2)), "{context}");
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_joiner_with_a_vote_that_goes_back_to_what_it_was_is_found() {
    let bug = Some(Mutation::PromotedBeforeAnnounced);
    let found = (60..260).step_by(3).any(|killed_after_ms| join_cut(1, killed_after_ms, bug).is_err());
    assert!(found, "a vote that is given too early goes unnoticed");
}
