//! Attends to sessions without a connection, and deletes what has expired or belonged to a session that has ended.
//!
//! So a session ends by the deletion of one record, whatever it holds. One broker sweeps. Two at once do no harm, since
//! each change is conditional.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use tabularaft::schema::CompoundKey;
use tabularaft::{ReadError, ReadView, Record};
use tokio::time::Instant;

use super::absences::SeenAbsences;
use super::job_holders::JobHolders;
use super::stored_jobs::FoundJobs;
use crate::broker::{Broker, SESSION_WRITES_MAX};
use crate::chunks::CHUNK_RECORDS;
use crate::clock::ExpiryClock;
use crate::mqtt::message::Delivery;
use crate::mqtt::reason::Reason;
use crate::publish::hand_over::move_stored;
use crate::publish::wills::update_session;
use crate::routing::service::SERVICE;
use crate::runtime;
use crate::status::Quorum;
use crate::store::messages::Write;
use crate::store::retained;
use crate::store::session_tables::SessionTables;
use crate::store::tables::{Ban, Channel, InFlight, Queued, Retained, Session, Subscription};

const PAUSE_MIN: Duration = Duration::from_millis(250);
/// On a busy machine a scan takes long without using a core, and wills must not wait for 20 times that.
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// The pause after a scan as a multiple of its duration: scans of up to 250 ms take 5 % of a core at most.
const PAUSE_FACTOR: u32 = 20;

#[derive(Default)]
struct Findings {
    /// The tables that were scanned.
    tables: Option<SessionTables>,
    /// The client ids of sessions that have to change.
    due: Vec<String>,
    absences: Arc<SeenAbsences>,
    job_holders: Arc<JobHolders>,
    /// Only a restore uses their keys again, so these need no condition but `tables`.
    deletions: Vec<Write>,
    /// How many of the deletions are of messages that have expired, and of jobs that were sent with QoS 2.
    expired: usize,
    jobs_lost: usize,
    jobs: FoundJobs,
    retained: Vec<Retained>,
    bans: Vec<Ban>,
}

