//! Reads each last resort without following it, also for causes that the model does not have.

use super::model::{Cluster, Machine, Records};
use super::operator::facts;
use crate::membership::rules::advice_steps::{Advice, Step};
use crate::membership::rules::advising::advice;
use crate::membership::rules::cluster_facts::ClusterFacts;

pub(super) fn check(cluster: &Cluster) -> Result<(), &'static str> {
    for asked in cluster.ids(Machine::runs) {
        let plain = facts(cluster, asked);
        let leaderless = ClusterFacts { leader: None, stays_leaderless: true, ..plain.clone() };
        let mut awaiting = leaderless.clone();
        awaiting
            .members
            .iter_mut()
            .for_each(|it| it.awaits_newer_log = it.is_in_raft && plain.votes(it.node));

        let advices = [plain, leaderless, awaiting].map(|facts| advice(&facts));
        for advice in advices.iter().flatten().filter(|advice| !advice.last_resort.is_empty()) {
            check_one(cluster, advice)?;
        }
    }
    Ok(())
}

fn check_one(cluster: &Cluster, advice: &Advice) -> Result<(), &'static str> {
    let steps = &advice.last_resort;
    let is_saved_in = |steps: &[Step], node| steps.contains(&Step::BackUp(node));
    for (place, step) in steps.iter().enumerate() {
        if let Step::Restore { from, .. } = *step
            && !is_saved_in(&advice.steps, from)
            && !is_saved_in(&steps[..place], from)
        {
            return Err("a last resort restores from no backup");
        }
    }

    let newest =
        cluster.0.iter().filter(|it| it.runs()).map(|it| it.records).max().unwrap_or(Records::Absent);
    let holders = cluster.ids(|it| it.runs() && it.records == newest && newest > Records::Empty);
    let is_only_in_memory = holders.is_disjoint(&cluster.ids(Machine::has_records_on_disk));

    if let Some(stop) = steps.iter().position(|step| matches!(step, Step::Stop(_)))
        && is_only_in_memory
        && !holders.is_empty()
    {
        let (before, after) = steps.split_at(stop);
        let is_restored =
            |node| after.iter().any(|step| matches!(step, Step::Restore { from, .. } if *from == node));
        if !holders.iter().any(|node| is_saved_in(before, *node) && is_restored(*node)) {
            return Err("a last resort stops members, and does not bring their memory back");
        }
    }

    let names_no_member = advice.members.is_empty();
    if (newest < cluster.newest() || names_no_member) && advice.tables_at_risk.is_empty() {
        return Err("a last resort may lose records, and does not name the table");
    }
    Ok(())
}
