//! What a recovery would do, and what it may lose.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, NodeName, TableName};
use tabularaft_store::{Position, SystemState};

use super::RecoverError;
use crate::membership::rules::recovering;

/// The consequences of recovering the cluster from one node's data. An operator has to read them, printed, first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Plan {
    /// The cluster's name.
    pub cluster: String,
    /// The node from whose data the cluster is recovered. It becomes the only voter.
    pub with: NodeName,
    /// The other kept nodes: each has to be rebuilt from the first.
    pub rebuild: Vec<NodeName>,
    /// The members that are given up. They are rejected if they try to rejoin with their old data.
    pub lost: Vec<LostMember>,
    /// The last log index that this node knows to be committed.
    pub committed: u64,
    /// The last log index of this node. What was acknowledged after it is lost.
    pub last: u64,
    /// The machine of this node crashed: acknowledged changes of ram tables may be missing in its log.
    pub after_crash: bool,
    /// The application's ram tables: they start empty, as no running node has them.
    pub ram_tables: Vec<TableName>,
}

/// A member that is given up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LostMember {
    /// Its name.
    pub name: NodeName,
    /// Its id, which is never reused.
    pub id: NodeId,
    /// Whether it had a vote.
    pub voter: bool,
}

/// What a stopped node knows.
pub(super) struct Known<'a> {
    pub(super) node: &'a NodeName,
    pub(super) system: &'a SystemState,
    pub(super) voters: &'a BTreeSet<NodeId>,
    pub(super) committed: Option<Position>,
    pub(super) last: Option<Position>,
    pub(super) after_crash: bool,
    pub(super) ram_tables: Vec<TableName>,
}

/// A plan that can be shown, but perhaps not carried out.
#[derive(Debug)]
#[non_exhaustive]
pub struct Draft {
    /// What a recovery would do.
    pub plan: Plan,
    /// Why the cluster needs no recovery.
    pub refusal: Option<RecoverError>,
}

impl Draft {
    pub(super) fn accepted(self) -> Result<Plan, RecoverError> {
        self.refusal.map_or(Ok(self.plan), Err)
    }

    /// Decides which members are kept and which are lost.
    pub(super) fn new(known: Known<'_>, keep: &[NodeName]) -> Result<Self, RecoverError> {
        let system = known.system;
        if let Some(name) = keep.iter().find(|name| system.member_named(name).is_none()) {
            let members = system.members.values().map(|member| member.name.clone()).collect();
            return Err(RecoverError::NoSuchMember { name: name.clone(), members });
        }
        if !keep.contains(known.node) {
            return Err(RecoverError::NotKept { node: known.node.clone() });
        }
        let is_kept = |id: &NodeId| system.members.get(id).is_some_and(|member| keep.contains(&member.name));
        let kept: BTreeSet<_> = known.voters.iter().copied().filter(is_kept).lean_collect();
        let own = system.member_named(known.node).map_or(0, |(id, _)| id);
        let refusal = recovering::is_needless(own, known.after_crash, &kept, known.voters)
            .then_some(RecoverError::HasMajority { kept: kept.len(), voters: known.voters.len() });

        let lost = system.members.iter().filter(|(id, _)| !is_kept(id)).map(|(id, member)| LostMember {
            name: member.name.clone(),
            id: *id,
            voter: known.voters.contains(id),
        });
        let plan = Plan {
            cluster: system.cluster.as_ref().map(|cluster| cluster.name.clone()).unwrap_or_default(),
            with: known.node.clone(),
            rebuild: keep.iter().filter(|name| *name != known.node).cloned().collect(),
            lost: lost.collect(),
            committed: known.committed.map_or(0, |at| at.index),
            last: known.last.map_or(0, |at| at.index),
            after_crash: known.after_crash,
            ram_tables: known
                .ram_tables
                .into_iter()
                .filter(|name| name.check_not_reserved().is_ok())
                .collect(),
        };
        Ok(Self { plan, refusal })
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "cluster {} continues with the data of {} alone", self.cluster, self.with)?;
        for lost in &self.lost {
            let role = if lost.voter { "voter" } else { "learner" };
            writeln!(f, "permanently removed: {} ({role}, node id {})", lost.name, lost.id)?;
        }
        for name in &self.rebuild {
            writeln!(
                f,
                "to be rebuilt from {}: {name}, with `store-admin recover --from-cluster`",
                self.with
            )?;
        }
        writeln!(f, "what may be lost:")?;
        writeln!(
            f,
            "  - every write that was acknowledged after log index {}, the last one on this node",
            self.last
        )?;
        if self.after_crash {
            writeln!(f, "  - changes of ram tables: this machine crashed, and its log may lack some")?;
        }
        for table in &self.ram_tables {
            writeln!(f, "  - the content of ram table {table}, which starts empty")?;
        }
        if self.last > self.committed {
            writeln!(f, "what takes effect, even if it was never acknowledged:")?;
            writeln!(f, "  - the writes from log index {} to {}", self.committed + 1, self.last)?;
        }
        writeln!(f, "what may happen again, if writes are lost:")?;
        writeln!(f, "  - sequences hand out the same ids, unless --skip-ids covers those ids")?;
        writeln!(f, "  - periodic jobs repeat their runs, and messages are delivered again")?;
        writeln!(f, "  - deleted records and revoked access tokens return")
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_store::{LogIndex, MemberChange};

