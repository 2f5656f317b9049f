//! The rounds. Each begins with new, empty stores, which then take turns at each job.

use std::path::{Path, PathBuf};

use super::embedded_node::EmbeddedNode;
use super::job::Job;
use super::mnesia::Mnesia;
use super::operated_node::OperatedNode;
use super::plan::{Plan, Store};
use super::records::write_csv;
use super::sample::Sample;
use super::sqlite::Sqlite;
use super::tables::Samples;
use crate::Failure;
use crate::report::step;

pub(in crate::figures) async fn take(plan: &Plan) -> Result<(), Failure> {
    let mut stores = plan.stores();
    let mut peers = Vec::new();
    if stores.contains(&Store::Sqlite) {
        peers.push((Store::Sqlite, Sqlite::version().await?));
    }
    if stores.contains(&Store::Mnesia) {
        peers.push((Store::Mnesia, Mnesia::version().await?));
    }

    let inputs = tempfile::tempdir()?;
    let mut samples = Samples::default();
    for round in 1..=plan.rounds {
        step(format!("round {round} of {}", plan.rounds));
        run_round(plan, &stores, inputs.path(), &mut samples).await?;
        // So that no store always has the first turn.
        stores.rotate_left(1);
    }

    print!("{}", samples.tables(plan, &peers));
    Ok(())
}

async fn run_round(
    plan: &Plan,
    stores: &[Store],
    inputs: &Path,
    samples: &mut Samples,
) -> Result<(), Failure> {
    let mut contestants = Vec::new();
    for &store in stores {
        contestants.push((store, Running::start(plan, store, inputs).await?));
    }

    for job in plan.jobs() {
        for (store, running) in contestants.iter_mut().filter(|(store, _)| store.has(job)) {
            let sample = running.sample(job, plan.records_of(*store)).await;
            let sample = sample.map_err(|why| format!("{job}, {store}: {why}"))?;
            step(format!("{job}, {store}: {sample:.3?}"));
            samples.add(*store, job, sample);
        }
    }

    for (_, running) in contestants {
        running.stop().await?;
    }
    Ok(())
}

/// The file with this many records, which the first round writes.
fn csv_file(inputs: &Path, records: u64) -> Result<PathBuf, Failure> {
    let path = std::path::absolute(inputs.join(format!("{records}.csv")))?;
    if !path.try_exists()? {
        write_csv(&path, records)?;
    }
    Ok(path)
}

enum Running {
    Operated(Box<OperatedNode>),
    Embedded(Box<EmbeddedNode>),
    Sqlite(Sqlite),
    Mnesia(Box<Mnesia>),
}

impl Running {
    async fn start(plan: &Plan, store: Store, inputs: &Path) -> Result<Self, Failure> {
        let records = plan.records_of(store);
        let csv = csv_file(inputs, records)?;
        Ok(match store {
            Store::Operated(mode) | Store::Tenth(mode) => {
                Self::Operated(OperatedNode::start(&plan.program, mode, &csv).await?.into())
            }
            Store::Embedded(mode) => Self::Embedded(EmbeddedNode::start(mode, records).await?.into()),
            Store::Sqlite => Self::Sqlite(Sqlite::start(&csv).await?),
            Store::Mnesia => Self::Mnesia(Mnesia::start(&csv).await?.into()),
        })
    }

    async fn sample(&mut self, job: Job, records: u64) -> Result<Sample, Failure> {
        match self {
            Self::Operated(node) => Sample::take(node.as_mut(), job, records).await,
            Self::Embedded(node) => Sample::take(node.as_mut(), job, records).await,
            Self::Sqlite(sqlite) => Sample::take(sqlite, job, records).await,
            Self::Mnesia(mnesia) => Sample::take(mnesia.as_mut(), job, records).await,
        }
    }

    async fn stop(self) -> Result<(), Failure> {
        match self {
            Self::Embedded(node) => node.stop().await,
            Self::Mnesia(mnesia) => mnesia.stop().await?,
            Self::Operated(_) | Self::Sqlite(_) => {}
        }
        Ok(())
    }
}
