//! The hooks of a node that is removed while it runs, and its way back.

use futures::FutureExt;
use tabularaft::{LocalData, Reason, RemoveOptions};

use super::harness::Fleet;

fn remove_third(fleet: &mut Fleet) {
    let name = fleet.node(2).name().clone();
    let options = RemoveOptions { live: true, force: false };
    fleet.run(0, async move |node| node.remove(&name, options).await).unwrap();
}

fn join_again(fleet: &mut Fleet) {
    let peer = fleet.world.machines()[0].address.to_string();
    fleet.run(2, async move |node| node.join_with(&peer, LocalData::Discard).await).unwrap();
    fleet.until_up(3);
}

#[test]
fn a_removed_node_stops_its_services_until_it_has_joined_again() {
    let (mut fleet, logs) = Fleet::formed(3, |_| {});
    remove_third(&mut fleet);
    fleet.run(2, async |node| node.when_removed().await).unwrap();
    assert_eq!(logs[2].take(), "prepare Leave, stop Leave");
    assert!(fleet.run(2, async |node| node.is_outside_cluster() && !node.is_ready()));

    fleet.run(2, async |node| node.drain().await).unwrap();
    fleet.run(2, async |node| node.undrain().await).unwrap();
    assert_eq!(logs[2].take(), "", "the end of a drain starts no services on the old copy");

    join_again(&mut fleet);
    assert_eq!(logs[2].take(), "prepare Join, reboot Join");
    assert!(!fleet.node(2).is_outside_cluster());
}

#[test]
fn a_hook_that_objects_to_a_removal_does_not_keep_later_hooks_from_running() {
    let (mut fleet, logs) = Fleet::formed(3, |_| {});
    let objects =
        |reason| async move { if reason == Reason::Leave { Err("no".to_owned()) } else { Ok(()) } }.boxed();
    fleet.world.machine(2).kill();
    fleet.start_with(2, |builder| logs[2].attach(builder.prepare("objects", objects)));
    fleet.until_up(3);

    remove_third(&mut fleet);
    fleet.run(2, async |node| node.when_removed().await).unwrap();
    assert_eq!(logs[2].take(), "prepare Leave, stop Leave");
}

#[test]
fn a_node_that_is_removed_while_it_is_down_learns_why_and_resumes_after_its_join() {
    let (mut fleet, logs) = Fleet::formed(3, |config| config.downing.stable_after_ms = 2_000);
    fleet.world.partition(&[2]);
    fleet.pass(8_000);
    assert_eq!(logs[2].take(), "stop Down, prepare Down");

    remove_third(&mut fleet);
    fleet.world.network.wires().heal();
    fleet.run(2, async |node| node.when_removed().await).unwrap();
    assert_eq!(logs[2].take(), "prepare Leave");

    join_again(&mut fleet);
    fleet.run(2, async |node| node.when_up().await).unwrap();
    assert_eq!(logs[2].take(), "prepare Join, reboot Down");
}
