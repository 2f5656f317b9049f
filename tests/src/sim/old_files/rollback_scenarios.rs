//! Each proof of a rollback, in the case in which no other proof comes in time.

use tabularaft::Node;
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft_testing::sim::memory_snapshot::MemorySnapshot;

use super::rollbacks::Layout;
use super::site::{FOUNDER, Site};
use super::trial::MEETING_MS;
use crate::sim::network::Host;
use crate::sim::scenarios::last_copies::details_of;

fn saved(voters: usize, learners: usize, host: Host, bug: Option<Mutation>) -> (Site, MemorySnapshot) {
    let saved = Layout { seed: 1, voters, learners, host }.with_snapshot().unwrap();
    simulation::mutate(bug);
    saved
}

fn write_and_settle(site: &mut Site, host: Host) {
    site.pass(100);
    let key = site.write(host).unwrap();
    site.acknowledged.insert(key);
    site.pass(500);
}

fn switch_off(site: &mut Site, host: Host, ms: u64) {
    site.world.machine(host).lose_power();
    site.pass(ms);
}

/// The machine writes before it has noticed that its connections are gone.
fn return_and_write(site: &mut Site, host: Host, snapshot: MemorySnapshot) -> Option<String> {
    let stale = site.world.return_to(snapshot);
    let write = site.begin_write(host).unwrap();
    site.pass(20);
    stale.reset();

    let key = site.end_write(write);
    site.pass(MEETING_MS);
    key
}

/// Runs the story without the bug, where nothing is lost, and with the bug, where the audit must fail.
fn assert_only_the_bug_loses_a_write(story: impl Fn(Option<Mutation>) -> Site) {
    let mut site = story(None);
    site.audit().unwrap();
    assert!(site.members.clone().into_iter().all(|host| site.write(host).is_some()));
    drop(site);

    let lost = story(Some(Mutation::RollbacksUnnoticed)).audit().unwrap_err();
    assert!(lost.contains("lacks the write"), "{lost}");
}

#[test]
fn a_follower_does_not_take_the_outcome_of_a_forgotten_request_for_its_own() {
    for has_new_leader in [false, true] {
        assert_only_the_bug_loses_a_write(|bug| {
            let (mut site, snapshot) = saved(3, 0, 2, bug);
            write_and_settle(&mut site, 2);
            // A dial to a machine without power would last longer than the write may wait.
            site.world.machine(2).kill();
            if has_new_leader {
                site.transfer_leader(1);
            }

            let key = return_and_write(&mut site, 2, snapshot);
            site.acknowledged.extend(key);
            site
        });
    }
}

#[test]
fn a_leader_does_not_write_a_second_entry_at_a_position() {
    // Its followers are still in its term, have a new leader, or cannot elect a leader without it.
    for (voters, off_ms) in [(3, 0), (3, 6_000), (2, 0), (2, 6_000)] {
        assert_only_the_bug_loses_a_write(|bug| {
            let (mut site, snapshot) = saved(voters, 0, FOUNDER, bug);
            write_and_settle(&mut site, 1);
            switch_off(&mut site, FOUNDER, off_ms);

            let key = return_and_write(&mut site, FOUNDER, snapshot);
            site.acknowledged.extend(key);
            site
        });
    }
}

#[test]
fn a_former_leader_finds_its_forgotten_entries_at_peers_that_have_restarted() {
    assert_only_the_bug_loses_a_write(|bug| {
        let (mut site, snapshot) = saved(3, 0, FOUNDER, bug);
        (0..3).for_each(|_| write_and_settle(&mut site, 1));
        switch_off(&mut site, FOUNDER, 0);
        [1, 2].into_iter().for_each(|peer| site.start(peer, None).unwrap());
        site.pass(MEETING_MS);

        let key = return_and_write(&mut site, FOUNDER, snapshot);
        site.acknowledged.extend(key);
        site
    });
}

