//! The writer: applies the log's entries, in order and without deciding anything.

use std::sync::atomic::Ordering;
use std::sync::{Arc, MutexGuard};

use bytes::Bytes;
use tabularaft_schema::TableId;

use crate::apply::writer_state::State;
use crate::copy::LoadedTable;
use crate::entry::batch::{Batch, Link};
use crate::entry::effect::Effect;
use crate::entry::position::{LogIndex, Position};
use crate::entry::request::Decided;
use crate::error::StoreError;
use crate::indexes;
use crate::maps::STAGED_KEYS;
use crate::os::activity::note_step;
use crate::replicated::cluster_state::ClusterState;
use crate::replicated::member_change::MemberChange;
use crate::store_shared::Shared;
use crate::table::key_deletion::on_records;
use crate::table::migrated_record::in_present_form;
use crate::table::record_change::RecordChange;
use crate::table::state::Body;

/// The exclusive handle on the state. Its changes are staged: readers do not see them until
/// [`publish`](Self::publish), which may be called on this handle or a later one.
pub struct Applier<'a> {
    shared: &'a Arc<Shared>,
    state: MutexGuard<'a, State>,
}

/// The result of applying an entry.
#[derive(Debug, Clone, PartialEq)]
pub enum Applied {
    /// Its effects are in the state.
    Accepted {
        /// The requests that it decided.
        decided: Vec<Decided>,
    },
    /// It was decided in another term than the one in which it was logged, so it was dropped.
    Fenced {
        /// The term in which it was decided.
        decided_in: u64,
        /// The term that the log gave it.
        log_term: u64,
    },
    /// It was decided on top of a batch that was not applied, so it was dropped.
    StaleBase {
        /// The number of the batch on which it was decided.
        after: u64,
        /// The number of the last batch of the term that was applied.
        last: u64,
    },
    /// It had been applied before.
    Skipped,
}

impl<'a> Applier<'a> {
    pub(crate) fn new(shared: &'a Arc<Shared>) -> Self {
        Self { shared, state: shared.lock() }
    }

    /// Applies an entry that carries a batch.
    ///
    /// # Errors
    /// The store is poisoned, the log has a gap, or the payload is no batch that this build reads; then nothing of it
    /// was applied. Any other error poisons the store.
    pub fn apply(&mut self, position: Position, payload: &Bytes) -> Result<Applied, StoreError> {
        if !self.is_next(position)? {
            return Ok(Applied::Skipped);
        }
        let batch = Batch::decode(payload).map_err(|source| StoreError::Batch { position, source })?;
        self.advance(position, payload.len());
        if let Err(dropped) = self.state.cluster.admit(&batch, position) {
            return Ok(dropped);
        }
        let Batch { decided, effects, .. } = batch;
        for decided in &decided {
            self.state.cluster.record(decided, position.log_index());
        }
        let applied = self.apply_effects(position, effects);
        self.shared.fatal(applied)?;
        self.state.recorder.end_entry(position, payload.len());
        Ok(Applied::Accepted { decided })
    }

    /// Applies an entry that changes the membership of the Raft group; the bytes are the caller's.
    ///
    /// # Errors
    /// The store is poisoned, or the log has a gap.
    pub fn apply_membership(&mut self, position: Position, membership: Bytes) -> Result<Applied, StoreError> {
        if !self.is_next(position)? {
            return Ok(Applied::Skipped);
        }
        self.advance(position, membership.len());
        self.state.cluster.membership = Some(membership);
        self.state.recorder.end_entry(position, 0);
        Ok(Applied::Accepted { decided: Vec::new() })
    }

    /// Applies an entry without content.
    ///
    /// # Errors
    /// As [`apply_membership`](Self::apply_membership).
    pub fn apply_blank(&mut self, position: Position) -> Result<Applied, StoreError> {
        if !self.is_next(position)? {
            return Ok(Applied::Skipped);
        }
        self.advance(position, 0);
        self.state.recorder.end_entry(position, 0);
        Ok(Applied::Accepted { decided: Vec::new() })
    }

    /// Publishes, and closes the store to further changes.
    pub(crate) fn close(mut self) {
        self.publish();
        self.shared.close();
    }

    /// Makes everything staged visible, at once and as a whole.
    pub fn publish(&mut self) {
        if self.shared.check().is_ok() {
            self.state.publish(self.shared);
        }
    }

    /// Whether the caller should publish now, release the writer, and wait while the store is
    /// [overloaded](crate::Store::overloaded).
    #[doc(hidden)]
    pub fn should_pause(&self) -> bool {
        self.state.is_overloaded(self.shared, self.shared.volume.get())
    }

