//! When a node whose files are old, or only lag, returns by itself, and when it waits for an operator.

use tabularaft::Node;

use super::site::{FOUNDER, Site};
use super::trial::{DRILL, MEETING_MS};
use crate::sim::disk::DiskCopy;
use crate::sim::network::Host;
use crate::sim::scenarios::last_copies::{next_step, outline};

fn founded() -> Site {
    let mut site = Site::new(1);
    site.found().unwrap();

    // Until the founder has announced its start, its files cannot prove that a later start is the first on them.
    site.pass(1_000);
    site
}

fn join(site: &mut Site, hosts: &[Host], peer: Host) {
    for &host in hosts {
        site.members.insert(host);
        site.start(host, Some(peer)).unwrap();
    }
}

fn demote(site: &mut Site, host: Host) {
    site.set_vote(host, false, FOUNDER).unwrap();
}

/// A cluster of three, whose founder has restarted twice and now runs on its first files, out of its peers' reach.
fn restored_founder() -> Site {
    let mut site = founded();
    let snapshot = site.world.machine(FOUNDER).disk.copy();
    join(&mut site, &[1, 2], FOUNDER);
    site.write_everywhere();

    for host in [FOUNDER, 1, 2, FOUNDER] {
        site.start(host, None).unwrap();
        site.audit().unwrap();
    }

    start_on_old_files(&mut site, &snapshot);
    site
}

fn start_on_old_files(site: &mut Site, snapshot: &DiskCopy) {
    site.world.machine(FOUNDER).kill();
    site.world.machine(FOUNDER).disk.put_back(snapshot);
    site.world.partition(&[FOUNDER]);
    site.start(FOUNDER, None).unwrap();
}

/// Starts the program on the founder's snapshot, out of its peers' reach, and writes there.
fn write_on_old_files(site: &mut Site, snapshot: &DiskCopy) {
    start_on_old_files(site, snapshot);
    site.write(FOUNDER).expect("a sole voter acknowledges writes");
}

fn meet_peers(site: &mut Site) {
    site.world.network.wires().heal();
    site.pass(MEETING_MS);
}

#[test]
fn a_founder_that_has_acknowledged_no_write_rejoins_by_itself() {
    let mut site = restored_founder();
    meet_peers(&mut site);

    assert!(site.is_ready(FOUNDER), "{}", site.why_not_ready(FOUNDER));
    site.audit().unwrap();
}

#[test]
fn a_restart_does_not_hide_a_write_that_was_acknowledged_on_old_files() {
    let mut site = restored_founder();
    site.write(FOUNDER).expect("a sole voter acknowledges writes");
    site.start(FOUNDER, None).unwrap();
    meet_peers(&mut site);

    let why = site.why_not_ready(FOUNDER);
    assert!(why.contains("may have acknowledged writes"), "{why}");
}

#[test]
fn the_status_advises_a_backup_before_the_stop_that_empties_ram_tables() {
    let mut site = restored_founder();
    site.write(FOUNDER).expect("a sole voter acknowledges writes");
    meet_peers(&mut site);

    let why = site.why_not_ready(FOUNDER);
    let (before_the_stop, _) = why.split_once("stop all nodes").expect(&why);
    assert!(before_the_stop.contains("backup FILE --read local"), "{why}");
}

#[test]
fn a_node_that_is_stopped_for_old_files_and_its_peers_advise_the_same_join() {
    let mut site = restored_founder();
    site.write(FOUNDER).expect("a sole voter acknowledges writes");
    meet_peers(&mut site);
    site.start(FOUNDER, None).unwrap();
    site.pass(MEETING_MS);

    let steps = [FOUNDER, 1].map(|host| next_step(&mut site.world, host));
    let peers = [1, 2].map(|host| site.world.machine(host).address.to_string());
    for step in &steps {
        assert_eq!(step.code, "old-files");
        assert_eq!(outline(&step.actions), ["back-up n1", "join n1"]);

        let join = &step.actions[1].command;
        assert!(peers.contains(&join[2]) && join[3..5] == ["--on-local-data", "export"], "{join:?}");
    }
}

#[test]
fn old_files_that_name_only_removed_voters_rejoin() {
    let mut site = founded();
    join(&mut site, &[1], FOUNDER);
    site.write_everywhere();
    let snapshot = site.world.machine(FOUNDER).disk.copy();

    site.remove(1, FOUNDER).unwrap();
    join(&mut site, &[2, 3], FOUNDER);
    site.start(FOUNDER, None).unwrap();
    site.audit().unwrap();

    site.world.machine(FOUNDER).kill();
    site.world.machine(FOUNDER).disk.put_back(&snapshot);
    site.start(FOUNDER, None).unwrap();
    site.pass(MEETING_MS);

    assert!(site.is_ready(FOUNDER), "{}", site.why_not_ready(FOUNDER));
    site.audit().unwrap();
}

#[test]
fn a_crashed_node_rejoins_although_all_its_peers_were_replaced_meanwhile() {
    let mut site = founded();
    join(&mut site, &[1, 2], FOUNDER);
    site.write_everywhere();
    site.world.machine(2).lose_power();

    join(&mut site, &[3, 4], FOUNDER);
    site.remove(1, 3).unwrap();
    site.remove(FOUNDER, 3).unwrap();

    site.start(2, None).unwrap();
    site.pass(MEETING_MS);

    assert!(site.is_ready(2), "{}", site.why_not_ready(2));
    site.audit().unwrap();
}