    use super::*;

    fn name(name: &str) -> NodeName {
        name.parse().unwrap()
    }

    fn three() -> SystemState {
        let admit = |node, at: &str| {
            let (name, address) = (name(at), String::new());
            MemberChange::Admit { node, name, address, may_vote: true }
        };
        let found = MemberChange::Bootstrap {
            cluster_id: 7,
            cluster_name: "orders".to_owned(),
            formed_at_unix_ms: 5,
        };
        let changes = [found, admit(1, "a@h"), admit(2, "b@h"), admit(3, "c@h")];
        let apply = |state: SystemState, change: &MemberChange| state.apply(change, LogIndex(4)).unwrap();
        changes.iter().fold(SystemState::default(), apply)
    }

    fn plan(keep: &[&str]) -> Result<Plan, RecoverError> {
        plan_with_voters(&[1, 2, 3], keep)
    }

    fn plan_with_voters(voters: &[NodeId], keep: &[&str]) -> Result<Plan, RecoverError> {
        let system = three();
        let voters = voters.iter().copied().collect();
        let known = Known {
            node: &name("a@h"),
            system: &system,
            voters: &voters,
            committed: Some(Position::new(2, 10)),
            last: Some(Position::new(2, 12)),
            after_crash: true,
            ram_tables: vec!["route".parse().unwrap(), "tabularaft_singleton".parse().unwrap()],
        };
        Draft::new(known, &keep.iter().map(|keep| name(keep)).collect::<Vec<_>>())?.accepted()
    }

    #[test]
    fn a_plan_names_everyone_who_is_given_up_and_everything_that_may_be_lost() {
        let said = plan(&["a@h"]).unwrap().to_string();
        for part in ["orders", "b@h (voter, node id 2)", "c@h", "after log index 12", "index 11 to 12"] {
            assert!(said.contains(part), "{part:?} in {said}");
        }
        assert!(said.contains("crashed") && said.contains("route"), "{said}");
        assert!(!said.contains("tabularaft_singleton"), "{said}");
        assert!(said.contains("the same ids") && said.contains("jobs repeat"), "{said}");
    }

    #[test]
    fn the_only_voter_may_be_recovered_but_not_from_the_data_of_its_learner() {
        let plan = plan_with_voters(&[1], &["a@h", "b@h"]).unwrap();
        assert_eq!(plan.rebuild, [name("b@h")]);
        assert_eq!(plan.lost, [LostMember { name: name("c@h"), id: 3, voter: false }]);

        let refused = plan_with_voters(&[2], &["a@h", "b@h"]).unwrap_err();
        assert!(matches!(refused, RecoverError::HasMajority { kept: 1, voters: 1 }));
    }

    #[test]
    fn a_recovery_without_need_or_of_a_stranger_is_refused() {
        let refused = |keep: &[&str]| plan(keep).unwrap_err();
        assert!(matches!(refused(&["a@h", "b@h", "c@h"]), RecoverError::HasMajority { kept: 3, voters: 3 }));
        assert!(plan(&["a@h", "b@h"]).is_ok(), "after a crash, two voters would wait for the third");
        assert!(matches!(refused(&["b@h"]), RecoverError::NotKept { .. }));
        assert!(refused(&["a@h", "x@h"]).to_string().contains("a@h, b@h, c@h"));
    }
}
