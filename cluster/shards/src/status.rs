//! The state of the shards.

use std::collections::BTreeMap;

use futures::future::join_all;
use serde::Serialize;
use tabularaft::internal::raw::{self, UntypedTable as _};

use crate::checkup::{ANSWER_WITHIN, Checkup};
use crate::definitions::disagreement;
use crate::error::ShardError;
use crate::records::{Catalog, Listed, Move};
use crate::routing::Shard;
use crate::shards::Shards;

const SILENT: &str = "it has no quorum, or does not answer";
const HOME_WITHOUT_QUORUM: &str = "the home cluster has no quorum, so no slots are moved";

/// The shards and their moves.
#[derive(Debug, Clone, Serialize)]
#[non_exhaustive]
pub struct Status {
    /// It grows with each attempt to move slots.
    pub epoch: u64,
    /// The shards, by their names.
    pub shards: Vec<ShardStatus>,
    /// The tables, each with the number of fields of its partition key.
    pub tables: BTreeMap<String, u32>,
    /// The moves that have not ended; the first one runs.
    pub moves: Vec<Move>,
    /// What the mover last did for that one.
    pub step: Option<String>,
    /// How many records it has copied.
    pub records_copied: u64,
    /// Why its last attempt has failed.
    pub problem: Option<String>,
    /// What is wrong, each with the way out: an unreachable shard, sealed slots, a stuck move, slots with no holder or with two,
    /// a cluster that must be reconciled, or a home cluster without a quorum. The shards are ready if the list is empty.
    pub faults: Vec<String>,
}

/// One shard.
#[derive(Debug, Clone, Default, Serialize)]
#[non_exhaustive]
pub struct ShardStatus {
    /// Its name.
    pub name: String,
    /// The id of its cluster.
    pub cluster: String,
    /// The addresses at which clients begin.
    pub seeds: Vec<String>,
    /// Whether it gives up its slots.
    pub draining: bool,
    /// How many slots it holds, if it answers.
    pub slots: Option<usize>,
    /// How many of them it does not serve until the move is finished or undone.
    pub sealed: usize,
    /// Its records in all tables, also those that are being moved.
    pub records: u64,
    /// Why it has not answered.
    pub problem: Option<String>,
}

/// # Status
impl Shards {
    /// Asks each shard, and gives it 3 s for each answer. A home cluster that must be reconciled asks no shard, and lists no move.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn status(&self) -> Result<Status, ShardError> {
        let has_quorum = raw::linearize(&self.router.home.with_timeout(ANSWER_WITHIN)).await.is_ok();
        let checkup = Checkup::of(self).await?;
        let mut described = Vec::new();
        for (name, listed) in &checkup.catalog.shards {
            described.push(describe(name, listed, &checkup));
        }
        let shards = join_all(described).await;

        let mut faults = checkup.faults();
        // A shard that has stopped answering has a fault of its own.
        faults.extend(
            tokio::time::timeout(ANSWER_WITHIN, differing_fields(&checkup)).await.unwrap_or_default(),
        );
        let uncounted = shards.iter().filter(|shard| shard.slots.is_some());
        faults.extend(uncounted.filter_map(|shard| {
            Some(format!(
                "the records of shard {} cannot be counted: {}; run `store-admin cluster status` at that shard",
                shard.name,
                shard.problem.as_ref()?
            ))
        }));
        if !has_quorum {
            faults.insert(
                0,
                format!("{HOME_WITHOUT_QUORUM}; `store-admin cluster status` names the missing voters"),
            );
        }

        let Checkup { catalog, moves, report, .. } = checkup;
        Ok(Status {
            epoch: catalog.epoch,
            shards,
            tables: catalog.tables,
            moves,
            step: Some(report.step).filter(|step| !step.is_empty()),
            records_copied: report.records,
            problem: if has_quorum { report.problem } else { Some(HOME_WITHOUT_QUORUM.to_owned()) },
            faults,
        })
    }

    /// The newest [`Status::epoch`]. No move has begun between two calls that return the same.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn epoch(&self) -> Result<u64, ShardError> {
        Ok(self.catalog().await?.record.epoch)
    }
}

/// Scans and backups fail while two shards with slots encode a table in different ways.
async fn differing_fields(checkup: &Checkup) -> Vec<String> {
    let mut holders = Vec::from_iter(checkup.survey.answered.values());
    holders.retain(|route| route.known.holding.held().next().is_some());

    let mut faults = Vec::new();
    for table in checkup.catalog.tables.keys() {
        let opening: Vec<_> = holders.iter().map(|route| route.shard.part(table)).collect();
        let parts = join_all(opening).await.into_iter().zip(&holders);
        let mut shapes = parts.filter_map(|(part, route)| Some((&route.shard.name, part.ok()??.shape())));
        if let Some((here, ours)) = shapes.next()
            && let Some((there, theirs)) = shapes.find(|(_, other)| !other.layout.encodes_as(&ours.layout))
        {
            faults.extend(disagreement(table, (here, &ours), (there, &theirs)));
        }
    }
    faults
}

async fn describe(name: &str, listed: &Listed, checkup: &Checkup) -> ShardStatus {
    let mut status = ShardStatus {
        name: name.to_owned(),
        cluster: listed.cluster.clone(),
        seeds: listed.seeds.clone(),
        draining: listed.is_draining,
        ..ShardStatus::default()
    };
    let Some(route) = checkup.survey.answered.get(name) else {
        let error = checkup.survey.silent.get(name);
        status.problem = Some(error.map_or_else(|| "it was not asked".to_owned(), ToString::to_string));
        return status;
    };

    status.slots = Some(route.known.holding.held().count());
    status.sealed = route.known.holding.sealed.len();
    match tokio::time::timeout(ANSWER_WITHIN, count_records(&route.shard, &checkup.catalog)).await {
        Ok(Ok(records)) => status.records = records,
        Ok(Err(error)) => status.problem = Some(error.to_string()),
        Err(_) => status.problem = Some(SILENT.to_owned()),
    }
    status
}

async fn count_records(shard: &Shard, catalog: &Catalog) -> Result<u64, ShardError> {
    let mut records = 0;
    for table in catalog.tables.keys() {
        records += shard.count(table, None).await?;
    }
    Ok(records)
}
