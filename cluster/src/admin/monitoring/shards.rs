//! The figures of the shards whose home this cluster is. `tabularaft-shards` finds them out, and the node only keeps them, so
//! that a scrape asks no other node.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::runtime;
use tabularaft_schema::__private::shard_tables;
use tabularaft_store::View;

/// Several checks in which every request runs into its time limit.
const FRESH_FOR: Duration = Duration::from_secs(30);

/// What a member of a home cluster has last seen of the shards. Not public API: programs read
/// [`Metrics::families`](super::Metrics::families).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ShardsFigures {
    /// Whether the home or a shard waits for a reconciliation.
    pub is_unreconciled: bool,
    /// Each shard with the number of its sealed slots; `None` if the shard does not answer. An unreconciled home asks no shard.
    pub sealed_slots: BTreeMap<String, Option<u64>>,
    /// Whether a move is queued, and fails or has no mover.
    pub is_move_stuck: bool,
    /// The slots that no shard holds.
    pub unheld_slots: u64,
    /// The slots that several shards hold.
    pub doubled_slots: u64,
}

/// The last figures, and when they were noted.
#[derive(Default)]
pub(crate) struct NotedShards(Mutex<Option<(Instant, ShardsFigures)>>);

impl NotedShards {
    pub(super) fn note(&self, figures: Option<ShardsFigures>) {
        *self.0.lock() = figures.map(|figures| (runtime::now(), figures));
    }

    /// Older figures are left out, because a check that hangs must not look like healthy shards.
    pub(super) fn fresh_at(&self, now: Instant) -> Option<ShardsFigures> {
        let (noted_at, figures) = self.0.lock().clone()?;
        (now.saturating_duration_since(noted_at) <= FRESH_FOR).then_some(figures)
    }
}

/// A learner may lack its copy of the catalog.
pub(super) fn is_home(view: &View) -> bool {
    let catalog = view.schema().table(shard_tables::CATALOG);
    catalog.is_some_and(|table| view.table(table.id).is_none_or(|copy| !copy.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_that_are_not_renewed_expire() {
        let noted_at = runtime::now();
        let noted = NotedShards(Mutex::new(Some((noted_at, ShardsFigures::default()))));
        assert!(noted.fresh_at(noted_at + FRESH_FOR).is_some());
        assert!(noted.fresh_at(noted_at + 2 * FRESH_FOR).is_none());
    }
}
