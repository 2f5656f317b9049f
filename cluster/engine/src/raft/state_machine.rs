//! openraft's state machine, on the store's single writer.
//!
//! A run of entries is applied under the writer's lock and published as one view, or as several if it is large; the
//! lock is never held across an await. Nothing is written to disk here: the log is durable, and the checkpoint follows
//! on its own.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine, Snapshot, SnapshotMeta};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use tabularaft_store::log::RaftLog;
use tabularaft_store::os::activity::Activity;
use tabularaft_store::{Batch, Staging, Store, StoreError, View, batch_needs_sync};

use super::applied::AppliedSignals;
use super::deferred_payloads::PayloadReader;
use super::types::{Applied, Entry, LogId, StoredMembership, TypeConfig, log_id, position};
use super::{codec, wire};
use crate::base::counters::Counters;
use crate::base::runtime;
use crate::base::runtimes::Runtimes;
use crate::base::simulation::{self, Mutation, NodeFault};

/// How many entries are applied before the view is published and other tasks may run.
const RUN_ENTRIES_MAX: usize = 256;
/// The view is also published after this many bytes of entries. Until then each page that they change exists twice.
const UNPUBLISHED_BYTES_MAX: usize = 32 * 1024;

pub(crate) type SnapshotOf = openraft::type_config::alias::SnapshotOf<TypeConfig, SnapshotData>;
type SnapshotMetaOf = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;

/// A snapshot is never a file: on the sender it is a held view, on the receiver the data copied from one.
pub(crate) enum SnapshotData {
    Held(Arc<View>),
    Received(Box<Staging>),
}

/// The adapter that feeds committed entries to the store.
pub(crate) struct StateMachine {
    store: Arc<Store>,
    /// Invariant: `applied <= committed`, once the log has a committed position.
    log: RaftLog,
    applied: AppliedSignals,
    counters: Arc<Counters>,
    runtimes: Runtimes,
    pub(super) activity: Arc<Activity>,
    /// Names the node to the faults of a simulation.
    node: u64,
}

impl StateMachine {
    pub(crate) fn new(
        store: Arc<Store>,
        log: RaftLog,
        applied: AppliedSignals,
        counters: Arc<Counters>,
        runtimes: Runtimes,
    ) -> Self {
        Self { store, log, applied, counters, runtimes, activity: Arc::default(), node: 0 }
    }

    pub(super) fn of_node(self, node: u64) -> Self {
        Self { node, ..self }
    }

    /// Waits while the checkpoint is too far behind: this is the backpressure of a slow disk on writers of disc
    /// tables.
    async fn wait_for_checkpoint(&self) {
        while self.store.overloaded() {
            runtime::sleep(runtime::ms(2)).await;
        }
    }

    /// Leaves the rest of the run if a checkpoint has to come first.
    fn apply_run(
        &mut self,
        run: &mut std::vec::IntoIter<EntryResponder<TypeConfig>>,
    ) -> io::Result<Vec<(ApplyResponder<TypeConfig>, Applied)>> {
        let mut answers = Vec::with_capacity(run.len());
        let committed = self.log.committed();
        let end = run.as_slice().last().map_or(0, |(last, _)| last.log_id.index + 1);
        let mut payloads = PayloadReader::new(&self.log, end);
        let mut writer = self.store.writer();
        let (mut bytes, mut published_bytes) = (0, 0);
        let mut last_synced = None;
        for (mut entry, responder) in run {
            payloads.complete(&mut entry)?;
            if bytes - published_bytes >= UNPUBLISHED_BYTES_MAX {
                writer.publish();
                published_bytes = bytes;
            }
            if let EntryPayload::Normal(payload) = &entry.payload {
                bytes += payload.0.len();
                if batch_needs_sync(&payload.0) {
                    last_synced = Some(position(&entry.log_id));
                }
            }
            assert!(
                committed.is_none_or(|committed| entry.log_id.index <= committed.index),
                "applying {}, which is not committed",
                entry.log_id
            );
            let applied = apply_entry(&mut writer, entry).map_err(io::Error::other)?;
            answers.extend(responder.map(|responder| (responder, applied)));
            if writer.should_pause() {
                break;
            }
        }
        writer.publish();
        drop(writer);

        if last_synced.is_some() {
            *self.applied.last_synced.lock() = last_synced;
        }
        self.applied.send(&self.store, bytes);
        Ok(answers)
    }
}

