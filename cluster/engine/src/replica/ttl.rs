//! Records with a time to live: the leader logs the cluster's clock, and deletes expired records.
//!
//! A record's age follows from its version (see the store's version clock), and the current time from
//! `cluster_time`. Records written before the first logged time count as written then, so that setting the option
//! on a full table does not empty it at once.
//!
//! The time is logged while there are new versions to cover, or records that will expire. So a node that starts
//! learns it soon, and the next leader is never far behind. No record is deleted before its time to live has
//! passed. The deletion may be late by a sixteenth of the time to live, plus a step for the mark that covers the
//! record, plus a step and the time without a leader for each change of leaders since it was written, plus the
//! time in which no node ran.
//!
//! A deletion names the definition under which its records were found, so none follows a change of the time to live.
//!
//! Tables are scanned in slices, which take turns. So a large table delays neither the clock nor the other tables.

use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use litemap::LiteMap;
use tabularaft_schema::TableId;
use tabularaft_store::{StoreError, TableView, View};

use super::Replica;
use super::cluster_time::ClusterTime;
use super::reconcile::{Next, Reconcile};
use super::sliced_scan::SlicedScan;
use super::task_writes::BulkWriter;
use crate::base::simulation::{self, Mutation};
use crate::base::{logging, runtime};
use crate::write::{Op, Request, conditional_deletions};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The time is logged, and records are scanned, this many times within the shortest time to live.
const STEPS_PER_TTL: u64 = 8;
const STEP_MS_MIN: u64 = 100;
const STEP_MS_MAX: u64 = 60_000;

/// Tables with a time to live in milliseconds. A table that is being restored keeps its records until it is swapped in.
fn tables(view: &View) -> Vec<(TableId, u64)> {
    let live = view.schema().tables().filter(|table| !table.def.name.is_being_restored());
    live.filter_map(|table| Some((table.id, table.def.options.ttl_ms?))).collect()
}

fn step_ms(ttl_ms: u64) -> u64 {
    (ttl_ms / STEPS_PER_TTL).clamp(STEP_MS_MIN, STEP_MS_MAX)
}

/// What a node knows about the time, and about what it has deleted while it leads.
#[derive(Default)]
pub(crate) struct Expiry {
    time: Option<ClusterTime>,
    began_unix_ms: Option<u64>,
    /// The last pass over each table.
    passes: LiteMap<TableId, Pass>,
}

/// A pass over a table, up to the last slice whose deletions are sent.
#[derive(Clone)]
struct Pass {
    scan: SlicedScan,
    /// No record up to this version is left in those slices. None can appear again, since versions grow with every write.
    gone_upto: u64,
}

impl Reconcile for Expiry {
    const PAUSE_MS: u64 = 50;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let mut writer = BulkWriter::new(replica);
        let outcome = loop {
            if let Some(outcome) = self.take_turns(replica, &mut writer).await.transpose() {
                break outcome;
            }
        };

        writer.flush().await.map_err(Failure::from).and(outcome).unwrap_or_else(|why| {
            logging::debug!(%why, "records whose time has passed are not deleted yet");
            // The passes count deletions that may not have happened, so another pass has to follow each pass.
            self.passes.iter_mut().for_each(|(_, pass)| pass.gone_upto = 0);
            Next::Soon
        })
    }
}

impl Expiry {
    /// Logs the time, and deletes the expired records of one slice of each table. `None` while a pass is under way.
    async fn take_turns(
        &mut self,
        replica: &Replica,
        writer: &mut BulkWriter<'_>,
    ) -> Result<Option<Next>, Failure> {
        // The view is taken first, so that all of it was written before the clock is read.
        let view = replica.store.view();
        let now = runtime::now();
        let began_unix_ms = *self.began_unix_ms.get_or_insert_with(runtime::unix_ms);
        let time = self.time.get_or_insert_with(|| ClusterTime::seen(view.logged_ms(), now));
        time.follow(view.logged_ms(), now);

        let tables = tables(&view);
        if tables.is_empty() || !replica.is_leading() {
            self.passes.clear();
            return Ok(Some(Next::OnChange));
        }
        log_time(replica, &view, &tables, time, now).await?;
        // A held view would keep the space of all that is deleted meanwhile.
        drop(view);

        let mut has_more = false;
        for (table, _) in &tables {
            let view = replica.store.view();
            // The time to live may have changed while the former tables were scanned.
            let found = view.schema().table_by_id(*table);
            let Some(ttl_ms) = found.and_then(|found| found.def.options.ttl_ms) else { continue };
            let now_ms = if simulation::has(Mutation::ClocksMixed) {
                time.at(now)
            } else {
                time.now_beside(view.logged_ms(), runtime::now())
            };
            let now_ms = match simulation::has(Mutation::WallClockTrusted) {
                true => now_ms.max(runtime::unix_ms().saturating_sub(began_unix_ms)),
                false => now_ms,
            };
            // The clock has not yet counted a whole time to live, so no record is certain to have expired.
            let Some(written_by_ms) = now_ms.checked_sub(ttl_ms) else { continue };
            has_more |= delete_expired(writer, view, *table, written_by_ms, &mut self.passes).await?;
        }
        Ok((!has_more).then(|| next_look(&replica.store.view(), &tables, time, runtime::now())))
    }
}

