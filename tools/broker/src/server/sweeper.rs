//! Attends to sessions without a connection, and deletes what has expired or belonged to a session that has ended.
//!
//! So a session ends by the deletion of one record, whatever it holds. One broker sweeps. Two at once do no harm, since
//! each change is conditional.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft::schema::CompoundKey;
use tabularaft::{ReadError, ReadView, Record};

use crate::broker::{Broker, SESSION_WRITES_MAX};
use crate::clock;
use crate::connection::session_rules::advance;
use crate::publish::publish_wills;
use crate::reason::Reason;
use crate::routing::service::SERVICE;
use crate::status::Quorum;
use crate::store::tables::{Ban, Channel, InFlight, Queued, Retained, Session, Subscription};

const PAUSE_MIN: Duration = Duration::from_millis(250);
/// The pause after a scan as a multiple of its duration: scans take 5 % of a core at most.
const PAUSE_FACTOR: u32 = 20;

#[derive(Default)]
struct Findings {
    /// The client ids of sessions that have to change.
    due: Vec<String>,
    subscriptions: Vec<Subscription>,
    queued: Vec<Queued>,
    in_flight: Vec<InFlight>,
    retained: Vec<Retained>,
    bans: Vec<Ban>,
}

pub(super) async fn run(broker: Arc<Broker>) {
    let mut scan_time = Duration::ZERO;
    loop {
        tokio::time::sleep(PAUSE_MIN.max(scan_time * PAUSE_FACTOR)).await;
        broker.status.until(Quorum::Present).await;
        if !matches!(broker.node.resolve(SERVICE), Ok(Some(first)) if first.node == *broker.node.name()) {
            continue;
        }
        let (node, started) = (broker.node.clone(), Instant::now());
        let findings = tokio::task::spawn_blocking(move || scan(&node.view()?, clock::unix_ms())).await;
        scan_time = started.elapsed();
        // The next scan finds what has failed.
        if let Ok(Ok(findings)) = findings {
            let _ = sweep(&broker, findings).await;
        }
    }
}

fn scan(view: &ReadView, now_ms: u64) -> Result<Findings, ReadError> {
    let (channels, mut due, mut live) = (view.table::<Channel>()?, Vec::new(), HashSet::new());
    view.table::<Session>()?.scan().fold((), |(), session| {
        live.insert(session.id);
        let mut advanced = Some(session.clone());
        advance(&mut advanced, now_ms);
        if advanced.as_ref() != Some(&session) && channels.contains(&session.client) == Ok(false) {
            due.push(session.client);
        }
    })?;
    Ok(Findings {
        due,
        subscriptions: select(view, |row: &Subscription| !live.contains(&row.session))?,
        queued: orphans(view, &live, |row: Queued| row.session)?,
        in_flight: orphans(view, &live, |row: InFlight| row.session)?,
        retained: view.table()?.index("expires_at_ms").range(0..now_ms).records()?,
        bans: select(view, |ban: &Ban| ban.until_ms.is_some_and(|until_ms| until_ms <= now_ms))?,
    })
}

fn select<R: Record>(view: &ReadView, is_wanted: impl Fn(&R) -> bool) -> Result<Vec<R>, ReadError> {
    let mut rows = Vec::new();
    view.table::<R>()?.scan().fold((), |(), row| rows.extend(Some(row).filter(&is_wanted)))?;
    Ok(rows)
}

/// It reads one record of each session that lives.
fn orphans<R>(view: &ReadView, live: &HashSet<u64>, session_of: fn(R) -> u64) -> Result<Vec<R>, ReadError>
where
    R: Record<Key: CompoundKey<Leading = u64>>,
{
    let (table, mut rows, mut next) = (view.table::<R>()?, Vec::new(), Some(0));
    while let Some(from) = next
        && let Some(session) = table.scan().leading(from..).first()?.map(session_of)
    {
        if !live.contains(&session) {
            rows.append(&mut table.scan().leading(session..=session).records()?);
        }
        next = session.checked_add(1);
    }
    Ok(rows)
}

async fn sweep(broker: &Broker, findings: Findings) -> Result<(), Reason> {
    for clients in findings.due.chunks(SESSION_WRITES_MAX) {
        let updates = clients.iter().map(|client| {
            broker.sessions.update((client, None), false, |slot| advance(slot, clock::unix_ms()))
        });
        let wills = futures::future::join_all(updates).await.into_iter().flatten().flatten().collect();
        publish_wills(broker, wills).await;
    }
    delete(broker, &findings.subscriptions).await?;
    delete(broker, &findings.queued).await?;
    delete(broker, &findings.in_flight).await?;
    delete(broker, &findings.bans).await?;
    delete(broker, &findings.retained).await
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
