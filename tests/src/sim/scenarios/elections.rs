//! Elections with missing links or nodes: writes soon succeed again wherever a majority can be reached.

use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::{Node, NodeConfig};

use super::basics::{form_of, form_with};
use crate::sim::network::Host;
use crate::sim::world::World;
use crate::tables::DiscWord;

/// How soon writes must succeed again while a node reaches a majority.
const RETURN_MS: u64 = 5_000;
/// Two and a half times as long as nodes wait for a leader: one that was going to step down has done so.
const CUT_MS: u64 = 2_500;

/// All machines have formed a cluster with a table, and all of them vote.
fn formed(seed: u64, nodes: usize) -> World {
    prepare(form_of(seed, nodes, nodes))
}

fn prepare(mut world: World) -> World {
    let nodes = world.machines().len();
    let created =
        world.machine(1).spawn(|node| async move { node.create_table::<DiscWord>().await }).unwrap();
    assert!(world.wait(5_000, |_| created.is_finished()));
    created.now_or_never().unwrap().unwrap().unwrap();
    let all_vote = |world: &World| {
        let voters = world.machines().iter().filter_map(|machine| machine.node());
        voters.filter(|node| node.voters().len() == nodes).count() == nodes
    };
    assert!(world.wait(10_000, all_vote));
    world
}

fn leader(world: &World) -> Option<Host> {
    let leads = |node: &Node| node.standing().filter(|standing| standing.leads);
    let leaders = world.nodes().filter_map(|(host, node)| Some((leads(node)?.term, host)));
    leaders.max().map(|(_, host)| host)
}

/// Retries a write through this machine until it succeeds. Returns how long that took.
fn written_after_ms(world: &mut World, by: Host, within_ms: u64) -> Option<u64> {
    let began_ms = world.now_ms();
    let writing = world.machine(by).spawn(move |node| async move {
        let words = node.table::<DiscWord>().unwrap().with_timeout(Duration::from_millis(300));
        while words.insert(&DiscWord::new("key", began_ms)).await.is_err() {}
    });
    let writing = writing?;
    world.wait(within_ms, |_| writing.is_finished()).then(|| world.now_ms() - began_ms)
}

#[test]
fn the_only_node_that_reaches_all_others_leads_soon_whichever_led_before() {
    for center in 0..5 {
        let mut world = formed(center as u64, 5);
        world.cut_to_star(center);
        let by = (center + 1) % 5;
        for host in [center, by] {
            let after_ms = written_after_ms(&mut world, host, RETURN_MS);
            assert!(after_ms.is_some(), "machine {center} is the center, no write through {host}");
        }
        world.wait(CUT_MS, |_| false);
        assert_eq!(leader(&world), Some(center), "and it continues to lead");
        let after_ms = written_after_ms(&mut world, by, 1_000);
        assert!(after_ms.is_some(), "machine {center} is the center, and still leads");
    }
}

#[test]
fn a_leader_that_hears_nobody_steps_down_although_all_hear_it() {
    let mut world = formed(3, 3);
    let old = leader(&world).unwrap();
    for host in (0..3).filter(|host| *host != old) {
        world.network.wires().block(host, old);
    }
    let other = (old + 1) % 3;
    let after_ms = written_after_ms(&mut world, other, RETURN_MS);
    assert!(after_ms.is_some(), "writes continue at the others");
    assert_ne!(leader(&world), Some(old));
}

/// At default settings, but with a log that keeps nothing before its checkpoint: a node that was down needs a copy
/// of the tables.
fn forgetful_log() -> NodeConfig {
    NodeConfig { checkpoint_bytes: 64 * 1024, log_keep_bytes: 0, ..NodeConfig::default() }
}

/// Writes `records` records of 1 KiB through this machine.
fn fill(world: &mut World, by: Host, records: u64) {
    let filling = world.machine(by).spawn(move |node| async move {
        node.wait_for_tables(&["disc_word"], Duration::from_secs(10)).await.unwrap();
        let words = node.table::<DiscWord>().unwrap();
        let text = "x".repeat(1024);
        for number in 0..records {
            let word = DiscWord { key: number.to_string(), word: text.clone() };
            words.insert(&word).await.unwrap();
        }
    });
    let filling = filling.unwrap();
    assert!(world.wait(120_000, |_| filling.is_finished()));
    filling.now_or_never().unwrap().unwrap();
}

/// The follower that needs a copy has the lower id, so it would be the first candidate.
#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn writes_return_soon_when_the_leader_dies_while_a_follower_is_behind() {
    let mut terms = 0;
    for killed_after_ms in (0..1_200).step_by(150) {
        let mut world = prepare(form_with(killed_after_ms, 3, 3, forgetful_log()));
        let old = leader(&world).unwrap();
        let [behind, other] = [(old + 1) % 3, (old + 2) % 3];
        world.machine(behind).kill();
        fill(&mut world, other, 400);
        world.wait(2_000, |_| false);
        let term = |world: &World, host: Host| {
            world.machines()[host].node().and_then(Node::standing).map_or(0, |standing| standing.term)
        };
        let before = term(&world, other);
        // So that the copy takes some time.
        world.network.wires().disturb(40, 0);
        world.start(behind, Some(old));
        world.wait(killed_after_ms, |_| false);
        world.machine(old).kill();
        let killed_at_ms = world.now_ms();
        for host in [other, behind] {
            let written = written_after_ms(&mut world, host, 30_000);
            let after_ms = written.map(|_| world.now_ms() - killed_at_ms);
            let now = term(&world, other);
            assert!(
                after_ms.is_some_and(|after_ms| after_ms <= 3_000),
                "killed after {killed_after_ms} ms: by {host} {after_ms:?}, term {before} -> {now}"
            );
        }
        terms += term(&world, other) - before;
    }
    assert!(terms <= 12, "{terms} terms for 8 elections");
}

#[test]
fn a_leader_that_hangs_right_after_a_transfer_is_replaced_within_one_election_timeout() {
    let mut world = formed(1, 3);
    let former = leader(&world).unwrap();
    let successor = (former + 1) % 3;
    super::dropped_calls::in_time(&mut world, successor, |node| async move {
        node.transfer_leader(Some(node.name())).await.unwrap();
    });

    world.machine(successor).stop();
    assert!(written_after_ms(&mut world, former, 1_600).is_some());
}