#[test]
fn an_idle_node_notices_its_forgotten_requests_under_a_new_leader() {
    let (mut site, snapshot) = saved(3, 0, 2, None);
    let before = site.world.machine(2).with_node(Node::incarnation);
    write_and_settle(&mut site, 2);
    switch_off(&mut site, 2, 0);
    site.transfer_leader(1);

    site.world.return_to(snapshot).reset();
    site.pass(MEETING_MS);

    assert_ne!(site.world.machine(2).with_node(Node::incarnation), before);
    site.audit().unwrap();
}

#[test]
fn a_sole_voter_stops_when_it_reaches_a_learner_that_knows_more() {
    // No node restarts, the learner restarts, or the sole voter has restarted after the snapshot.
    for restarted in [None, Some(1), Some(FOUNDER)] {
        let (mut site, snapshot) = saved(1, 1, FOUNDER, None);
        if restarted == Some(FOUNDER) {
            site.start(FOUNDER, None).unwrap();
        }
        (0..3).for_each(|_| write_and_settle(&mut site, FOUNDER));
        switch_off(&mut site, FOUNDER, 0);
        if restarted == Some(1) {
            site.start(1, None).unwrap();
        }

        return_and_write(&mut site, FOUNDER, snapshot).expect("a sole voter needs no peer for a write");

        let why = site.why_not_ready(FOUNDER);
        assert!(why.contains("may have acknowledged writes"), "after a restart of {restarted:?}: {why}");
        assert_eq!(site.write(FOUNDER), None);

        site.recover(1, FOUNDER).unwrap();
        site.bring_back(FOUNDER, 1).unwrap();
        site.audit().unwrap();
        assert!(site.has_kept_old_files(FOUNDER));
    }
}

#[test]
fn a_machine_that_has_done_nothing_since_its_snapshot_just_continues() {
    for (voters, host) in [(1, FOUNDER), (3, FOUNDER), (3, 2)] {
        let layout = Layout { seed: 900, voters, learners: 1, host };
        let (mut site, snapshot) = layout.with_snapshot().unwrap();
        let before = site.world.machine(host).with_node(Node::incarnation);
        switch_off(&mut site, host, 6_000);

        let key = return_and_write(&mut site, host, snapshot);
        site.acknowledged.extend(key);

        assert_eq!(
            site.world.machine(host).with_node(Node::incarnation),
            before,
            "{voters} voters, machine {host}"
        );
        site.audit().unwrap();
    }
}

#[test]
fn a_sole_voter_that_dials_itself_finds_no_proof() {
    let mut site = Site::new(1);
    site.found().unwrap();
    site.pass(1_000);
    site.write_everywhere();

    site.transfer_leader(FOUNDER);
    site.pass(MEETING_MS);
    assert!(site.write(FOUNDER).is_some(), "{}", site.why_not_ready(FOUNDER));
}

#[test]
fn a_sole_voter_at_the_address_of_a_stopped_learner_finds_no_proof() {
    let (mut site, _) = saved(1, 2, FOUNDER, None);
    site.world.machine(2).kill();
    site.members.remove(&2);

    let address = site.world.machine(2).address;
    site.world.machine(FOUNDER).kill();
    site.world.machine(FOUNDER).address = address;
    site.world.network.wires().add_machine(FOUNDER, address);
    for host in [FOUNDER, 1] {
        site.start(host, None).unwrap();
        site.pass(MEETING_MS);
    }

    assert!(site.write(FOUNDER).is_some(), "{}", site.why_not_ready(FOUNDER));
    site.audit().unwrap();
}

#[test]
fn a_sole_voter_stops_if_it_and_its_learner_have_restarted_after_the_snapshot() {
    let (mut site, snapshot) = saved(1, 1, FOUNDER, None);
    for host in [FOUNDER, 1] {
        site.start(host, None).unwrap();
        write_and_settle(&mut site, FOUNDER);
    }

    return_and_write(&mut site, FOUNDER, snapshot);

    let details = site.run(FOUNDER, |node| async move { Ok(details_of(node).await) }).unwrap();
    let step = details.next_step.unwrap();
    let join = step.actions.iter().find(|action| action.code == "join").unwrap();
    let learner = site.world.machine(1).address.to_string();
    assert!(format!("{:?}", join.command).contains(&learner), "{step:?}");
}