    /// The position of the last applied entry, published or not.
    pub fn applied(&self) -> Option<Position> {
        self.state.cluster.applied
    }

    /// Installs a copied table as of log index `at`, and applies the changes that this node has applied since. A
    /// table that is newer than this node's applied index can be read once the node has caught up.
    ///
    /// # Errors
    /// The table is not being loaded, or the copy is older than the buffered part of the log: copy it again.
    pub fn install_table(&mut self, loaded: LoadedTable, at: LogIndex) -> Result<(), StoreError> {
        self.shared.check_open()?;
        let id = loaded.table();
        let durable = self.state.file.is_some();
        let table = self.state.tables.get_mut(&id).ok_or(StoreError::NotHeld { table: id })?;
        let installed = table.install(loaded, at, durable);
        let installed = match installed {
            Err(error @ (StoreError::NotLoading { .. } | StoreError::CopyTooOld { .. })) => {
                return Err(error);
            }
            installed => self.shared.fatal(installed)?,
        };
        self.state.unsaved.add(installed);
        self.state.record_loaded(id);
        self.state.note_installed(id);
        self.state.follow_copied_mode(id, self.shared)?;
        let indexing = indexes::start_wanted(self.shared, &mut self.state);
        self.shared.fatal(indexing)?;
        self.state.wake_checkpoint_after_publish = true;
        Ok(())
    }

    /// Changes records of tables whose content is this node's own. All effects are applied or none.
    ///
    /// # Errors
    /// An effect is no change of a record, or its table is not a local one of this node; then nothing was applied. An
    /// error of the disk poisons the store.
    ///
    /// # Durability
    /// Changes of tables that are kept on disk are durable when this returns.
    pub fn apply_local(&mut self, effects: &[Effect]) -> Result<(), StoreError> {
        self.shared.check_open()?;
        for effect in effects {
            self.check_local(effect)?;
        }
        let state = &mut *self.state;
        let applied = state.local.apply(&mut state.tables, effects);
        self.shared.fatal(applied)?;
        for table in effects.iter().filter_map(Effect::table) {
            self.state.note_changed(table);
        }
        Ok(())
    }

    /// A version for a local change, greater than every one before it on this node. Local versions jump with the
    /// cluster's at a founding, a recovery and a restore.
    pub fn next_local_version(&mut self) -> u64 {
        let versions_begin = self.state.cluster.system.versions_begin();
        self.state.local.next_version_above(versions_begin)
    }

    fn check_local(&self, effect: &Effect) -> Result<(), StoreError> {
        let id = effect.table().ok_or(StoreError::NotARecordChange)?;
        let table = self.state.tables.get(&id).ok_or(StoreError::NotHeld { table: id })?;
        match table.def.options.local_content {
            true => Ok(()),
            false => Err(StoreError::NotLocal { table: table.def.name.clone() }),
        }
    }

    fn advance(&mut self, position: Position, payload_bytes: usize) {
        let first_term = self.shared.first_term.load(Ordering::Acquire);
        self.state.advance(position, payload_bytes, first_term);
    }

    fn is_next(&self, position: Position) -> Result<bool, StoreError> {
        self.shared.check_open()?;
        match self.state.cluster.applied {
            Some(applied) if position.index <= applied.index => Ok(false),
            Some(applied) if position.index > applied.index + 1 => {
                Err(StoreError::Gap { expected: applied.index + 1, found: position.index })
            }
            _ => Ok(true),
        }
    }

    fn apply_effects(&mut self, position: Position, effects: Vec<Effect>) -> Result<(), StoreError> {
        self.state.recorder.reserve(effects.len());
        let mut barrier = None;
        let mut effects = effects.into_iter();
        for number in 0.. {
            if number % STAGED_KEYS == 0 {
                self.state.prefetch(effects.as_slice());
            }
            let Some(effect) = effects.next() else { break };
            note_step();
            let last_version = self.state.cluster.last_version;
            let version = effect.version().unwrap_or(last_version);
            // Only the rewrite of a record in the present shape reuses a version.
            let rewrites = version <= last_version;
            self.state.cluster.last_version = last_version.max(version);
            match &effect {
                Effect::Put { table, .. } | Effect::Delete { table, .. } | Effect::Clear { table, .. } => {
                    self.state.apply_record(position.index, *table, effect, rewrites)?;
                }
                Effect::DeleteKey { table, .. } => {
                    self.state.delete_key(position.index, *table, effect)?;
                }
                Effect::Schema(change) => {
                    self.state.apply_schema(change, position.log_index(), self.shared)?
                }
                Effect::Layout(change) => {
                    self.state.apply_layout(change, position.log_index(), self.shared)?
                }
                Effect::Member(change) => {
                    self.state.apply_member(change, position.log_index());
                    self.state.follow_feature_level(self.shared)?;
                }
                Effect::Barrier { token } => barrier = Some(*token),
                Effect::Clock { at_ms, upto } => {
                    let cluster = &mut self.state.cluster;
                    cluster.clock.log(cluster.last_version.min(*upto), *at_ms);
                }
            }
        }
        if let Some(token) = barrier {
            self.state.take_barrier(token, &mut self.shared.leases.lock());
        }
        Ok(())
    }
}

