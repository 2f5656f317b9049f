//! The state of the shards, and a check of it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use serde::Serialize;
use tabularaft::remote::raw::{self, SLOTS, Slotted};

use crate::definitions::Definitions;
use crate::error::ShardError;
use crate::records::{Catalog, Holding, Move, ONLY, Report};
use crate::routing::Shard;
use crate::shards::Shards;

const ANSWER: Duration = Duration::from_secs(3);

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
    /// Asks each shard, for up to 3 s.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn status(&self) -> Result<Status, ShardError> {
        let home = self.router.home.with_timeout(ANSWER);
        let has_quorum = raw::linearize(&home).await.is_ok();
        let catalog = self.router.catalog().await?.record;
        let mut asked = Vec::new();
        for shard in self.router.shards() {
            let catalog = &catalog;
            asked.push(async move { describe(&shard, catalog).await });
        }
        let shards = join_all(asked).await;
        let Catalog { epoch, tables, attempt, moves, .. } = catalog;
        let moves = if moves.is_empty() { Vec::from_iter(attempt) } else { moves };
        let report = async { home.table::<Report>().await?.get(ONLY).await }
            .await
            .ok()
            .flatten()
            .filter(|_| !moves.is_empty())
            .unwrap_or_default();
        let problem = if has_quorum {
            report.problem
        } else {
            Some("the home cluster has no quorum, so no slots are moved".to_owned())
        };
        Ok(Status {
            epoch,
            shards,
            tables,
            moves,
            step: Some(report.step).filter(|step| !step.is_empty()),
            records_copied: report.records,
            problem,
        })
    }

    /// The newest [`Status::epoch`]. No move has begun between two calls that return the same.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn epoch(&self) -> Result<u64, ShardError> {
        Ok(self.catalog().await?.record.epoch)
    }

    /// Checks that exactly one shard serves each slot, that no shard has records of other slots, and that all define
    /// each table alike. Returns what is wrong.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn verify(&self) -> Result<Vec<String>, ShardError> {
        let catalog = self.idle_catalog().await?.record;
        let mut faults = Vec::new();
        let mut definitions = Definitions::default();
        let mut holdings = Vec::new();
        for shard in self.router.shards() {
            let holding = shard.read().await?.holding.clone();
            let name = &shard.name;
            if !holding.sealed.is_empty() || holding.is_importing {
                faults.push(format!("shard {name} is in a move that the home cluster does not know"));
            }
            for (table, fields) in &catalog.tables {
                let strays =
                    shard.count(table, Some(Slotted::new(*fields as usize, holding.others()))).await?;
                if strays > 0 {
                    faults.push(format!(
                        "shard {name} has {strays} records of table {table} in slots that it does not hold"
                    ));
                }
                if holding.held().next().is_some() {
                    faults.extend(definitions.fault(&shard, table, *fields as usize).await?);
                }
            }
            holdings.push(holding);
        }
        let mut by_holders = BTreeMap::<Vec<&str>, usize>::new();
        for slot in 0..SLOTS {
            *by_holders
                .entry(
                    holdings
                        .iter()
                        .filter(|it| it.epoch(slot) > 0)
                        .map(|it: &Holding| it.name.as_str())
                        .collect(),
                )
                .or_default() += 1;
        }
        for (holders, slots) in by_holders.into_iter().filter(|(holders, _)| holders.len() != 1) {
            faults.push(format!(
                "{slots} slots are held by {}",
                if holders.is_empty() { "no shard".to_owned() } else { holders.join(" and ") }
            ));
        }
        match self.epoch().await? == catalog.epoch {
            true => Ok(faults),
            false => Err(ShardError::Busy("slots were moved meanwhile; try again".to_owned())),
        }
    }
}

async fn describe(shard: &Shard, catalog: &Catalog) -> ShardStatus {
    let mut status = ShardStatus {
        name: shard.name.clone(),
        cluster: shard.listed.cluster.clone(),
        seeds: shard.listed.seeds.clone(),
        draining: catalog.shards.get(&shard.name).is_some_and(|listed| listed.is_draining),
        ..ShardStatus::default()
    };
    let asked = async {
        let known = shard.read().await?;
        status.slots = Some(known.holding.held().count());
        status.sealed = known.holding.sealed.len();
        for table in catalog.tables.keys() {
            status.records += shard.count(table, None).await?;
        }
        Ok::<(), ShardError>(())
    };
    status.problem = match tokio::time::timeout(ANSWER, asked).await {
        Ok(asked) => asked.err().map(|error| error.to_string()),
        Err(_) => Some("it has no quorum, or does not answer".to_owned()),
    };
    status
}
