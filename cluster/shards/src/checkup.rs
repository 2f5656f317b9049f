//! One look at the home and all shards, from which the status and the metrics are made.

use std::time::Duration;

use futures::future::join_all;
use tabularaft::admin::protocol::{LISTING_ITEMS_MAX, NameFilter};

use crate::definitions::lacks;
use crate::error::ShardError;
use crate::mover::MOVER_SINGLETON;
use crate::records::{Catalog, Move, ONLY, Report};
use crate::routing::Route;
use crate::shards::Shards;
use crate::survey::Survey;

/// How long a cluster may take to answer.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(3);
/// A healthy move seals its slots for less than these pauses together.
const PAUSES_MAX: u32 = 10;
const PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Checkup {
    pub(crate) catalog: Catalog,
    /// False at a restored or recovered home, which asks no shard.
    pub(crate) is_home_reconciled: bool,
    pub(crate) survey: Survey,
    /// The slots that certainly have no holder.
    pub(crate) unheld: Vec<u16>,
    /// The slots that certainly have several holders.
    pub(crate) doubled: Vec<u16>,
    /// One fault for each listed table that a shard with slots lacks.
    pub(crate) missing_parts: Vec<String>,
    /// The moves that have not ended; the first one runs.
    pub(crate) moves: Vec<Move>,
    /// What the mover says about the first move.
    pub(crate) report: Report,
    /// Why the first move makes no progress.
    pub(crate) stuck: Option<String>,
}

impl Checkup {
    /// Looks again while a move is in its last moments, so that a healthy move shows no fault.
    pub(crate) async fn of(shards: &Shards) -> Result<Self, ShardError> {
        let mut pauses = 0;
        loop {
            let mut checkup = Self::of_catalog(shards).await?;
            if !checkup.is_home_reconciled {
                return Ok(checkup);
            }

            let is_certain = checkup.survey_slots(shards).await?;
            let is_handing_over = checkup.catalog.attempt.is_some() && checkup.sealed().next().is_some();
            let may_pass = (!is_certain || is_handing_over) && checkup.survey.silent.is_empty();
            if !may_pass || pauses == PAUSES_MAX {
                checkup.find_missing_parts().await;
                checkup.ask_mover(shards).await;
                return Ok(checkup);
            }
            pauses += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Each shard that has sealed slots, with those slots.
    pub(crate) fn sealed(&self) -> impl Iterator<Item = (&str, &[u16])> {
        let answered = self.survey.answered.iter();
        answered
            .map(|(name, route)| (name.as_str(), route.known.holding.sealed.as_slice()))
            .filter(|(_, slots)| !slots.is_empty())
    }

    async fn of_catalog(shards: &Shards) -> Result<Self, ShardError> {
        let (catalog, is_home_reconciled) = shards.router.stored_catalog().await?;
        Ok(Self {
            catalog: catalog.record,
            is_home_reconciled,
            survey: Survey { answered: Default::default(), silent: Default::default() },
            unheld: Vec::new(),
            doubled: Vec::new(),
            missing_parts: Vec::new(),
            moves: Vec::new(),
            report: Report::default(),
            stuck: None,
        })
    }

    /// Returns false if slots may have moved between the answers of two shards, which then say nothing about the holders.
    async fn survey_slots(&mut self, shards: &Shards) -> Result<bool, ShardError> {
        self.survey = shards.survey_within(ANSWER_WITHIN).await;
        let (after, _) = shards.router.stored_catalog().await?;
        let is_certain = after.record.epoch == self.catalog.epoch;
        if is_certain {
            self.unheld = self.survey.unheld(&self.catalog);
            self.doubled = self.survey.doubled(&self.catalog);
        }
        Ok(is_certain)
    }

    async fn find_missing_parts(&mut self) {
        let asked: Vec<_> =
            self.survey.answered.values().map(|route| missing_parts(route, &self.catalog)).collect();
        self.missing_parts = join_all(asked).await.concat();
    }

    async fn ask_mover(&mut self, shards: &Shards) {
        self.moves = self.catalog.moves.clone();
        if self.moves.is_empty() {
            self.moves.extend(self.catalog.attempt.clone());
        }
        if self.moves.is_empty() {
            return;
        }

        let home = shards.router.home.with_timeout(ANSWER_WITHIN);
        let report = async { home.table::<Report>().await?.get(ONLY).await };
        self.report = report.await.ok().flatten().unwrap_or_default();
        // The report of a mover that has died stays as it was.
        self.stuck = match tokio::time::timeout(ANSWER_WITHIN, is_mover_running(shards)).await {
            Ok(Ok(true)) => self.report.problem.clone(),
            Ok(Ok(false)) => Some(
                "no mover runs; start a home node with `store-admin node run`, or with a program that spawns `run_mover`"
                    .to_owned(),
            ),
            Ok(Err(error)) => Some(format!("the home cluster does not say whether a mover runs: {error}")),
            Err(_) => Some("the home cluster does not say whether a mover runs".to_owned()),
        };
    }
}

/// A shard that has just stopped answering is reported by the next survey.
async fn missing_parts(route: &Route, catalog: &Catalog) -> Vec<String> {
    if route.known.holding.held().next().is_none() {
        return Vec::new();
    }
    let Ok(Ok(parts)) = tokio::time::timeout(ANSWER_WITHIN, route.shard.part_names()).await else {
        return Vec::new();
    };
    let missing = catalog.tables.keys().filter(|table| !parts.contains(*table));
    missing.map(|table| lacks(&route.shard, table)).collect()
}

async fn is_mover_running(shards: &Shards) -> Result<bool, ShardError> {
    let filter = NameFilter { prefix: MOVER_SINGLETON.to_owned(), after: None, limit: LISTING_ITEMS_MAX };
    let listing = shards.router.home.admin().await?.singletons(filter).await?;
    Ok(listing.items.iter().any(|singleton| singleton.name == MOVER_SINGLETON && singleton.running.is_some()))
}
