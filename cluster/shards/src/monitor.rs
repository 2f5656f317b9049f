//! Keeps the state of the shards in the metrics of a home node. Each node checks for itself, so that the alerts depend neither
//! on the home's quorum nor on a running mover.

use std::convert::Infallible;
use std::time::Duration;

use tabularaft::Node;
use tabularaft::internal::ShardsFigures;

use crate::checkup::Checkup;
use crate::error::ShardError;
use crate::shards::Shards;

const CHECK_EVERY: Duration = Duration::from_secs(2);

/// Checks the shards for as long as it is polled.
pub(crate) async fn watch(node: &Node) -> Infallible {
    let mut monitor = Monitor { node, shards: None };
    loop {
        let figures = monitor.check().await.unwrap_or_else(|error| {
            tracing::debug!(%error, "the shards were not checked");
            None
        });
        node.note_shards(figures);
        tokio::time::sleep(CHECK_EVERY).await;
    }
}

struct Monitor<'a> {
    node: &'a Node,
    /// Kept from a check that has succeeded, for its connections.
    shards: Option<Shards>,
}

impl Monitor<'_> {
    /// `None` in a cluster that is no home.
    async fn check(&mut self) -> Result<Option<ShardsFigures>, ShardError> {
        let kept = self.shards.take();
        if !self.node.is_home_of_shards() {
            return Ok(None);
        }

        let shards = match kept {
            Some(shards) => shards,
            None => Shards::of(&self.node.client()).await?,
        };
        let checkup = Checkup::of(&shards).await?;
        self.shards = Some(shards);
        Ok(Some(figures_of(&checkup)))
    }
}

impl Drop for Monitor<'_> {
    /// The last figures of a watcher that has ended must not stay.
    fn drop(&mut self) {
        self.node.note_shards(None);
    }
}

fn figures_of(checkup: &Checkup) -> ShardsFigures {
    let mut figures = ShardsFigures::default();
    figures.is_unreconciled = !checkup.is_home_reconciled || !checkup.catalog.unreconciled.is_empty();
    figures.is_move_stuck = checkup.stuck.is_some();
    figures.unheld_slots = checkup.unheld.len() as u64;
    figures.doubled_slots = checkup.doubled.len() as u64;

    for (name, route) in &checkup.survey.answered {
        figures.sealed_slots.insert(name.clone(), Some(route.known.holding.sealed.len() as u64));
    }
    for name in checkup.survey.silent.keys() {
        figures.sealed_slots.insert(name.clone(), None);
    }
    figures
}
