//! The advice for stuck members, which the model in `check` does not have.

use litemap::LiteMap;
use tabularaft_engine::voters::Voters;

use super::advice_steps::{Situation, Step};
use super::advising::advice;
use super::cluster_facts::{Attendance, ClusterFacts, MemberFacts, MemberFault};

/// Three voters and a learner, as the leader sees them.
fn sound_cluster() -> ClusterFacts {
    let members = (0..4).map(|node| MemberFacts {
        node,
        attendance: Attendance::Running,
        may_vote: node < 3,
        is_disposable: false,
        is_in_raft: true,
        has_disk: Some(true),
        last: None,
        applied: None,
        fault: None,
        gives_advice: true,
        can_merge_restore: true,
        may_answer_leader: false,
        awaits_disk: false,
        lacks_room: false,
        awaits_newer_log: false,
    });
    ClusterFacts {
        asked: 0,
        is_on_old_files: false,
        of_other_protocol: Vec::new(),
        leader: Some(0),
        voters: Voters::new([0, 1, 2]),
        voters_max: 3,
        members: members.collect(),
        tables: LiteMap::new(),
        has_waiting_table: false,
        stays_leaderless: false,
    }
}

#[test]
fn a_missing_voter_comes_before_a_stuck_learner() {
    let mut facts = sound_cluster();
    facts.members[3].fault = Some(MemberFault::Stuck);
    assert_eq!(advice(&facts).unwrap().steps, [Step::RemoveCause(3)]);

    facts.members[2].attendance = Attendance::Stopped;
    facts.members[2].is_in_raft = false;
    let advised = advice(&facts).unwrap();
    assert_eq!((advised.situation, advised.members), (Situation::MemberMissing, vec![2]));
}

#[test]
fn a_member_on_old_files_joins_although_ram_tables_wait_for_it() {
    let mut facts = ClusterFacts { has_waiting_table: true, ..sound_cluster() };
    facts.members[2].attendance = Attendance::OnOldFiles;
    facts.members[2].is_in_raft = false;

    let join = Step::JoinFromOldFiles { node: 2, peer: Some(0) };
    assert_eq!(advice(&facts).unwrap().steps, [Step::BackUp(2), join]);
}

fn without_quorum() -> ClusterFacts {
    let mut facts = ClusterFacts { leader: None, ..sound_cluster() };
    for member in &mut facts.members[1..3] {
        member.attendance = Attendance::Stopped;
        member.is_in_raft = false;
    }
    facts
}

#[test]
fn a_lost_quorum_comes_before_the_disk_of_a_learner() {
    let mut facts = without_quorum();
    facts.members[3].fault = Some(MemberFault::Passing);

    let advised = advice(&facts).unwrap();
    assert_eq!((advised.situation, advised.members), (Situation::NoQuorum, vec![1, 2]));
}

#[test]
fn a_survivor_gets_room_before_any_restore_needs_it() {
    let mut facts = without_quorum();
    facts.members[0].lacks_room = true;

    assert_eq!(advice(&facts).unwrap().steps, [Step::FreeSpace(0), Step::Start(1), Step::Start(2)]);
}

#[test]
fn a_node_that_the_majority_refuses_changes_its_own_settings_first() {
    let mut facts = ClusterFacts { leader: None, ..sound_cluster() };
    for member in &mut facts.members[1..] {
        member.attendance = Attendance::Unreachable;
        member.is_in_raft = false;
        member.fault = Some(MemberFault::Stuck);
    }

    let first_change =
        advice(&facts).unwrap().steps.into_iter().find(|step| !matches!(step, Step::BackUp(_)));
    assert_eq!(first_change, Some(Step::AdoptSettings(0)));

    // A majority of another release is neither restarted member by member, nor given up.
    let advised = advice(&ClusterFacts { of_other_protocol: vec![1, 2], ..facts }).unwrap();
    assert_eq!((advised.steps, advised.last_resort), (vec![Step::RemoveCause(1)], vec![]));
}

#[test]
fn a_voter_that_may_answer_only_the_leader_comes_before_a_removal_that_needs_this_voter() {
    let mut facts = ClusterFacts { leader: Some(3), voters: Voters::new([0, 1, 2, 3]), ..sound_cluster() };
    for member in &mut facts.members[1..3] {
        member.attendance = Attendance::Unreachable;
        member.is_in_raft = false;
    }
    facts.members[2].may_answer_leader = true;

    let advised = advice(&facts).unwrap();
    assert_eq!((advised.steps, advised.last_resort), (vec![Step::Start(2), Step::AskAt(3)], vec![]));
}

#[test]
fn a_leader_that_sends_no_report_comes_before_other_missing_members() {
    let mut facts = ClusterFacts { leader: Some(2), ..sound_cluster() };
    for member in &mut facts.members[1..3] {
        member.attendance = Attendance::Unreachable;
        member.is_in_raft = false;
        member.may_answer_leader = true;
    }

    assert_eq!(advice(&facts).unwrap().steps, [Step::Start(2), Step::AskAt(2)]);
}
