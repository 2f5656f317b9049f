//! A node outside the quorum that keeps running while all voters lose power.

use futures::FutureExt as _;
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::{Node, ReadError, Reason};

use super::basics::{form_of, form_with_learner};
use super::dropped_calls::{in_time, node};
use crate::sim::network::Host;
use crate::sim::world::World;
use crate::tables::RamWord;

const VOTERS: [Host; 3] = [0, 1, 2];
const LEARNER: Host = 3;

/// Writes `count` words to a ram table, which syncs nothing.
fn write(world: &mut World, by: Host, count: u64) {
    let writing = world.machine(by).spawn(move |node| async move {
        for number in 0..count {
            let words = node.table::<RamWord>().unwrap();
            words.insert(&RamWord::new(format!("word {number}"), number)).await.unwrap();
        }
    });
    let writing = writing.unwrap();
    assert!(world.wait(20_000, |_| writing.is_finished()));
    writing.now_or_never().unwrap().unwrap();
}

/// The words that a node's own copy holds; `None` while it does not serve the table.
fn words(node: &Node) -> Option<Vec<RamWord>> {
    let view = node.store_view()?;
    view.tables().all(|copy| copy.is_ready()).then_some(())?;
    node.table::<RamWord>().ok()?.iter().ok()?.collect::<Result<_, _>>().ok()
}

/// Whether all nodes serve, have applied the same index, and hold the same words.
fn agree(world: &World) -> bool {
    let reported: Option<Vec<_>> = (0..4)
        .map(|host| {
            let node = world.machines()[host].node()?;
            let standing = node.standing().filter(|standing| standing.failure.is_none())?;
            node.leader_id()?;
            Some((standing.applied, words(node)?))
        })
        .collect();
    reported.is_some_and(|reported| reported.windows(2).all(|two| two[0] == two[1]))
}

/// Prints the state of all nodes, to find the cause of a failure.
fn diagnose(world: &World) {
    for machine in world.machines() {
        let node = machine.node();
        let standing = node.and_then(Node::standing).map(|at| (at.node, at.term, at.applied, at.failure));
        let view = node.and_then(Node::store_view);
        let tables =
            view.map(|view| view.tables().map(|copy| (copy.state(), copy.len())).collect::<Vec<_>>());
        println!("{} {standing:?} leader {:?} {tables:?}", machine.name, node.and_then(Node::leader_id));
    }
}

/// How often a learner detected in this run that it had applied entries which the voters lost; `None` if the nodes
/// do not agree in the end.
fn outlive(seed: u64, bug: Option<Mutation>) -> Option<u64> {
    let mut world = form_with_learner(seed, LEARNER);
    let created = world.machine(1).spawn(|node| async move { node.create_table::<RamWord>().await }).unwrap();
    assert!(world.wait(5_000, |_| created.is_finished()));
    assert!(world.wait(5_000, agree));
    write(&mut world, 1, 10);
    let held = |world: &World| world.machines()[LEARNER].node().and_then(|node| Some(words(node)?.len()));
    assert!(world.wait(5_000, |world| held(world) == Some(10)));
    if let Some(bug) = bug {
        simulation::mutate(bug);
    }
    for host in VOTERS {
        world.machine(host).lose_power();
    }
    for host in VOTERS {
        world.machine(host).power_up();
        world.start(host, (host > 0).then_some(0));
    }
    let leads = |world: &World| world.leader().is_some();
    assert!(world.wait(30_000, leads), "seed {seed}: nobody leads");
    let deadline_ms = world.now_ms() + 20_000;
    // New entries now get the indexes of those that the voters have lost.
    while !world.wait(500, agree) {
        if world.now_ms() > deadline_ms {
            diagnose(&world);
            return None;
        }
    }
    write(&mut world, VOTERS[1], 3);
    world.wait(20_000, agree).then(|| {
        crate::sim::marks::counted().get("node that had applied what the quorum forgot").copied().unwrap_or(0)
    })
}

