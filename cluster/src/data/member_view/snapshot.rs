//! The members at one log index.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::{Incarnation, LogIndex, Member, MemberStatus, View};

use super::ring::Ring;
use crate::data::events::ClusterPosition;

/// The members of the cluster at one log index. All nodes have the same members at the same index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Membership {
    /// Where in the log this is. Its index is the version of the membership.
    pub position: ClusterPosition,
    /// The members, oldest first.
    pub members: Vec<MemberInfo>,
}

/// One member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MemberInfo {
    /// Its name.
    pub name: NodeName,
    /// Its node id, which is never reused.
    pub id: NodeId,
    /// How often it has started under this id.
    pub incarnation: u64,
    /// Where its peers reach it.
    pub address: String,
    /// The status of that incarnation.
    pub status: MemberStatus,
    /// Whether it takes no new work; see [`Node::drain`](crate::Node::drain).
    pub draining: bool,
    /// Whether it may be a voter.
    pub may_vote: bool,
    /// What the application uses it for.
    pub roles: BTreeSet<String>,
    /// Its failure domain.
    pub zone: Option<String>,
    /// The version of its application.
    pub app_version: Option<String>,
    /// The log index at which it was admitted.
    pub since: LogIndex,
}

impl Membership {
    pub(crate) fn of(view: &View) -> Self {
        let members = view.system().members.iter().map(|(id, member)| MemberInfo::of(*id, member)).collect();
        Self { position: ClusterPosition::new(view.system(), view.applied()), members }
    }

    /// The member with this name.
    pub fn get(&self, name: &NodeName) -> Option<&MemberInfo> {
        self.members.iter().find(|member| member.name == *name)
    }

    /// The members that are up and not draining, oldest first; with a role, only those that have it. An unreachable member is
    /// up until the leader marks it as down.
    pub fn available(&self, role: Option<&str>) -> impl Iterator<Item = &MemberInfo> {
        let up = self.members.iter().filter(|member| member.status == MemberStatus::Up && !member.draining);
        up.filter(move |member| role.is_none_or(|role| member.roles.contains(role)))
    }

    /// Assigns keys to the [available](Self::available) members. An unreachable member keeps its keys until it is down, 120 s by
    /// default. [The guide](crate::guide::member_events#spread-work-with-a-ring) builds a ring of the reachable members.
    pub fn ring(&self, role: Option<&str>) -> Ring {
        self.available(role).map(|member| member.name.clone()).collect()
    }
}

impl MemberInfo {
    pub(crate) fn of(id: NodeId, member: &Member) -> Self {
        Self {
            name: member.name.clone(),
            id,
            incarnation: Incarnation { node: id, start: member.start }.starts(),
            address: member.address.clone(),
            status: member.status,
            draining: member.draining,
            may_vote: member.may_vote,
            roles: member.roles().clone(),
            zone: member.zone().map(str::to_owned),
            app_version: member.labels.app_version.clone(),
            since: member.admitted_at,
        }
    }
}