impl ClusterState {
    /// Takes the batch as the last one of its term, or tells why the batch is dropped.
    pub(crate) fn admit(&mut self, batch: &Batch, position: Position) -> Result<(), Applied> {
        if batch.term != position.term {
            return Err(Applied::Fenced { decided_in: batch.term, log_term: position.term });
        }
        if let Some(Link { number, after }) = batch.based_on {
            let last = self.last_batch(batch.term);
            if after != last {
                return Err(Applied::StaleBase { after, last });
            }
            self.last_batch = (batch.term, number);
        }
        Ok(())
    }
}

impl State {
    /// Loads what the first effects write to, if several are about the same table.
    fn prefetch(&self, effects: &[Effect]) {
        let [first, second, ..] = effects else { return };
        let id = first.table().filter(|id| second.table() == Some(*id));
        if let Some(Body::Memory { records, .. }) = id.and_then(|id| Some(&self.tables.get(&id)?.body)) {
            let keys = effects.iter().take(STAGED_KEYS).filter_map(|effect| match effect {
                Effect::Put { table, key, .. } | Effect::Delete { table, key, .. } if Some(*table) == id => {
                    Some(&**key)
                }
                _ => None,
            });
            records.prefetch(keys, true);
        }
    }

    /// Ignores effects on tables that this node does not hold or whose content is local. `rewrites`: the effect
    /// only rewrites a record in the present shape, which is not reported as a change to subscribers.
    fn apply_record(
        &mut self,
        index: u64,
        id: TableId,
        effect: Effect,
        rewrites: bool,
    ) -> Result<(), StoreError> {
        let Some(table) = self.tables.get_mut(&id).filter(|table| !table.def.options.local_content) else {
            return Ok(());
        };
        let Some(change) = RecordChange::of(&effect, table.def.shape.version) else { return Ok(()) };
        let clears = matches!(change, RecordChange::Clear);
        if clears && self.is_replaying && table.ended_with_its_incarnation() {
            table.load_again(LogIndex(index), self.load_buffer_bytes);
            self.note_changed(id);
            return Ok(());
        }
        self.drop_view |= clears;
        if let Some(changed) = table.change(index, &effect, change, self.file.as_ref())? {
            self.unsaved.add(changed.unsaved);
            if changed.began_empty {
                self.recorder.began_empty(id, index);
            }
            if self.recorder.is_on() && !rewrites {
                let in_present_form = |old| in_present_form(&table.def, table.upgrade.as_deref(), old);
                self.recorder.record(&table.def, &table.layout, effect, changed.old.map(in_present_form));
            }
        } else {
            self.recorder.skip(id, index);
        }
        self.note_changed(id);
        Ok(())
    }

    /// Deletes every record under a key of a bag; while the table is being loaded, the effect is buffered.
    fn delete_key(&mut self, index: u64, id: TableId, effect: Effect) -> Result<(), StoreError> {
        let Some(table) = self.tables.get(&id) else { return Ok(()) };
        if table.loading.is_some() || index < table.from {
            return self.apply_record(index, id, effect, false);
        }
        on_records(table.records_under(&effect), effect, |deletion| {
            self.apply_record(index, id, deletion, false)
        })
    }

    /// A copy was installed: the history covers the table from the entry of its installation on, or from the next
    /// one.
    fn record_loaded(&mut self, id: TableId) {
        let next = self.cluster.next_index();
        if let Some(table) = self.tables.get(&id) {
            self.recorder.copy_loaded(id, &table.def, next.max(table.from));
        }
    }

    fn apply_member(&mut self, change: &MemberChange, at: LogIndex) {
        match self.cluster.system.apply(change, at) {
            Ok(next) => {
                self.cluster.last_version = self.cluster.last_version.max(next.versions_begin());
                self.recorder.member(change, &self.cluster.system, &next);
                self.cluster.system = Arc::new(next);
                self.system_changes += 1;
            }
            Err(error) => {
                tracing::warn!(%error, index = at.0, "a change of members in the log does not apply");
                return;
            }
        }
        let cluster = &mut self.cluster;
        cluster.windows.retain(|incarnation| cluster.system.may_write(incarnation));
    }
}