pub(super) async fn run(broker: Arc<Broker>) {
    let mut scan_time = Duration::ZERO;
    let (mut absences, mut job_holders) = (Arc::default(), Arc::default());
    loop {
        tokio::time::sleep((scan_time * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        broker.status.until(Quorum::Present).await;
        if !matches!(broker.node.resolve(SERVICE), Ok(Some(first)) if first.node == *broker.node.name()) {
            continue;
        }

        let started = Instant::now();
        let scanning = Arc::clone(&broker);
        let (former, former_holders) = (Arc::clone(&absences), Arc::clone(&job_holders));
        let findings = runtime::blocking(move || {
            scan(&scanning.node.view()?, &scanning.clock, &former, &former_holders)
        })
        .await;
        scan_time = started.elapsed();
        // The next scan finds what has failed.
        if let Ok(Ok(findings)) = findings {
            absences = Arc::clone(&findings.absences);
            job_holders = Arc::clone(&findings.job_holders);
            let _ = sweep(&broker, findings).await;
        }
    }
}

fn scan(
    view: &ReadView,
    clock: &ExpiryClock,
    former: &SeenAbsences,
    former_holders: &JobHolders,
) -> Result<Findings, ReadError> {
    let now = clock.now();
    let (mut absences, mut job_holders) = (SeenAbsences::default(), JobHolders::at(now.latest_ms));
    let (channels, mut due, mut live) = (view.table::<Channel>()?, Vec::new(), HashSet::new());
    view.table::<Session>()?.scan().fold(Ok(()), |read: Result<(), ReadError>, session| {
        let read = read.and_then(|()| job_holders.note(view, &session, former_holders));
        live.insert(session.id);
        let mut advanced = Some(session.clone());
        absences.note(&session, now, former);
        absences.advance(&mut advanced, now);
        if advanced.as_ref() != Some(&session) && channels.contains(&session.client) == Ok(false) {
            due.push(session.client);
        }
        read
    })??;
    let mut findings = Findings {
        tables: Some(SessionTables::of(view)?),
        due,
        absences: Arc::new(absences),
        job_holders: Arc::new(job_holders),
        retained: retained::obsolete(view, now.earliest_ms, CHUNK_RECORDS)?,
        bans: select(view, |ban: &Ban| ban.until_ms.is_some_and(|until_ms| until_ms <= now.earliest_ms))?,
        ..Findings::default()
    };
    find_obsolete_messages(view, &live, clock, &mut findings)?;
    let (members, ended): (Vec<_>, Vec<_>) =
        select(view, |row: &Subscription| !live.contains(&row.session) || row.group.is_some())?
            .into_iter()
            .partition(|row| live.contains(&row.session));
    findings
        .deletions
        .extend(ended.into_iter().map(|row| Write::Unsubscribe((row.pattern, row.session, row.group))));
    findings.jobs.add_spare(view, members, &findings.job_holders, now.latest_ms)?;
    Ok(findings)
}

fn select<R: Record>(view: &ReadView, is_wanted: impl Fn(&R) -> bool) -> Result<Vec<R>, ReadError> {
    let mut rows = Vec::new();
    view.table::<R>()?.scan().fold((), |(), row| rows.extend(Some(row).filter(&is_wanted)))?;
    Ok(rows)
}

/// Those of sessions that have ended, and expired ones at the front of a queue. It reads one record of each other session.
fn find_obsolete_messages(
    view: &ReadView,
    live: &HashSet<u64>,
    clock: &ExpiryClock,
    findings: &mut Findings,
) -> Result<(), ReadError> {
    let Findings { deletions, expired, jobs_lost, jobs, .. } = findings;
    walk(
        view,
        |row: &InFlight| (row.session, !live.contains(&row.session)),
        |row| {
            let deletion = Write::Untrack((row.session, row.is_incoming, row.id));
            match row
                .delivery
                .as_deref()
                .and_then(Delivery::from_field)
                .filter(|delivery| delivery.share.is_some())
            {
                Some(job) if job.terms.qos == 1 => jobs.add(row.session, None, job, deletion),
                job => {
                    *jobs_lost += usize::from(job.is_some());
                    deletions.push(deletion);
                }
            }
        },
    )?;
    let has_expired = |row: &Queued| {
        Delivery::from_field(&row.delivery).is_some_and(|delivery| delivery.message.has_expired(clock))
    };
    walk(
        view,
        |row: &Queued| (row.session, !live.contains(&row.session) || has_expired(row)),
        |row| {
            let deletion = Write::Dequeue((row.session, row.index, row.serial));
            match Delivery::from_field(&row.delivery) {
                Some(delivery) if delivery.message.has_expired(clock) => {
                    *expired += 1;
                    deletions.push(deletion);
                }
                Some(job) if job.share.is_some() => jobs.add(row.session, None, job, deletion),
                _ => deletions.push(deletion),
            }
        },
    )
}

/// `judge` gives the session of a record, and whether it is obsolete. A session whose first record is not is skipped.
fn walk<R>(
    view: &ReadView,
    judge: impl Fn(&R) -> (u64, bool),
    mut found: impl FnMut(R),
) -> Result<(), ReadError>
where
    R: Record<Key: CompoundKey<Leading = u64>>,
{
    let (table, mut next) = (view.table::<R>()?, Some(0));
    while let Some(from) = next
        && let Some((session, is_obsolete)) = table.scan().leading(from..).first()?.as_ref().map(&judge)
    {
        if is_obsolete {
            table.scan().leading(session..=session).fold((), |(), row| {
                if judge(&row).1 {
                    found(row)
                }
            })?;
        }
        next = session.checked_add(1);
    }
    Ok(())
}

async fn sweep(broker: &Broker, findings: Findings) -> Result<(), Reason> {
    for clients in findings.due.chunks(SESSION_WRITES_MAX) {
        futures::future::join_all(clients.iter().map(|client| attend(broker, client, &findings.absences)))
            .await;
    }
    for chunk in findings.deletions.chunks(2 * SESSION_WRITES_MAX) {
        broker.commit(None, findings.tables, chunk).await?;
    }
    broker.counters.messages_dropped.add(Reason::Expired, findings.expired);
    broker.counters.messages_dropped.add(Reason::MemberGone, findings.jobs_lost);
    for jobs in findings.jobs.by_session.into_values() {
        // Its member may have come back. That is no reason to stop.
        let _ = move_stored(broker, findings.tables, jobs).await;
    }
    delete(broker, &findings.bans).await?;
    delete(broker, &findings.retained).await
}

async fn attend(broker: &Broker, client: &str, absences: &SeenAbsences) {
    if let Ok(updated) =
        update_session(broker, (client, None), false, |slot| absences.advance(slot, broker.clock.now())).await
    {
        updated.publish_will().await;
    }
}

/// A record that was written again meanwhile stays.
async fn delete<R: Record>(broker: &Broker, rows: &[R]) -> Result<(), Reason> {
    for chunk in rows.chunks(2 * SESSION_WRITES_MAX) {
        let writes = broker.node.table::<R>()?.no_wait();
        chunk.iter().try_for_each(|row| writes.delete_object(row))?;
        writes.flush().await.map_err(|_| Reason::Unavailable)?;
    }
    Ok(())
}
