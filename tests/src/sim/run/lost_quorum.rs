//! The one way in which a run with an operator may end without a quorum.
//!
//! Limit: a voter that keeps an outdated last copy is out of the quorum, so the loss of one more voter may need a recovery
//! (rare-failures.md, "Bringing back a table that waits"). The model does not follow a recovery; the trial `on-call` does.

use tabularaft::NodeName;
use tabularaft::admin::AdvisedAction;
use tabularaft::schema::Table;

use super::Run;
use crate::sim::machine::Machine;
use crate::sim::network::Host;
use crate::sim::operator::last_resort;

impl Run {
    /// Checks a cluster that has not healed: the limit must apply, and the status must name a way out that keeps the copy.
    pub(super) fn check_lost_quorum(&mut self) -> Result<(), String> {
        let Some(holder) = self.holder_that_the_quorum_needs() else { return Err(self.why_not_healed()) };
        let holder_name = self.stage.name(holder);

        let mut advised = Vec::new();
        for host in self.stage.known.members.clone() {
            advised.extend(self.command(host, last_resort)?);
        }
        advised.retain(|actions| !actions.is_empty());

        if advised.is_empty() || !advised.iter().all(|actions| keeps_copy_of(&holder_name, actions)) {
            return Err(format!(
                "no way out keeps the copy of {holder_name}: {advised:?}\n{}",
                self.why_not_healed()
            ));
        }

        self.stage.tally.count("excused: diskless voter lost beside an outdated last copy");
        Ok(())
    }

    /// A voter with an outdated last copy, if the voters with disks are no majority without that voter.
    fn holder_that_the_quorum_needs(&self) -> Option<Host> {
        let voters = &self.stage.known.voters;
        let machines = self.stage.world.machines().iter().filter(|machine| voters.contains(&machine.number));
        let (lost, remaining): (Vec<_>, Vec<_>) =
            machines.partition(|machine| machine.is_diskless && log_range(machine).is_none());

        let holder = remaining.iter().find(|machine| self.keeps_outdated_last_copy(machine))?;
        let lacks_quorum = !lost.is_empty() && remaining.len() - 1 <= voters.len() / 2;
        lacks_quorum.then_some(holder.number)
    }

    fn keeps_outdated_last_copy(&self, holder: &Machine) -> bool {
        let Some((_, last)) = log_range(holder) else { return false };
        let others = self.stage.world.machines().iter().filter(|machine| machine.number != holder.number);
        let voting = others.clone().filter(|machine| self.stage.known.voters.contains(&machine.number));
        let is_beyond_the_logs = voting.filter_map(log_range).all(|(purged, _)| last < purged);

        is_beyond_the_logs
            && self.stage.known.tables.iter().any(|table| {
                table.mode_on(&holder.name).is_some_and(|mode| mode.is_on_disk())
                    && has_loaded(holder, table)
                    && !others.clone().any(|machine| has_loaded(machine, table))
            })
    }
}

/// Whether the cluster is recovered from the holder, or the holder's copy is saved before the recovery and restored after it.
fn keeps_copy_of(holder: &NodeName, actions: &[AdvisedAction]) -> bool {
    let Some(recovery) = actions.iter().position(|action| action.code == "recover") else { return false };
    let (before, after) = actions.split_at(recovery);

    has_action(after, "recover", holder)
        || (has_action(before, "back-up", holder) && has_action(after, "restore", holder))
}

fn has_action(actions: &[AdvisedAction], code: &str, node: &NodeName) -> bool {
    actions.iter().any(|action| action.code == code && action.node == *node)
}

/// The last purged entry and the last entry of a running node's log.
fn log_range(machine: &Machine) -> Option<(u64, u64)> {
    let standing = machine.node()?.standing()?;
    Some((standing.purged, standing.last))
}

fn has_loaded(machine: &Machine, table: &Table) -> bool {
    let view = machine.node().and_then(|node| node.store_view());
    view.is_some_and(|view| view.table(table.id).is_some_and(|copy| copy.is_ready()))
}
