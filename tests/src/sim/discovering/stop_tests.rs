//! Nodes that stop together, and members that do not return.

use serde::{Deserialize, Serialize};
use tabularaft::Record;

use super::harness::Fleet;
use crate::sim::network::Host;

fn stop_together(fleet: &mut Fleet, hosts: &[Host]) {
    let stop = |host: &Host| fleet.world.machine(*host).spawn(async |node| node.shutdown().await).unwrap();
    let stops: Vec<_> = hosts.iter().map(stop).collect();
    fleet.until("all have stopped", |_| stops.iter().all(|stop| stop.is_finished()));
    hosts.iter().for_each(|host| fleet.world.machine(*host).kill());
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn any_number_of_voters_that_give_up_their_votes_may_stop_together() {
    for (nodes, stopping) in
        [(3, &[1, 2][..]), (3, &[0, 1]), (4, &[0, 1, 2]), (5, &[1, 2, 3, 4]), (5, &[0, 2, 4])]
    {
        for is_diskless in [true, false] {
            let (mut fleet, _) = Fleet::formed_with(
                nodes,
                |config| config.membership.leave_on_shutdown = !is_diskless,
                |builder| if is_diskless { builder.without_disk() } else { builder },
            );
            stop_together(&mut fleet, stopping);
            let left = (0..nodes).find(|host| !stopping.contains(host)).unwrap();
            fleet.write(left, "after");
            assert_eq!(fleet.node(left).voters().len(), nodes - stopping.len(), "{stopping:?} of {nodes}");
        }
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn the_cluster_writes_through_joint_stops_hung_disks_failed_lookups_and_drifted_settings() {
    for seed in 0..2 {
        super::upkeep_trial::run(seed).unwrap();
    }
}

#[test]
fn a_diskless_member_that_stops_cleanly_is_removed() {
    let (mut fleet, _) = Fleet::formed_with(3, |_| {}, |builder| builder.without_disk());
    stop_together(&mut fleet, &[0]);
    fleet.pass(1_000);
    assert_eq!(fleet.node(1).members().len(), 2);
}

#[test]
fn owned_records_end_with_the_clean_stop_of_their_node() {
    #[derive(Record, Serialize, Deserialize)]
    #[record(table = "presence", copy = "ram", owned)]
    struct Presence {
        #[key]
        user: String,
    }
    let (mut fleet, _) = Fleet::formed(3, |_| {});
    fleet.run(2, async |node| {
        node.create_table::<Presence>().await.unwrap();
        node.table::<Presence>().unwrap().insert(&Presence { user: "ann".into() }).await.unwrap();
    });
    let count = |fleet: &Fleet| fleet.node(0).table::<Presence>().unwrap().count().unwrap();
    fleet.pass(3_000);
    assert_eq!(count(&fleet), 1);
    stop_together(&mut fleet, &[2]);
    assert!(fleet.until("the record is deleted", |fleet| count(fleet) == 0) < 3_000);
}
