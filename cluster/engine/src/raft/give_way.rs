//! A leader whose work is stalled gives way to a voter that can work; see decision 0022.
//!
//! An ordinary hand-over waits until the successor has the whole log, which is what a stalled leader may be unable to
//! send. So the leader tells the voters that its lease is over, stops its heartbeats, and does not stand:
//!
//! ```text
//! unsafe: n1 cannot send entry 8 -> it stops leading -> its log is the longest -> it is elected again -> ...
//! safe:   n1 cannot send entry 8 -> it stops leading, and abstains -> n2 and n3 elect one of them
//! ```
//!
//! A voter that has received the waiting entry is on the leader's side of the faulty link, and would stall in the same
//! way. So the successor is one of the majority that lacks the entry, and stands before any timeout can elect another.

use std::collections::BTreeSet;
use std::convert::Infallible;

use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeId;

use super::handle::RaftHandle;
use super::network::Link;
use super::stall::{Stage, Stall};
use crate::base::concurrent::join_all;
use crate::base::simulation::{self, Mutation};
use crate::base::{logging, runtime};
use crate::config::node::NodeConfig;

impl RaftHandle {
    /// Runs beside the heartbeats of a leader.
    pub(super) async fn give_way_when_stalled(&self, config: &NodeConfig) -> Infallible {
        loop {
            runtime::sleep(runtime::ms(config.election_ms / 2)).await;
            let Some(stall) = self.lasting_stall() else { continue };
            let Some(successor) = self.working_successor(stall, config).await else { continue };
            // The work may have continued while the voters were asked.
            if self.lasting_stall().is_none() {
                continue;
            }

            simulation::mark!("leader that gave way");
            logging::warn!(why = %stall, successor, "this leader makes no progress, and gives way");
            self.network.abstention.begin();
            if stall.stage == Stage::Commit && self.lacks_waiting_entry(successor) {
                self.link_to(successor).ask_to_stand(self.vote(), runtime::ms(config.election_ms)).await;
            }
            if let Err(error) = self.hand_over_to(successor).await {
                logging::warn!(%error, "the leader cannot give way");
            }
        }
    }

    /// A stall that has lasted twice as long as it takes to count as one. So voters that wait for the same reason,
    /// and began a little later, know of their own stalls by now.
    fn lasting_stall(&self) -> Option<Stall> {
        let may_give_way = !self.network.abstention.holds() && !simulation::has(Mutation::StalledLeaderStays);
        self.stalls.longest().filter(|stall| may_give_way && stall.waited >= 2 * self.stalls.hung_after)
    }

    /// The voter with the longest log among those that can work, if those can elect a leader.
    async fn working_successor(&self, stall: Stall, config: &NodeConfig) -> Option<NodeId> {
        let others = self.membership().voters.into_iter().filter(|voter| *voter != self.node());
        let asked =
            others.map(|voter| async move { self.voter_can_work(voter, config).await.then_some(voter) });
        let mut working: BTreeSet<NodeId> = join_all(asked).await.into_iter().flatten().lean_collect();

        let beyond_the_fault =
            working.iter().copied().filter(|voter| self.lacks_waiting_entry(*voter)).lean_collect();
        if stall.stage == Stage::Commit && self.can_elect(&beyond_the_fault) {
            return self.most_up_to_date(&beyond_the_fault);
        }

        // This node cannot save a vote while its log hangs, and refuses a candidate that lacks its last entries.
        if matches!(stall.stage, Stage::Decide | Stage::Apply) {
            working.insert(self.node());
        }
        self.most_up_to_date(&working).filter(|_| self.can_elect(&working))
    }

    fn lacks_waiting_entry(&self, voter: NodeId) -> bool {
        self.acknowledged_by(voter).is_none_or(|at| at.index <= self.status().committed)
    }

    fn can_elect(&self, electors: &BTreeSet<NodeId>) -> bool {
        self.voters().has_majority(|voter| electors.contains(&voter))
    }

    fn link_to(&self, voter: NodeId) -> Link {
        self.network.link(voter, self.address_of(voter).unwrap_or_default())
    }

    async fn voter_can_work(&self, voter: NodeId, config: &NodeConfig) -> bool {
        let limit = runtime::ms(config.election_ms);
        if let Some(can_work) = self.link_to(voter).ask_whether_it_can_work(limit).await {
            return can_work;
        }

        // The answer may be lost, while a recent heartbeat shows that the voter runs.
        let last_contact = self.last_contacts().get(&voter).copied().flatten();
        last_contact.is_some_and(|at| runtime::now() < at + limit)
    }

    /// Whether this node would do better than a stalled leader.
    pub(super) fn can_work(&self) -> bool {
        let has_slow_disk = self.times.last_sync().is_some_and(|took| took >= self.stalls.hung_after);
        let may_lead = self.findings.allows_candidacy() && self.status().fatal.is_none();
        self.stalls.longest().is_none() && !has_slow_disk && may_lead
    }

    /// Whether this node has given way in the last minutes.
    pub fn has_given_way(&self) -> bool {
        self.network.abstention.is_recent()
    }
}