/// When the time is to be logged again, or the next records may have expired.
fn next_look(view: &View, tables: &[(TableId, u64)], time: &ClusterTime, now: Instant) -> Next {
    if tables.iter().any(|(table, _)| view.table(*table).is_some_and(|copy| copy.is_loading())) {
        return Next::Soon;
    }
    let now_ms = time.at(now);
    let to_log = is_time_needed(view, tables).then(|| time_due_ms(tables, time));
    let filled = tables.iter().filter(|(table, _)| !is_empty(view, *table));
    let to_delete = filled.filter_map(|(_, ttl_ms)| {
        let written_ms = now_ms.checked_sub(*ttl_ms).map_or(Some(0), |upto| view.next_clock_mark(upto));
        written_ms.map(|written_ms| written_ms.saturating_add(*ttl_ms))
    });
    let due = to_log.into_iter().chain(to_delete).min();
    due.map_or(Next::OnChange, |due_ms| Next::At(now + runtime::ms(due_ms.saturating_sub(now_ms))))
}

fn is_empty(view: &View, table: TableId) -> bool {
    view.table(table).is_none_or(|copy| copy.is_empty())
}

/// Whether a clock mark would cover new versions, or any record waits to expire.
fn is_time_needed(view: &View, tables: &[(TableId, u64)]) -> bool {
    let is_covered = view.last_clock_mark().is_some_and(|mark| mark.version >= view.last_version());
    !is_covered || tables.iter().any(|(table, _)| !is_empty(view, *table))
}

/// When the time is logged next, by the cluster's clock.
fn time_due_ms(tables: &[(TableId, u64)], time: &ClusterTime) -> u64 {
    let shortest_ms = tables.iter().map(|(_, ttl_ms)| *ttl_ms).min().unwrap_or(u64::MAX);
    time.logged_ms().map_or(0, |logged_ms| logged_ms.saturating_add(step_ms(shortest_ms)))
}

/// Logs the time if it is due and needed.
async fn log_time(
    replica: &Replica,
    view: &View,
    tables: &[(TableId, u64)],
    time: &mut ClusterTime,
    now: Instant,
) -> Result<(), Failure> {
    let at_ms = time.at(now);
    if at_ms < time_due_ms(tables, time) || !is_time_needed(view, tables) {
        return Ok(());
    }
    let op = Op::Clock { at_ms, upto: view.last_version(), after_ms: time.logged_ms() };
    if replica.write_for_task(Request::one(op)).await?.had_effect()
        && replica.store.view().logged_ms() == Some(at_ms)
    {
        time.logged(at_ms, now);
    }
    Ok(())
}

/// Deletes in the table's next slice what was certainly written at or before a time, and not written again since. Returns
/// whether another slice follows.
async fn delete_expired(
    writer: &mut BulkWriter<'_>,
    view: Arc<View>,
    table: TableId,
    written_by_ms: u64,
    passes: &mut LiteMap<TableId, Pass>,
) -> Result<bool, Failure> {
    let Some(version) = view.written_by(written_by_ms) else { return Ok(false) };
    let Some(copy) = view.table(table).filter(|copy| copy.is_ready()).cloned() else { return Ok(false) };
    let mut pass = match passes.get(&table).filter(|pass| pass.scan.has_order_of(&copy)) {
        Some(pass) if !pass.scan.is_complete() => pass.clone(),
        Some(pass) if version <= pass.gone_upto => return Ok(false),
        // What is written after this view has a greater version than its last.
        _ => Pass { scan: SlicedScan::begin(&copy), gone_upto: view.last_version() },
    };
    let schema = view.schema();
    let Some(digest) = schema.table_by_id(table).map(|found| schema.digest(found)) else { return Ok(false) };
    drop(view);

    let read = move || pass.next_expired(&copy, version).map(|expired| (pass, expired));
    let (pass, expired) = runtime::blocking(read).await??;
    for deletion in conditional_deletions(table, expired) {
        writer.send(Request::one(deletion).if_defined_as(table, digest)).await?;
    }

    let has_more = !pass.scan.is_complete();
    passes.insert(table, pass);
    Ok(has_more)
}

impl Pass {
    /// The storage keys and versions of the next slice's records up to this version.
    fn next_expired(&mut self, copy: &TableView, version: u64) -> Result<Vec<(Bytes, u64)>, StoreError> {
        let mut expired = Vec::new();
        self.scan.read_slice(copy, &mut |key, row| {
            if row.version() <= version {
                expired.push((Bytes::copy_from_slice(key), row.version()));
            } else {
                self.gone_upto = self.gone_upto.min(row.version().saturating_sub(1));
            }
        })?;
        Ok(expired)
    }
}