/// The learner's next sync fails, so the learner is outside Raft with its ram table when the voters look for a copy.
/// Returns whether all nodes serve the table empty in the end; `None` if the voters have lost no entry.
fn restarts_empty_after_a_failed_sync(seed: u64, bug: Option<Mutation>) -> Option<bool> {
    let mut world = form_with_learner(seed, LEARNER);
    in_time(&mut world, 1, |node| async move { node.create_table::<RamWord>().await }).unwrap();
    write(&mut world, 1, 10);
    assert!(world.wait(5_000, agree));
    simulation::mutate(bug);

    let applied = node(&world, LEARNER)?.standing()?.applied;
    world.machine(LEARNER).disk.fail_next_sync(true);
    for host in VOTERS {
        world.machine(host).lose_power();
        world.machine(host).power_up();
    }
    VOTERS.into_iter().for_each(|host| world.start(host, None));

    let log_ends = |world: &World| VOTERS.map(|host| Some(node(world, host)?.standing()?.last));
    assert!(world.wait(30_000, |world| log_ends(world).iter().all(Option::is_some)));
    if log_ends(&world).contains(&Some(applied)) {
        return None;
    }

    Some(world.wait(30_000, agree) && words(node(&world, 0).unwrap()).unwrap().is_empty())
}

#[test]
fn a_learner_outside_raft_gives_no_copy_with_entries_that_the_voters_have_lost() {
    let outcomes: Vec<_> = (0..6).map(|seed| restarts_empty_after_a_failed_sync(seed, None)).collect();
    assert!(outcomes.contains(&Some(true)) && !outcomes.contains(&Some(false)), "{outcomes:?}");

    // Any change of the messages changes which seeds meet the bug.
    let bug = Some(Mutation::SourceHistoryUnchecked);
    let found = (0..40).find(|seed| restarts_empty_after_a_failed_sync(*seed, bug) == Some(false));
    let seed = found.expect("the test finds the bug");
    assert_eq!(restarts_empty_after_a_failed_sync(seed, None), Some(true), "seed {seed}");
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_learner_that_outlives_all_voters_holds_what_they_hold_and_nothing_that_they_forgot() {
    let outcomes: Vec<_> = (0..6).map(|seed| outlive(seed, None)).collect();
    assert!(outcomes.iter().all(Option::is_some), "the nodes do not agree: {outcomes:?}");
    assert!(outcomes.iter().flatten().any(|found| *found > 0), "the voters forget nothing: {outcomes:?}");
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_learner_that_proves_nothing_differs_from_the_voters() {
    let outcomes: Vec<_> = (0..6).map(|seed| outlive(seed, Some(Mutation::DivergenceUnchecked))).collect();
    assert!(outcomes.iter().any(Option::is_none), "the test finds nothing: {outcomes:?}");
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn a_learner_that_is_ahead_with_lost_entries_answers_no_linearizable_read_and_confirms_no_write() {
    let mut runs_ahead = 0;
    for seed in 0..6 {
        let mut world = form_of(seed, 3, 4);
        // Its hook keeps it from rejoining.
        let objects = |reason| {
            async move { if reason == Reason::Rejoin { Err("no".to_owned()) } else { Ok(()) } }.boxed()
        };
        let peer = world.machine(0).address.to_string();
        world.machine(LEARNER).start(u64::MAX, |builder| builder.join(peer).prepare("objects", objects));
        assert!(world.wait(20_000, |world| world.nodes().count() == 4));
        let created = world.machine(1).spawn(async |node| node.create_table::<RamWord>().await).unwrap();
        assert!(world.wait(5_000, |_| created.is_finished()));
        write(&mut world, LEARNER, 30);
        VOTERS.into_iter().for_each(|host| world.machine(host).lose_power());
        for host in VOTERS {
            world.machine(host).power_up();
            world.start(host, None);
        }
        assert!(world.wait(30_000, |world| world.leader().is_some()));
        world.wait(2_000, |_| false);
        let [voter, learner] = [0, LEARNER].map(|host| world.machines()[host].node().unwrap().applied());
        if learner > voter {
            runs_ahead += 1;
            let read = async |node: Node| {
                node.table::<RamWord>()?.with_timeout(std::time::Duration::from_secs(2)).linearize().await
            };
            let read = world.machine(LEARNER).spawn(read).unwrap();
            assert!(world.wait(5_000, |_| read.is_finished()));
            assert_eq!(read.now_or_never().unwrap().unwrap(), Err(ReadError::NoLeader), "seed {seed}");
            let write =
                async |node: Node| node.table::<RamWord>().unwrap().insert(&RamWord::new("late", 1)).await;
            let write = world.machine(LEARNER).spawn(write).unwrap();
            assert!(world.wait(15_000, |_| write.is_finished()));
            assert!(
                write.now_or_never().unwrap().unwrap().is_err(),
                "seed {seed}: it cannot read that write"
            );
        }
    }
    assert!(runs_ahead > 0, "the voters have lost nothing");
}
