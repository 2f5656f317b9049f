//! Runs one mover in the home cluster.

use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::singletons::SingletonContext;
use tabularaft::{Backoff, Node};

use super::attempt::Attempt;
use crate::error::ShardError;
use crate::records::{Catalog, ONLY, Report};
use crate::shards::Shards;

/// How often a node looks whether its cluster has become a home.
const LOOK_EVERY: Duration = Duration::from_secs(1);
const REPORT_EVERY: Duration = Duration::from_millis(250);
const RETRY_MAX: Duration = Duration::from_secs(10);

/// Lets this member of a home cluster move slots, until it stops. Spawn it on several members: one at a time works, as the singleton
/// `tabularaft-shards`. `store-admin node run` does so. It writes nothing in a cluster that is no home.
///
/// # Cancel safety
/// If the future is dropped, another mover finishes or undoes the move.
pub async fn run_mover(node: Node) {
    let offer = async {
        let mut singleton = None;
        loop {
            if node.table::<Catalog>().is_err() {
                singleton = None;
            } else if singleton.is_none() {
                singleton = node.singleton("tabularaft-shards", work).ok();
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    };
    // Both arms only wait.
    tokio::select! {
        _ = node.when_stopped() => {}
        () = offer => {}
    }
}

async fn work(context: SingletonContext) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let node = context.node();
    let shards = Shards::of(&node.client()).await?;
    let reports = node.remote_table::<Report>().await?;
    let report = Mutex::new(Report::default());
    let moving = async {
        let mut backoff = Backoff::new(REPORT_EVERY, RETRY_MAX);
        loop {
            if shards.router.catalog().await.is_ok_and(|catalog| catalog.record.check_idle().is_err()) {
                let outcome = shards.attempt(&report).await;
                let Err(error) = outcome else { continue };
                tracing::warn!(%error, "slots were not moved, it is tried again");
                report.lock().problem = Some(error.to_string());
                if tokio::time::timeout(backoff.pause(), shards.changed()).await.is_ok() {
                    report.lock().problem = None;
                }
            } else {
                *report.lock() = Report::default();
                backoff = Backoff::new(REPORT_EVERY, RETRY_MAX);
                tokio::time::sleep(REPORT_EVERY).await;
            }
        }
    };
    // Apart from the move, so that sealed slots never wait for the home cluster.
    let reporting = async {
        let mut written = None;
        loop {
            let now = report.lock().clone();
            if written.as_ref() != Some(&now) {
                written = reports.insert(&now).await.ok().map(|_| now);
            }
            tokio::time::sleep(REPORT_EVERY).await;
        }
    };
    // The two loops never end. The next mover finishes or undoes an attempt that is dropped.
    tokio::select! {
        biased;
        () = context.stopping() => Ok(()),
        never = moving => never,
        never = reporting => never,
    }
}

impl Shards {
    /// One attempt of a mover beside the singleton, for tests.
    ///
    /// # Cancel safety
    /// If the future is dropped, a part may be done; the same call completes it.
    #[doc(hidden)]
    pub async fn interfere(&self) -> Result<(), ShardError> {
        self.attempt(&Mutex::default()).await
    }

    /// Waits until the catalog changes.
    async fn changed(&self) {
        let version = || async { self.router.catalog().await.ok().map(|catalog| catalog.version) };
        let before = version().await;
        while version().await == before {
            tokio::time::sleep(REPORT_EVERY).await;
        }
    }

    /// Ends the attempt that an earlier mover has left, or makes a new one.
    async fn attempt(&self, report: &Mutex<Report>) -> Result<(), ShardError> {
        let mut catalog = self.catalog().await?;
        let is_new = catalog.record.attempt.is_none();
        let Some(wanted) = catalog.record.attempt.as_ref().or(catalog.record.moves.first()).cloned() else {
            return Ok(());
        };
        let source = self.router.shard(&wanted.from)?;
        let target = self.router.shard(&wanted.to)?;
        if is_new {
            // An attempt can be ended only with both shards. And the home cluster may have been restored from a backup.
            let decided = source.read().await?.holding.decided.max(target.read().await?.holding.decided);
            catalog.record.epoch = catalog.record.epoch.max(decided) + 1;
            catalog.record.attempt = Some(wanted.clone());
            self.save(&catalog).await?;
        }
        let epoch = catalog.record.epoch;
        let attempt =
            Attempt { epoch, source, target, slots: &wanted.slots, tables: &catalog.record.tables, report };
        let cancelled = async {
            while !self.router.catalog().await.is_ok_and(|now| now.record.moves.is_empty()) {
                tokio::time::sleep(REPORT_EVERY).await;
            }
        };
        // The attempt may be dropped at any point, as if its mover had died.
        let made = tokio::select! {
            biased;
            made = attempt.make(), if is_new => made,
            () = cancelled, if is_new => Ok(()),
            else => Ok(()),
        };
        let has_moved = attempt.settle().await?;
        let end = |catalog: &mut Catalog| {
            if catalog.epoch == epoch && catalog.attempt.take().is_some() && has_moved {
                catalog.moves.retain(|other| *other != wanted);
            }
        };
        self.router.catalogs.modify(ONLY, end).await?;
        if has_moved {
            *report.lock() = Report::default();
            return Ok(());
        }
        made
    }
}
