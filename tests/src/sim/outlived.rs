//! A node outside the quorum that keeps running while all voters lose power.

use futures::FutureExt as _;
use tabularaft::Node;
use tabularaft::simulation::{self, Mutation};

use super::network::Host;
use super::tests::form_with_learner;
use super::world::World;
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
    let told: Option<Vec<_>> = (0..4)
        .map(|host| {
            let node = world.machines()[host].node()?;
            let standing = node.standing().filter(|standing| standing.failure.is_none())?;
            node.leader()?;
            Some((standing.applied, words(node)?))
        })
        .collect();
    told.is_some_and(|told| told.windows(2).all(|two| two[0] == two[1]))
}

/// Prints the state of all nodes, to find the cause of a failure.
fn diagnose(world: &World) {
    for machine in world.machines() {
        let node = machine.node();
        let standing = node.and_then(Node::standing).map(|at| (at.node, at.term, at.applied, at.failure));
        let view = node.and_then(Node::store_view);
        let tables =
            view.map(|view| view.tables().map(|copy| (copy.state(), copy.len())).collect::<Vec<_>>());
        println!("{} {standing:?} leader {:?} {tables:?}", machine.name, node.and_then(Node::leader));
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
        super::marks::counted().get("node that had applied what the quorum forgot").copied().unwrap_or(0)
    })
}

#[test]
fn a_learner_that_outlives_all_voters_holds_what_they_hold_and_nothing_that_they_forgot() {
    let outcomes: Vec<_> = (0..6).map(|seed| outlive(seed, None)).collect();
    assert!(outcomes.iter().all(Option::is_some), "the nodes do not agree: {outcomes:?}");
    assert!(outcomes.iter().flatten().any(|found| *found > 0), "the voters forget nothing: {outcomes:?}");
}

#[test]
fn a_learner_that_proves_nothing_differs_from_the_voters() {
    let outcomes: Vec<_> = (0..6).map(|seed| outlive(seed, Some(Mutation::DivergenceUnchecked))).collect();
    assert!(outcomes.iter().any(Option::is_none), "the test finds nothing: {outcomes:?}");
}
