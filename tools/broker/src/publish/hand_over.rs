//! Passes the jobs of a member that is gone to the other members of its shared subscription.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::audience::Scope;
use super::fan_out::{Publication, fan_out};
use crate::broker::Broker;
use crate::chunks::transactions;
use crate::clients::jobs::Job;
use crate::mqtt::reason::Reason;
use crate::mqtt::topic::Filter;
use crate::status::Quorum;
use crate::store::messages::{self, Write};
use crate::store::session_tables::SessionTables;
use crate::store::tables::Channel;

const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The jobs that one durable session has in the store.
pub(crate) struct StoredJobs {
    pub(crate) keeper: JobKeeper,
    /// Each with the write that deletes it.
    pub(crate) jobs: Vec<(Job, Write)>,
}

/// Who keeps the stored jobs that no member takes.
pub(crate) enum JobKeeper {
    /// The session has ended.
    Nobody,
    /// The client id of a session without a connection.
    Absent(String),
    /// The connection of a session that has left the jobs' groups.
    Connected(Channel),
}

/// The task for the jobs that were in memory.
pub(crate) async fn run(broker: Arc<Broker>) {
    loop {
        let jobs = broker.orphans.take().await;
        let (mut waiting, mut untaken): (Vec<_>, _) = (jobs.iter().enumerate().collect(), BTreeSet::new());
        while !waiting.is_empty() {
            broker.status.until(Quorum::Present).await;
            if !offer_first(&broker, &mut waiting, &mut untaken).await {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }

        // This ends the loans, so other brokers keep their copies until here.
        let bytes = jobs.iter().map(|job| job.message.bytes()).sum();
        for (position, job) in jobs.into_iter().enumerate() {
            if untaken.contains(&position) {
                return_to_leaver(&broker, job);
            }
        }
        broker.orphans.finish(bytes);
    }
}

/// If the client has gone meanwhile, the job is offered again, also to the members that are away.
fn return_to_leaver(broker: &Broker, mut job: Job) {
    let Some(leaver) = job.leaver.take() else { return };
    if let Some(job) = leaver.client.mailbox.return_job(job, leaver.terms) {
        broker.counters.messages_dropped.add(Reason::NoMember, broker.orphans.add(vec![job]));
    }
}

/// Offers the first jobs to other members, and removes those that need no further attempt. Returns false after a failure.
/// Each job has its position, which enters `untaken` if no member has got the job.
///
/// No publisher repeats these jobs, so the loss of the quorum must not end the attempt.
async fn offer_first(
    broker: &Broker,
    waiting: &mut Vec<(usize, &Job)>,
    untaken: &mut BTreeSet<usize>,
) -> bool {
    let publication = |(_, job): &(usize, &Job)| {
        let scope = if job.leaver.is_some() { Scope::LeftJob } else { Scope::Job };
        Publication::within(Arc::clone(&job.message), scope(Arc::clone(&job.share)))
    };
    let mut batch: Vec<_> = waiting.iter().map(publication).collect();

    let routed = fan_out(broker, &mut batch, true, None, None).await;
    let count = routed.unwrap_or(batch.len());
    let are_taken: Vec<_> = batch.iter().map(Publication::is_taken).collect();
    let writes: Vec<_> = batch.drain(..count).flat_map(|publication| publication.writes).collect();
    let committed = messages::commit_until_outcome(&broker.node, &writes).await.map_err(Reason::from);

    let mut again = Vec::new();
    let failure = routed.and(committed).err();
    for ((position, job), is_taken) in waiting.drain(..count).zip(are_taken) {
        // After a failure a member may have any of these jobs, and only QoS 1 allows a job twice.
        match failure {
            None => untaken.extend((!is_taken).then_some(position)),
            Some(Reason::Unavailable) if job.message.qos == 1 => again.push((position, job)),
            Some(_) if job.leaver.is_some() && job.message.qos == 1 => drop(untaken.insert(position)),
            Some(reason) => broker.counters.messages_dropped.add(reason, 1),
        }
    }
    waiting.splice(..0, again);
    failure.is_none()
}

/// A job leaves one queue and enters another in the same transaction. `tables` are those in which the jobs were found.
pub(crate) async fn move_stored(
    broker: &Broker,
    tables: Option<SessionTables>,
    StoredJobs { keeper, jobs }: StoredJobs,
) -> Result<(), Reason> {
    let (scope, holder): (fn(Arc<Filter>) -> Scope, _) = match &keeper {
        JobKeeper::Nobody => (Scope::Job, None),
        JobKeeper::Absent(client) => (Scope::SpareJob, Some((client.as_str(), None))),
        JobKeeper::Connected(channel) => {
            (Scope::SpareJob, Some((channel.client.as_str(), Some(channel.connection))))
        }
    };
    let (mut batch, mut deletions) = (Vec::new(), Vec::new());
    for (Job { message, share, .. }, deletion) in jobs {
        batch.push(Publication::within(message, scope(share)));
        deletions.push(deletion);
    }
    while !batch.is_empty() {
        let (routed, mut writes) = (fan_out(broker, &mut batch, true, None, None).await?, Vec::new());
        for (publication, deletion) in batch.drain(..routed).zip(deletions.drain(..routed)) {
            if holder.is_none() || publication.is_taken() {
                writes.extend(publication.writes.into_iter().chain([deletion]));
            }
        }
        for chunk in transactions(&writes) {
            let moved = messages::commit_moves(&broker.node, holder, tables, chunk);
            broker.status.unless_lost(moved).await?;
        }
    }
    Ok(())
}