#[test]
fn crashed_voters_do_not_wait_for_a_removed_voter_that_a_lagging_peer_names() {
    let mut site = founded();
    join(&mut site, &[1, 2], FOUNDER);
    site.write_everywhere();
    site.world.machine(2).kill();

    join(&mut site, &[3], FOUNDER);
    site.remove(1, FOUNDER).unwrap();
    for host in [FOUNDER, 3] {
        site.world.machine(host).lose_power();
    }

    for host in [2, FOUNDER, 3] {
        site.start(host, None).unwrap();
    }
    site.audit().unwrap();
}

/// The founder has acknowledged a write on its old files, has lost power, and is out of the reach of its peers.
fn crashed_founder() -> Site {
    let mut site = founded();
    join(&mut site, &[1], FOUNDER);
    demote(&mut site, 1);
    let snapshot = site.world.machine(FOUNDER).disk.copy();
    join(&mut site, &[2, 3], FOUNDER);

    write_on_old_files(&mut site, &snapshot);

    // The peers elect a leader, which the former voter names to the founder.
    site.pass(MEETING_MS);
    site.world.machine(FOUNDER).lose_power();
    site.start(FOUNDER, None).unwrap();
    site
}

#[test]
fn a_power_loss_does_not_hide_a_write_that_was_acknowledged_on_old_files() {
    let mut site = crashed_founder();
    meet_peers(&mut site);

    let why = site.why_not_ready(FOUNDER);
    assert!(why.contains("may have acknowledged writes"), "{why}");
}

/// The founder has acknowledged a write on files with its former id, and restarts among its peers.
fn founder_with_a_former_id() -> Site {
    let mut site = founded();
    join(&mut site, &[1], FOUNDER);
    demote(&mut site, 1);
    let snapshot = site.world.machine(FOUNDER).disk.copy();

    join(&mut site, &[2, 3], FOUNDER);
    site.world.machine(FOUNDER).lose_power();
    site.start(FOUNDER, None).unwrap();
    site.pass(MEETING_MS);

    write_on_old_files(&mut site, &snapshot);
    site.world.machine(FOUNDER).kill();
    meet_peers(&mut site);

    site.start(FOUNDER, None).unwrap();
    site.pass(MEETING_MS);
    site
}

#[test]
fn a_later_id_does_not_hide_a_write_that_was_acknowledged_on_old_files() {
    let why = founder_with_a_former_id().why_not_ready(FOUNDER);
    assert!(why.contains("may have acknowledged writes"), "{why}");
}

#[test]
fn a_crashed_sole_voter_stops_when_it_meets_the_longer_log_of_a_voter() {
    let mut site = founded();
    join(&mut site, &[1], FOUNDER);
    demote(&mut site, 1);
    site.pass(1_000);
    let snapshot = site.world.machine(FOUNDER).disk.copy();
    site.set_vote(1, true, FOUNDER).unwrap();
    site.write_everywhere();

    site.world.machine(FOUNDER).lose_power();
    site.world.machine(FOUNDER).disk.put_back(&snapshot);
    site.start(FOUNDER, None).unwrap();
    assert_eq!(site.write(FOUNDER), None);
    site.pass(MEETING_MS);

    let why = site.why_not_ready(FOUNDER);
    assert!(why.contains("stopped for its old files"), "{why}");
    site.recover(1, FOUNDER).unwrap();
    site.bring_back(FOUNDER, 1).unwrap();
    site.audit().unwrap();
}

#[test]
fn a_sole_voter_that_loses_power_during_a_promotion_does_not_stop_for_its_files() {
    for after_ms in 0..12 {
        let mut site = founded();
        join(&mut site, &[1], FOUNDER);
        demote(&mut site, 1);
        site.write_everywhere();

        // The entry of the promotion reaches the learner long before the voter's disk has the entry.
        let name = site.world.machine(1).name.clone();
        site.world.machine(FOUNDER).disk_period_ms = 1_000;
        site.world.machine(FOUNDER).spawn(|node| async move { node.promote(&name).await });
        site.pass(5 * after_ms);
        site.world.machine(FOUNDER).lose_power();
        site.world.machine(FOUNDER).disk_period_ms = 1;

        site.start(FOUNDER, None).unwrap();
        site.audit().unwrap_or_else(|why| panic!("after {after_ms} steps: {why}"));
    }
}

#[test]
fn a_copy_that_starts_as_after_a_crash_does_not_displace_its_original() {
    let mut site = founded();
    join(&mut site, &[1, 2], FOUNDER);
    let original = site.world.machine(1).with_node(Node::incarnation);
    let snapshot = site.world.machine(1).disk.copy();

    site.world.machine(DRILL).name = site.world.machine(1).own_name();
    site.world.machine(DRILL).lose_power();
    site.world.machine(DRILL).disk.put_back(&snapshot);
    site.world.partition(&[DRILL]);
    site.start(DRILL, None).unwrap();
    meet_peers(&mut site);

    assert_eq!(site.world.machine(1).with_node(Node::incarnation), original);
    let why = site.why_not_ready(DRILL);
    assert!(why.contains("already runs at"), "{why}");
}
