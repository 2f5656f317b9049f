//! The time of day for jobs. A run is recorded for all nodes, so one that a wrong clock begins early would postpone the job
//! everywhere. The node therefore compares its clock with those of the voters, and follows their majority.

use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::runtime;
use tabularaft_schema::__private::LeanSort;

use super::local::ClockComparison;
use crate::membership::roster::details;
use crate::node::shared::NodeShared;

/// Clocks that differ by less agree. It also covers the time that an answer takes.
const TOLERANCE_MS: u64 = 5_000;
const COMPARE_EVERY_MS: u64 = 60_000;
const ANSWER_MS: u64 = 500;

/// Milliseconds since 1970.
pub(crate) async fn now(node: &NodeShared) -> u64 {
    let mut last = node.coordination.singletons.clock.lock().await;
    loop {
        let own_unix_ms = runtime::unix_ms();
        if let Some(comparison) = last.filter(|comparison| comparison.still_holds(own_unix_ms)) {
            return own_unix_ms.saturating_add_signed(comparison.correction_ms);
        }
        let at = runtime::now();
        let correction_ms = correction_ms(differences_ms(node, own_unix_ms).await);
        if correction_ms != 0 {
            tracing::warn!(correction_ms, "the clock of this node is wrong; its jobs follow the other nodes");
        }
        *last = Some(ClockComparison { at, own_unix_ms, correction_ms });
    }
}

impl ClockComparison {
    /// Whether it is recent, and the clock has not jumped since.
    fn still_holds(&self, own_unix_ms: u64) -> bool {
        let age_ms = (runtime::now() - self.at).as_millis() as u64;
        age_ms < COMPARE_EVERY_MS && own_unix_ms.abs_diff(self.own_unix_ms + age_ms) < TOLERANCE_MS
    }
}

/// By how much the clock of each other voter that answers is ahead.
async fn differences_ms(node: &NodeShared, own_unix_ms: u64) -> Vec<i64> {
    let Some(replica) = node.replica() else { return Vec::new() };
    let voters = tabularaft_engine::raft::voters_of(&replica.store.view());
    let is_asked = |id| {
        id != replica.node() && voters.contains_key(&id) && !node.membership.reachability.is_unreachable(id)
    };
    let asked = replica.peers.members().into_iter().filter(|member| is_asked(member.id));
    let within_ms = replica.config.patience_ms(ANSWER_MS).min(TOLERANCE_MS);
    let reports = join_all(asked.map(|member| details::of_other(&replica, member, within_ms))).await;
    reports.iter().filter_map(|report| Some(report.unix_ms?.wrapping_sub(own_unix_ms) as i64)).collect()
}

/// The median of all clocks. Of two in the middle, the one closer to this node's counts.
fn correction_ms(mut differences_ms: Vec<i64>) -> i64 {
    differences_ms.push(0);
    differences_ms.lean_sort();
    let middle =
        [(differences_ms.len() - 1) / 2, differences_ms.len() / 2].map(|at| differences_ms.get(at).copied());
    let median = middle.into_iter().flatten().min_by_key(|ms| ms.unsigned_abs());
    median.filter(|ms| ms.unsigned_abs() >= TOLERANCE_MS).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_majority_of_clocks_corrects_this_one() {
        for (differences, correction) in [
            (vec![], 0),
            (vec![-90_000], 0),
            (vec![20, -90_000], 0),
            (vec![-4_000, -4_100], 0),
            (vec![-90_000, -90_020], -90_000),
            (vec![90_000, 90_020, 10], 0),
            (vec![90_000, 90_020, 90_010], 90_000),
        ] {
            assert_eq!(correction_ms(differences.clone()), correction, "{differences:?}");
        }
    }
}
