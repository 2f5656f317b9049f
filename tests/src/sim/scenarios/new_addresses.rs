//! Nodes that are started again at other addresses, or with wrong ones.

use futures::FutureExt as _;
use tabularaft::Node;

use super::basics::form_of;
use crate::sim::network::Host;
use crate::sim::world::World;
use crate::tables::DiscWord;

/// How long a cluster that has moved may take to accept writes.
const TOGETHER_MS: u64 = 20_000;

/// A cluster of `nodes` nodes with a table and a record.
fn formed(seed: u64, nodes: usize) -> World {
    let mut world = form_of(seed, nodes, nodes);
    let created = world.machine(1).spawn(|node| async move { node.create_table::<DiscWord>().await });
    let created = created.unwrap();
    assert!(world.wait(5_000, |_| created.is_finished()));
    created.now_or_never().unwrap().unwrap().unwrap();
    writes(&mut world, 0, "before");
    world
}

fn node(world: &World, host: Host) -> Option<&Node> {
    world.machines()[host].node()
}

/// Waits until this node accepts a write.
fn writes(world: &mut World, host: Host, key: &'static str) {
    let began_ms = world.now_ms();
    assert!(world.wait(TOGETHER_MS, |world| node(world, host).is_some()), "it starts");
    let written = world.machine(host).spawn(move |node| async move {
        loop {
            let Ok(words) = node.table::<DiscWord>() else {
                tokio::time::sleep(std::time::Duration::from_millis(10)).await;
                continue;
            };
            if words.insert(&DiscWord::new(key, "x")).await.is_ok() {
                return words.contains("before").unwrap();
            }
        }
    });
    let written = written.unwrap();
    let is_written = world.wait(TOGETHER_MS, |_| written.is_finished());
    let leaders: Vec<_> = world.nodes().map(|(_, node)| node.leader_id()).collect();
    assert!(
        is_written,
        "machine {host} takes no write, {} ms after it began: {leaders:?}",
        world.now_ms() - began_ms
    );
    assert!(written.now_or_never().unwrap().unwrap(), "the records are there");
}

/// Whether each node reaches each other at the address that the log names.
fn all_are_announced(world: &World) -> bool {
    let addresses: Vec<String> = world.machines().iter().map(|machine| machine.address.to_string()).collect();
    world.nodes().count() == addresses.len()
        && world.nodes().all(|(_, node)| {
            let Some(view) = node.store_view() else { return false };
            view.system().members.values().all(|member| addresses.contains(&member.address))
        })
}

#[test]
fn a_cluster_whose_nodes_have_all_moved_comes_together_when_each_knows_the_address_of_another() {
    for nodes in [2, 3, 5] {
        let mut world = formed(nodes as u64, nodes);
        for host in 0..nodes {
            world.machine(host).kill();
            world.machine(host).move_away();
        }
        for host in 0..nodes {
            world.start(host, Some((host + 1) % nodes));
        }
        writes(&mut world, nodes - 1, "after");
        assert!(world.wait(TOGETHER_MS, all_are_announced), "{nodes} nodes");
        assert!(world.nodes().all(|(_, node)| node.members().len() == nodes));
    }
}

#[test]
fn a_leader_that_comes_back_at_another_address_is_found_by_those_that_stayed() {
    for seed in 0..3 {
        let mut world = formed(seed, 3);
        world.machine(0).kill();
        world.machine(0).move_away();
        world.wait(3_000, |_| false);
        // It gets no address to join, and knows the addresses of the others.
        world.start(0, None);
        writes(&mut world, 0, "after");
        assert!(world.wait(TOGETHER_MS, all_are_announced));
    }
}

#[test]
fn a_majority_that_has_moved_is_found_by_the_one_that_stayed() {
    let mut world = formed(1, 3);
    for host in [0, 1] {
        world.machine(host).kill();
        world.machine(host).move_away();
    }
    for host in [0, 1] {
        world.start(host, None);
    }
    writes(&mut world, 2, "after");
    assert!(world.wait(TOGETHER_MS, all_are_announced));
}

#[test]
fn a_node_that_names_a_wrong_address_is_found_as_soon_as_it_names_the_right_one() {
    let mut world = formed(1, 3);
    world.machine(2).kill();
    world.machine(2).misadvertise();
    world.start(2, Some(0));
    world.wait(5_000, |_| false);
    writes(&mut world, 0, "meanwhile");
    world.machine(2).kill();
    world.machine(2).misadvertised = None;
    world.start(2, None);
    writes(&mut world, 2, "after");
    assert!(world.wait(TOGETHER_MS, all_are_announced));
}

#[test]
fn a_machine_that_lost_power_rejoins_from_another_address() {
    let mut world = formed(1, 3);
    world.machine(2).lose_power();
    world.machine(2).power_up();
    world.machine(2).move_away();
    world.start(2, None);
    writes(&mut world, 2, "after");
    assert!(world.wait(TOGETHER_MS, all_are_announced));
}

#[test]
fn an_advertised_name_that_does_not_resolve_is_tried_for_30_s_and_a_wrong_address_is_not() {
    // A label of 64 letters is too long for DNS, so no name server is asked.
    let unresolved = format!("{}.invalid:7100", "a".repeat(64));
    for (advertised, tried_ms) in [(unresolved, 30_000..40_000), ("127.0.0.2:1".to_owned(), 0..10_000)] {
        let mut world = form_of(0, 1, 2);
        let (peer, began_ms) = (world.machine(0).address.to_string(), world.now_ms());
        world.machine(1).start(u64::MAX, |builder| builder.advertise(&advertised).join(peer));
        assert!(world.wait(60_000, |world| world.machines()[1].start_error().is_some()));
        let (why, after_ms) = (world.machines()[1].start_error().unwrap(), world.now_ms() - began_ms);
        assert!(why.contains(&advertised) && tried_ms.contains(&after_ms), "after {after_ms} ms: {why}");
    }
}
