//! Where a singleton runs, and where it should. All nodes find the same in the same view; the lock covers the time in
//! which their views differ.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::read;
use tabularaft_engine::system::read::SystemRow;
use tabularaft_engine::system::records::{PinRecord, SessionRecord, SingletonRecord, singleton_lock};
use tabularaft_schema::__private::{LeanCollect, LeanSort};
use tabularaft_schema::NodeName;
use tabularaft_store::{Member, MemberStatus, View};

use crate::coordination::locks::info::{LeaseState, LockInfo};
use crate::data::member_view::ring::Ring;

/// A singleton, as the log has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SingletonInfo {
    /// Its name.
    pub name: String,
    /// The lock of the running instance; `None` while there is none.
    pub running: Option<LockInfo>,
    /// The nodes that can run it, the preferred one first.
    pub eligible: Vec<NodeName>,
    /// The other nodes that have its task, each with the reason.
    pub excluded: BTreeMap<NodeName, String>,
    /// The node to which it was [moved](crate::Node::move_singleton).
    pub pinned: Option<NodeName>,
    /// Whether it runs where the leader is.
    pub on_leader: bool,
}

/// What a node with the task of a singleton does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stance {
    /// It runs the singleton, or asks for its lock after this many preferred nodes have had their turn.
    Runs { after: u32 },
    /// It leaves the singleton to another node, but finishes the run of a job.
    Yields,
    /// It must not run the singleton.
    None,
}

impl SingletonInfo {
    /// `leads` is whether the node leads, if the singleton follows the leader.
    pub(super) fn stance_of(&self, node: &NodeName, leads: Option<bool>) -> Stance {
        let Some(rank) = self.eligible.iter().position(|eligible| eligible == node) else {
            return Stance::None;
        };
        let mut preferred = self.eligible.iter().take(rank);
        match (leads, &self.running) {
            (Some(true), _) => Stance::Runs { after: 0 },
            (Some(false), _) => Stance::Yields,
            (None, Some(lock)) if rank > 0 && lock.holder != *node => Stance::Yields,
            (None, Some(lock)) => match preferred.find(|other| lock.waiters.contains(other)) {
                // An operator's move does not wait for a run.
                Some(waiter) if self.pinned.as_ref() == Some(waiter) => Stance::None,
                Some(_) => Stance::Yields,
                None => Stance::Runs { after: rank as u32 },
            },
            (None, None) => Stance::Runs { after: rank as u32 },
        }
    }

    pub(crate) fn of(view: &View, name: &str) -> Result<Self, ReadError> {
        let running =
            LockInfo::named(view, &singleton_lock(name))?.filter(|lock| lock.lease != LeaseState::Expired);
        let pinned = read::get::<PinRecord>(view, name)?.map(|pin| pin.node);
        let (candidates, sessions) =
            (read::named::<SingletonRecord>(view, name)?, read::all::<SessionRecord>(view)?);
        let runs = |node: &NodeName| running.as_ref().is_some_and(|lock| lock.holder == *node);
        let (mut versions, mut excluded) = (BTreeMap::new(), BTreeMap::new());
        for SystemRow { record, owner, .. } in &candidates {
            // A holder keeps its place until its lease has ended.
            let has_session = sessions.iter().any(|SystemRow { record: session, .. }| {
                session.incarnation() == *owner
                    && !session.expired
                    && (!session.suspended || runs(&record.node))
            });
            let why = match read::running_member(view, *owner) {
                None => "it is down",
                Some(member) if !has_role(member, record) => "it does not have the role",
                Some(member) if member.draining => "it drains",
                Some(member) if !member.status.is_active() || member.status == MemberStatus::WeaklyUp => {
                    "it is not up"
                }
                Some(_) if record.paused => "its services are stopped",
                Some(_) if !has_session => "it has no contact with the leader, or has left its cluster",
                Some(member) => {
                    versions
                        .insert(record.node.clone(), member.labels.app_version.as_deref().map(version_order));
                    continue;
                }
            };
            excluded.insert(record.node.clone(), why.to_owned());
        }
        // During an upgrade each restarted node would take its share. They do so once, at the end.
        let peers = view
            .system()
            .members
            .values()
            .filter(|member| candidates.iter().any(|row| has_role(member, &row.record)));
        let is_upgrading =
            peers.map(|member| &member.labels.app_version).lean_collect::<BTreeSet<_>>().len() > 1;
        let ring: Ring = versions.keys().cloned().collect();
        let mut eligible: Vec<NodeName> = ring.nodes(name, usize::MAX).into_iter().cloned().collect();
        eligible.lean_sort_by_key(|node| {
            std::cmp::Reverse((pinned.as_ref() == Some(node), versions.get(node), is_upgrading && runs(node)))
        });
        let on_leader = candidates.iter().any(|row| row.record.on_leader);
        Ok(Self { name: name.to_owned(), running, eligible, excluded, pinned, on_leader })
    }
}

fn has_role(member: &Member, record: &SingletonRecord) -> bool {
    record.role.as_ref().is_none_or(|role| member.roles().contains(role))
}

/// Orders versions by their numbers. A suffix after `-` marks a pre-release, and one after `+` does not count.
fn version_order(version: &str) -> (Vec<u64>, bool, Vec<u64>) {
    let numbers =
        |text: &str| text.split(|c: char| !c.is_ascii_digit()).filter_map(|part| part.parse().ok()).collect();
    let version = version.split_once('+').map_or(version, |(version, _)| version);
    let (release, suffix) = version.split_once('-').unwrap_or((version, ""));
    (numbers(release), suffix.is_empty(), numbers(suffix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_holder_yields_only_to_a_preferred_node_that_waits() {
        let nodes = ["a@h", "b@h", "c@h"].map(|name| name.parse::<NodeName>().unwrap());
        let stances = |holder: Option<usize>, waiter: Option<usize>, pinned: Option<usize>| {
            let running = holder.map(|at| LockInfo {
                name: "s".to_owned(),
                holder: nodes[at].clone(),
                token: 1,
                since_unix_ms: 0,
                lease: LeaseState::Active,
                delay_ms: 0,
                waiters: Vec::from_iter(waiter.map(|at| nodes[at].clone())),
            });
            let (name, eligible, pinned) =
                ("s".to_owned(), nodes.to_vec(), pinned.map(|at| nodes[at].clone()));
            let info = SingletonInfo {
                name,
                running,
                eligible,
                excluded: BTreeMap::new(),
                pinned,
                on_leader: false,
            };
            nodes.each_ref().map(|node| info.stance_of(node, None))
        };
        let [first, second, third] = [0, 1, 2].map(|after| Stance::Runs { after });
        assert_eq!(stances(None, None, None), [first, second, third]);
        assert_eq!(stances(Some(1), None, None), [first, second, Stance::Yields]);
        assert_eq!(stances(Some(1), Some(2), None), [first, second, Stance::Yields]);
        assert_eq!(stances(Some(1), Some(0), None), [first, Stance::Yields, Stance::Yields]);
        assert_eq!(stances(Some(1), Some(0), Some(0)), [first, Stance::None, Stance::Yields]);
    }

    #[test]
    fn versions_are_ordered_by_their_numbers() {
        let versions = [
            "dev",
            "1.9.0+77",
            "v1.9.1",
            "1.10.0-rc.2",
            "1.10.0-rc.10",
            "1.10.0",
            "2026-01-31",
            "2026-02-01",
        ];
        assert!(versions.map(version_order).is_sorted_by(|a, b| a < b));
    }
}
