//! Passes the jobs of a member that is gone to the other members of its shared subscription.

use std::sync::Arc;

use super::audience::Scope;
use super::fan_out::{Publication, fan_out, publish_own};
use crate::broker::Broker;
use crate::chunks::transactions;
use crate::clients::jobs::Job;
use crate::mqtt::reason::Reason;
use crate::status::Quorum;
use crate::store::messages::{self, Write};
use crate::store::session_tables::SessionTables;

/// The jobs that one durable session has in the store.
pub(crate) struct StoredJobs {
    /// The client, if the session still exists. It keeps the jobs that no connected member takes.
    pub(crate) absent: Option<String>,
    /// Each with the write that deletes it.
    pub(crate) jobs: Vec<(Job, Write)>,
}

/// The task for the jobs that were in memory.
pub(crate) async fn run(broker: Arc<Broker>) {
    loop {
        let jobs = broker.orphans.take().await;
        broker.status.until(Quorum::Present).await;
        let publication =
            |job: &Job| Publication::within(Arc::clone(&job.message), Scope::Job(Arc::clone(&job.share)));
        publish_own(&broker, jobs.iter().map(publication).collect()).await;
        broker.orphans.finish(jobs);
    }
}

/// A job leaves one queue and enters another in the same transaction. `tables` are those in which the jobs were found.
pub(crate) async fn move_stored(
    broker: &Broker,
    tables: Option<SessionTables>,
    StoredJobs { absent, jobs }: StoredJobs,
) -> Result<(), Reason> {
    let scope = if absent.is_some() { Scope::SpareJob } else { Scope::Job };
    let (mut batch, mut deletions) = (Vec::new(), Vec::new());
    for (Job { message, share, .. }, deletion) in jobs {
        batch.push(Publication::within(message, scope(share)));
        deletions.push(deletion);
    }
    while !batch.is_empty() {
        let (routed, mut writes) = (fan_out(broker, &mut batch, true, None, None).await?, Vec::new());
        for (publication, deletion) in batch.drain(..routed).zip(deletions.drain(..routed)) {
            if absent.is_none() || publication.is_taken() {
                writes.extend(publication.writes.into_iter().chain([deletion]));
            }
        }
        for chunk in transactions(&writes) {
            let moved = messages::commit_moves(&broker.node, absent.as_deref(), tables, chunk);
            broker.status.unless_lost(moved).await?;
        }
    }
    Ok(())
}