pub(super) fn apply_entry(
    writer: &mut tabularaft_store::Applier,
    entry: Entry,
) -> Result<Applied, StoreError> {
    let at = position(&entry.log_id);
    match entry.payload {
        EntryPayload::Normal(payload) => {
            let payload = if simulation::has(Mutation::FenceOff) {
                decided_in(Some(at.term), payload.0)
            } else if simulation::has(Mutation::LostEntryNotWaitedFor) {
                // With `based_on` the batch would be dropped, which would hide most effects of the bug.
                decided_in(None, payload.0)
            } else {
                payload.0
            };
            Ok(match writer.apply(at, &payload)? {
                tabularaft_store::Applied::Fenced { .. } => {
                    simulation::mark!("entry dropped by the term fence");
                    Applied::Fenced
                }
                tabularaft_store::Applied::StaleBase { .. } => {
                    simulation::mark!("entry dropped for one before it that was refused");
                    Applied::Fenced
                }
                _ => Applied::Accepted,
            })
        }
        EntryPayload::Blank => writer.apply_blank(at).map(|_| Applied::Accepted),
        EntryPayload::Membership(membership) => {
            let stored = StoredMembership::new(Some(entry.log_id), membership);
            let bytes = codec::encode(&wire::StoredMembership::from(&stored)).map_err(StoreError::from_io)?;
            writer.apply_membership(at, bytes.into()).map(|_| Applied::Accepted)
        }
    }
}

/// The batch as if it had been decided in `term` (`None`: its own), and did not depend on the entry before it.
fn decided_in(term: Option<u64>, payload: Bytes) -> Bytes {
    Batch::decode(&payload).map_or(payload, |batch| {
        Batch { term: term.unwrap_or(batch.term), based_on: None, ..batch }.encode(true)
    })
}

/// The membership as of a view, and the log id it is applied up to.
pub(crate) fn applied_state(view: &View) -> io::Result<(Option<LogId>, StoredMembership)> {
    let membership = match view.membership() {
        Some(bytes) => codec::decode::<wire::StoredMembership>(bytes)?.into(),
        None => StoredMembership::default(),
    };
    Ok((view.applied().map(log_id), membership))
}

fn held_snapshot(view: Arc<View>) -> io::Result<SnapshotOf> {
    let (last_log_id, last_membership) = applied_state(&view)?;
    Ok(Snapshot { meta: SnapshotMeta { last_log_id, last_membership }, snapshot: SnapshotData::Held(view) })
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = ViewBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        applied_state(&self.store.view())
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let activity = Arc::clone(&self.activity);
        let mut entries = entries.fuse();
        while let Some(first) = entries.next().await {
            let began = runtime::now();
            let mut run = vec![first?];
            while run.len() < RUN_ENTRIES_MAX
                && let Some(Some(entry)) = entries.next().now_or_never()
            {
                run.push(entry?);
            }

            let mut run = run.into_iter();
            while !run.as_slice().is_empty() {
                self.wait_for_checkpoint().await;
                simulation::wait_out(NodeFault::ReadsHang, self.node).await;
                self.runtimes.before_long_step().await;
                for (responder, applied) in activity.during(|| self.apply_run(&mut run))? {
                    responder.send(applied);
                }
            }
            self.counters.apply_times.note(runtime::now() - began);
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        ViewBuilder { view: self.store.lease() }
    }

    async fn install_snapshot(
        &mut self,
        _meta: &SnapshotMetaOf,
        snapshot: SnapshotData,
    ) -> Result<(), io::Error> {
        let SnapshotData::Received(staging) = snapshot else {
            // openraft returns the snapshot that `get_current_snapshot` gave it, which is already this store's
            // state.
            return Ok(());
        };
        simulation::mark!("snapshot taken on");
        self.counters.snapshots_installed.add(1);
        let store = Arc::clone(&self.store);
        let activity = Arc::clone(&self.activity);
        runtime::blocking(move || activity.during(|| store.install(*staging)))
            .await
            .map_err(io::Error::other)?
            .map_err(io::Error::other)?;
        self.applied.send_all(&self.store);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<SnapshotOf>, io::Error> {
        let view = self.store.lease();
        if view.applied().is_none() {
            return Ok(None);
        }
        held_snapshot(view).map(Some)
    }
}

/// Builds a snapshot by holding a view, which costs nothing until records in it are overwritten.
pub(crate) struct ViewBuilder {
    view: Arc<View>,
}

impl RaftSnapshotBuilder<TypeConfig> for ViewBuilder {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf, io::Error> {
        held_snapshot(Arc::clone(&self.view))
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_store::log::LogOptions;
    use tabularaft_store::{Position, StoreOptions};

    use super::*;

    #[test]
    #[should_panic(expected = "which is not committed")]
    fn applying_more_than_is_committed_is_a_bug() {
        let store = Store::open(StoreOptions::new("n@h".parse().unwrap())).unwrap();
        let log = RaftLog::in_memory(LogOptions::default());
        log.set_committed(Position::new(1, 4));
        let entry = Entry { log_id: log_id(Position::new(1, 5)), payload: EntryPayload::Blank };
        let _ = StateMachine::new(store, log, AppliedSignals::at(0), Arc::default(), Runtimes::default())
            .apply_run(&mut vec![(entry, None)].into_iter());
    }
}
