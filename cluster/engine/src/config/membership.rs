//! The settings of the membership, and the limits of labels.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tabularaft_store::SystemState;

const LABEL_BYTES_MAX: usize = 64;
const ROLES_MAX: usize = 16;

/// When members are up, and what the leader does about them. All nodes should have the same values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MembershipConfig {
    /// A node is up only once this many members are active. Its store serves before that. Default 1.
    pub members_min: u32,
    /// The same for the members with a role. Default: none.
    pub role_members_min: BTreeMap<String, u32>,
    /// How long a member is unreachable before the leader marks its incarnation as down. Default: twice
    /// `owner_grace_ms`, and at least 120,000.
    pub down_after_ms: Option<u64>,
    /// How long a voter is silent before a learner takes its vote. Default 60,000.
    pub replace_voter_after_ms: u64,
    /// How long a node must answer without a gap before it takes another node's vote or leadership. A vacant vote
    /// needs only the newest log. Default 10,000.
    pub stabilization_ms: u64,
    /// How long a member is unreachable before the leader removes it. A new leader starts the count again.
    /// Default: never; 86,400,000 (24 h) is a good value.
    pub autoclean_ms: Option<u64>,
    /// Autoclean leaves at least this many members that may vote. Default 2.
    pub autoclean_voters_min: u32,
    /// Whether a node that autoclean has removed joins again when it returns. Default false.
    pub autoheal: bool,
    /// The leader hands over to a voter in this zone. Default: none.
    pub leader_zone: Option<String>,
    /// The leader hands over to a voter with this role. Default: none.
    pub leader_role: Option<String>,
    /// False: settings that differ from the cluster's are only logged at a join. Tables that differ still refuse it.
    /// Default true.
    pub enforce_join_checks: bool,
    /// Whether the node leaves its cluster when it is shut down, for nodes that do not return. One that does is a
    /// removed node with local data. Default false.
    pub leave_on_shutdown: bool,
}

impl Default for MembershipConfig {
    fn default() -> Self {
        Self {
            members_min: 1,
            role_members_min: BTreeMap::new(),
            down_after_ms: None,
            replace_voter_after_ms: 60_000,
            stabilization_ms: 10_000,
            autoclean_ms: None,
            autoclean_voters_min: 2,
            autoheal: false,
            leader_zone: None,
            leader_role: None,
            enforce_join_checks: true,
            leave_on_shutdown: false,
        }
    }
}

impl MembershipConfig {
    pub(crate) fn validate(&self, election_ms: u64) -> Result<(), String> {
        check_labels("role", self.role_members_min.keys().chain(&self.leader_role))?;
        check_labels("zone", &self.leader_zone)?;
        let times = [
            ("down_after_ms", self.down_after_ms),
            ("autoclean_ms", self.autoclean_ms),
            ("replace_voter_after_ms", Some(self.replace_voter_after_ms)),
        ];
        for (name, ms) in times {
            if let Some(ms) = ms.filter(|ms| *ms < election_ms) {
                return Err(format!(
                    "membership.{name} is {ms}, it must be at least election_ms ({election_ms})"
                ));
            }
        }
        Ok(())
    }

    /// Whether the cluster has the members that a node needs to be up.
    #[doc(hidden)]
    pub fn has_minimum(&self, system: &SystemState) -> bool {
        let active = || system.members.values().filter(|member| member.status.is_active());
        let with_role = |role| active().filter(|member| member.roles().contains(role)).count();
        active().count() >= self.members_min as usize
            && self.role_members_min.iter().all(|(role, min)| with_role(role) >= *min as usize)
    }
}

pub fn check_roles(roles: &BTreeSet<String>) -> Result<(), String> {
    if roles.len() > ROLES_MAX {
        return Err(format!("there are {} roles, a node has at most {ROLES_MAX}", roles.len()));
    }
    check_labels("role", roles)
}

pub fn check_labels<'a>(what: &str, labels: impl IntoIterator<Item = &'a String>) -> Result<(), String> {
    for label in labels {
        if !(1..=LABEL_BYTES_MAX).contains(&label.len()) {
            return Err(format!("the {what} has {} bytes, it must have 1 to {LABEL_BYTES_MAX}", label.len()));
        }
        if label.contains(|letter: char| letter.is_whitespace() || letter.is_control() || letter == ',') {
            return Err(format!("the {what} {label:?} must have no spaces, commas or control characters"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_taken_up_to_their_limits() {
        let zone = |text: String| check_labels("zone", [&text]);
        zone("z".repeat(64)).unwrap();
        for bad in [String::new(), "z".repeat(65), "z".repeat(1 << 20), "a b".into(), "a,b".into()] {
            assert!(zone(bad).unwrap_err().len() < 100);
        }
        let roles = |count: u8| check_roles(&(0..count).map(|role| role.to_string()).collect());
        roles(16).unwrap();
        assert!(roles(17).unwrap_err().contains("at most 16"));
    }
}
