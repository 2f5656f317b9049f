//! Changes of the members that the cluster cannot complete in time.

use futures::FutureExt as _;
use tabularaft::error::MembershipError;
use tabularaft::{JoinError, Lifecycle, MemberStatus, Node, RemoveOptions};

use super::harness::Fleet;

/// How long a caller may have to wait for its answer.
const ANSWER_MS: u64 = 90_000;

/// With `u64::MAX` the disks of the first two machines hang, so that nothing is committed.
fn set_disk_periods(fleet: &mut Fleet, period_ms: u64) {
    for host in 0..2 {
        fleet.world.machine(host).disk_period_ms = period_ms;
    }
}

fn is_exiting(node: &Node) -> bool {
    let membership = node.membership().unwrap();
    membership.get(node.name()).is_some_and(|own| own.status == MemberStatus::Exiting)
}

#[track_caller]
fn assert_unknown(error: &MembershipError) {
    let why = error.to_string();
    assert!(matches!(error, MembershipError::NotDone(_)), "{why}");
    assert!(why.contains("is unknown") && !why.contains("stays a member"), "{why}");
}

#[test]
fn a_leave_that_may_still_take_effect_says_so_and_another_leave_completes_it() {
    for nodes in [2, 3] {
        let (mut fleet, _) = Fleet::formed(nodes, |_| {});
        let leaver = nodes - 1;
        let left = fleet.world.machine(leaver).spawn(async |node| node.leave().await).unwrap();
        assert!(fleet.world.wait(ANSWER_MS, |world| world.machines()[leaver].node().is_some_and(is_exiting)));
        set_disk_periods(&mut fleet, u64::MAX);
        assert!(fleet.world.wait(ANSWER_MS, |_| left.is_finished()));
        assert_unknown(&left.now_or_never().unwrap().unwrap().unwrap_err());

        set_disk_periods(&mut fleet, 1);
        fleet.pass(10_000);
        fleet.run(leaver, async |node| node.leave().await).unwrap();
        assert_eq!(fleet.node(leaver).members(), [fleet.node(leaver).name().clone()]);
        fleet.until("the others have removed it", |fleet| fleet.node(0).members().len() == nodes - 1);
    }
}

#[test]
fn a_removal_that_may_still_take_effect_says_so() {
    let (mut fleet, _) = Fleet::formed(4, |_| {});
    let learner = fleet.world.machine(3).name.clone();
    fleet.world.machine(3).kill();
    set_disk_periods(&mut fleet, u64::MAX);
    let removed = fleet.run(2, async move |node| node.remove(&learner, RemoveOptions::default()).await);
    assert_unknown(&removed.unwrap_err());
}

#[test]
fn a_join_ends_when_its_cluster_stays_without_a_leader() {
    let (mut fleet, _) = Fleet::formed(1, |_| {});
    fleet.world.machine(1).start(u64::MAX, |builder| builder);
    fleet.run(1, async |node| node.when_up().await).unwrap();

    let peer = fleet.world.machine(0).address.to_string();
    let joiner = fleet.world.machine(1);
    let mut events = joiner.node().unwrap().lifecycle();
    let joined = joiner.spawn(async move |node| node.join(&peer).await).unwrap();
    let is_catching_up = |_: &_| {
        std::iter::from_fn(|| events.try_recv().ok()).any(|event| matches!(event, Lifecycle::CatchingUp))
    };
    assert!(fleet.world.wait(ANSWER_MS, is_catching_up));
    fleet.world.machine(0).kill();

    assert!(fleet.world.wait(ANSWER_MS, |_| joined.is_finished()), "the join still waits");
    let error = joined.now_or_never().unwrap().unwrap().unwrap_err();
    assert!(matches!(&error, JoinError::RolledBack { why, .. } if why.contains("no leader")), "{error}");
}
