//! The store: one writer, any number of readers, and a checkpoint that follows them.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use arc_swap::Guard;
use tabularaft_schema::{CopyMode, TableDef, TableId};

use crate::apply::applier::Applier;
use crate::checkpoint::{CheckpointThread, NoCheckpoint, TablesFile, Volume};
use crate::copy::TableBuilder;
use crate::entry::position::Position;
use crate::entry::request::{RequestId, Seen};
use crate::error::StoreError;
use crate::history::History;
use crate::options::StoreOptions;
use crate::os::drop_thread::DropThread;
use crate::os::threads::Running;
use crate::snapshot::retained_tables::RetainedTables;
use crate::snapshot::staged::Staging;
use crate::sort::SortSpace;
use crate::store_shared::Shared;
use crate::table::load_marker::LoadMarker;
use crate::view::{View, ViewPeriod};
use crate::{indexes, open};

/// All tables that this node holds.
///
/// Reading goes through [`view`](Self::view) and takes no lock. Writing goes through [`writer`](Self::writer), one
/// holder at a time. Dropping the store without [`close`](Self::close) writes no checkpoint, as if the process had been
/// killed: the log has what the last checkpoint lacks.
///
/// Unless the store is closed, its files stay open while a [`View`] with a disc-only table is held.
///
/// ```
/// use tabularaft_schema::{FieldType, TableDef};
/// use tabularaft_store::{Batch, Effect, Position, Store, StoreOptions};
///
/// let store = Store::open(StoreOptions::new("node@host".parse()?))?;
/// let def = TableDef::builder("note")?.field("id", FieldType::U64).key("id").build()?;
/// let batch = Batch { term: 1, decided: Vec::new(), effects: vec![Effect::Schema(def.into())], based_on: None };
///
/// let mut writer = store.writer();
/// writer.apply(Position::new(1, 0), &batch.encode(true))?;
/// assert!(store.view().schema().table("note").is_none(), "staged, but not published");
/// writer.publish();
/// drop(writer);
/// let view = store.view();
/// let table = view.schema().table("note").expect("it was created");
/// assert_eq!(view.table(table.id).map(|copy| copy.len()), Some(0));
/// store.close()?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub struct Store {
    shared: Arc<Shared>,
    dropping: Box<dyn Running>,
    /// `None`: a node without a disk.
    checkpointing: Option<Box<dyn Running>>,
}

impl Store {
    /// Opens the store as its last checkpoint left it: the log is to be applied from there.
    ///
    /// # Errors
    /// The directory or a file in it cannot be used, is damaged, or was written by a newer build.
    pub fn open(mut options: StoreOptions) -> Result<Arc<Self>, StoreError> {
        let retained = options.retained.take();
        let first_term = retained.as_ref().map_or(0, |retained| retained.first_term);
        let (drop_thread, dropping) =
            DropThread::start(options.threads.as_ref()).map_err(StoreError::from_io)?;
        let opened = open::open(&options, retained.as_ref());
        let (state, failure) = opened.inspect_err(|_| drop_thread.stop(dropping.as_ref()))?;
        let checkpointed = state.cluster.applied;
        let shared = Arc::new(Shared::new(state, drop_thread, options, failure));
        shared.first_term.store(first_term, Ordering::Release);
        shared.measure_volume();
        shared.set_checkpointed(checkpointed, checkpointed);
        match Self::begin(&shared) {
            Ok(checkpointing) => Ok(Arc::new(Self { shared, dropping, checkpointing })),
            Err(error) => {
                shared.control.stop();
                shared.drop_thread.stop(dropping.as_ref());
                Err(error)
            }
        }
    }

    /// Publishes what was opened and starts the threads.
    fn begin(shared: &Arc<Shared>) -> Result<Option<Box<dyn Running>>, StoreError> {
        let mut state = shared.lock();
        indexes::start_wanted(shared, &mut state)?;
        state.publish(shared);
        drop(state);
        shared.file.as_ref().map(|file| CheckpointThread::start(shared, file)).transpose()
    }

    /// The newest published state, to be kept as long as needed.
    pub fn view(&self) -> Arc<View> {
        self.shared.view.load_full()
    }

    /// The newest published state, for a single read: cheaper than [`view`](Self::view), and not to be kept.
    pub fn read(&self) -> Guard<Arc<View>> {
        self.shared.view.load()
    }

    /// The exclusive handle on the state. Waits for the one before to be dropped.
    pub fn writer(&self) -> Applier<'_> {
        Applier::new(&self.shared)
    }

    /// The outcome of a request, as far as the exactly-once window of the newest view reaches.
    pub fn outcome(&self, request: &RequestId) -> Seen {
        self.read().outcome(request)
    }

    /// The view at the barrier with this token, if it has been passed lately. It is a lease, without stored indexes.
    pub fn barrier_view(&self, token: u64) -> Option<Arc<View>> {
        self.shared.barriers.get(token)
    }

    /// The tokens of the barriers whose views are kept.
    pub fn barriers(&self) -> Vec<u64> {
        self.shared.barriers.tokens()
    }

    /// Returns the views that were made since the last call, to find out later whether one is still held.
    pub fn end_view_period(&self) -> ViewPeriod {
        ViewPeriod(Arc::downgrade(&self.shared.period.swap(Arc::new(()))))
    }

    /// Releases the view at a barrier.
    pub fn release_barrier(&self, token: u64) {
        self.shared.barriers.release(token);
    }

    /// The changes of the entries published last. Everything that a [`view`](Self::view) lacks comes after its log
    /// index.
    pub fn history(&self) -> &History {
        &self.shared.history
    }

    /// Whether the caller should pause applying, because too many changes wait for the next checkpoint.
    pub fn overloaded(&self) -> bool {
        self.shared.is_overloaded()
    }

    /// A number that changes as long as a checkpoint makes progress.
    #[doc(hidden)]
    pub fn checkpoint_steps(&self) -> u64 {
        self.shared.checkpointing.steps()
    }

    /// Records that this process has had contact with a leader of this term; only the first call counts. Must be
    /// called before any entry of that leader is applied.
    ///
    /// Entries of earlier terms may have been logged before all processes ended, and with them the ram tables. So a
    /// ram table never starts empty at such an entry: its records are copied from a node that has them, or the
    /// leader declares them lost.
    pub fn note_leader(&self, term: u64) {
        let _ = self.shared.first_term.compare_exchange(0, term, Ordering::AcqRel, Ordering::Acquire);
    }

    /// The tables that are only in memory, for the next store that this process opens in the same directory.
    pub fn retained(&self) -> RetainedTables {
        let state = self.shared.lock();
        let first_term = self.shared.first_term.load(Ordering::Acquire);
        RetainedTables::of(
            &self.view(),
            |id| state.is_in_checkpoint(id),
            state.replayed_upto,
            first_term,
            state.local.version,
        )
    }

    /// How many more bytes the volume of the store takes; `None` without a disk, or if the volume does not say.
    pub fn free_bytes(&self) -> Option<u64> {
        self.shared.measure_volume()
    }

    /// The volume as of the last checkpoint or call of [`free_bytes`](Self::free_bytes). It asks no file system.
    #[doc(hidden)]
    pub fn volume(&self) -> Volume {
        self.shared.volume.get()
    }

    /// Why a file was not compacted completely when the store was opened.
    #[doc(hidden)]
    pub fn compaction_failure(&self) -> Option<String> {
        self.files().find_map(|file| file.compaction_failure.get().cloned())
    }

    /// A database file that another program has changed. It does not wait for the writer.
    #[doc(hidden)]
    pub fn unsound_file(&self) -> Option<crate::os::file_watch::UnsoundFile> {
        let local = self.shared.local_file.get().and_then(std::sync::Weak::upgrade);
        self.shared.file.iter().chain(&local).find_map(|file| file.if_unsound())
    }

    /// The error that has stopped the store from writing, if there was one.
    pub fn poisoned(&self) -> Option<Arc<StoreError>> {
        self.shared.poisoned()
    }

    /// The position up to which the log may be purged: what the last checkpoint holds. Without a disk, what is
    /// published.
    pub fn checkpointed(&self) -> Option<Position> {
        match self.shared.file {
            Some(_) => self.shared.control.checkpointed(),
            None => self.read().applied(),
        }
    }

    /// How many checkpoints were written since the store was opened, and how long the last one took.
    #[doc(hidden)]
    pub fn checkpoints(&self) -> (u64, std::time::Duration) {
        *self.shared.checkpoints.lock()
    }

    /// Begins a checkpoint of everything published so far, and waits for it if asked to. The caller must not hold the
    /// writer while it waits.
    ///
    /// # Errors
    /// When waiting: the checkpoint failed and the store is poisoned, or the store was closed.
    pub fn checkpoint_now(&self, wait: bool) -> Result<(), StoreError> {
        self.shared.check()?;
        if self.shared.file.is_none() {
            return Ok(());
        }
        let ticket = self.shared.control.request();
        if !wait {
            return Ok(());
        }
        if let Some(checkpointing) = &self.checkpointing {
            checkpointing.help();
        }
        match self.shared.control.wait(ticket) {
            Ok(()) => Ok(()),
            Err(NoCheckpoint::Stopped) => Err(StoreError::Closed),
            Err(NoCheckpoint::Failed) => self.shared.check().and(Err(StoreError::Closed)),
        }
    }

    /// Begins to replace the whole store by the state of which `snapshot` was taken. The caller must not hold the writer.
    ///
    /// # Errors
    /// The bytes are no snapshot that this build reads.
    pub fn begin_install(&self, snapshot: &[u8]) -> Result<Staging, StoreError> {
        let node = self.shared.lock().node.clone();
        Staging::new(
            snapshot,
            node,
            self.shared.file.clone(),
            Arc::clone(&self.shared.options.threads),
            self.sort_space(),
        )
    }

    /// Replaces the whole store, except for tables with local content, by what was staged. The caller must not hold
    /// the writer.
    ///
    /// # Errors
    /// The snapshot is older than this store, or the disk failed. A crash or an error before the end leaves the state as
    /// it was on disk.
    ///
    /// # Durability
    /// The new state is on disk when this returns, so the log may begin there.
    pub fn install(&self, staging: Staging) -> Result<(), StoreError> {
        crate::snapshot::install::install(&self.shared, staging)
    }

    /// Publishes what is staged, writes a last checkpoint, ends the store's threads and releases its files. Views keep
    /// what they have in memory; a read that needs a file gets [`StoreError::Closed`]. Closing again does nothing.
    ///
    /// # Errors
    /// The checkpoint failed: the log has what it lacks.
    pub fn close(&self) -> Result<(), StoreError> {
        self.close_after(|| self.checkpoint_now(true))
    }

    /// As [`close`](Self::close), for a full volume: the last checkpoint would take the space that the next start needs.
    #[doc(hidden)]
    pub fn close_without_checkpoint(&self) {
        let _ = self.close_after(|| Ok(()));
    }

    fn close_after(&self, last_step: impl FnOnce() -> Result<(), StoreError>) -> Result<(), StoreError> {
        if self.shared.control.is_stopped() {
            return Ok(());
        }
        self.writer().close();
        let last = last_step();
        // The threads end first, since they use the files.
        self.stop();
        self.files().for_each(|file| file.close());
        last
    }

    /// A builder for a copy of the table in this mode.
    ///
    /// In mode `disc` the records are gathered in memory and written to disk by [`TableBuilder::finish`], in key
    /// order, since that costs a tenth of the order in which a set arrives. In mode `disc-only` they are written as
    /// they arrive, in transactions of some megabytes; records in another order pass through an external sort.
    pub fn table_builder(&self, id: TableId, def: Arc<TableDef>, mode: CopyMode) -> TableBuilder {
        TableBuilder::new(
            id,
            def,
            mode,
            self.shared.file.as_ref(),
            &self.shared.options.threads,
            &self.sort_space(),
        )
    }

    /// Begins to build a stored index again. Its present entries serve reads until then, but not after a restart. The caller
    /// must not hold the writer.
    ///
    /// # Errors
    /// The store is closed or poisoned.
    #[doc(hidden)]
    pub fn rebuild_stored_index(&self, table: TableId, index: &str) -> Result<(), StoreError> {
        let mut state = self.shared.lock();
        self.shared.check_open()?;
        let was_staged = state.is_staged();
        let Some(copy) = state.tables.get_mut(&table) else { return Ok(()) };
        copy.indexes.distrust(index);
        copy.view = None;

        state.save_soon(table);
        self.shared.fatal(indexes::start_wanted_of(&self.shared, &mut state, &[table]))?;
        state.publish_own(&self.shared, was_staged);
        Ok(())
    }

    /// Whether the last process died while it read a table into memory. Such a table is read from disk until
    /// [`resume_loads`](Self::resume_loads).
    #[doc(hidden)]
    pub fn has_postponed_loads(&self) -> bool {
        !self.shared.lock().postponed_loads.is_empty()
    }

    /// Begins the postponed loads of the tables whose mode still asks for memory. The caller must not hold the writer.
    ///
    /// # Errors
    /// The store is closed or poisoned.
    #[doc(hidden)]
    pub fn resume_loads(&self) -> Result<(), StoreError> {
        let mut state = self.shared.lock();
        self.shared.check_open()?;
        let was_staged = state.is_staged();

        for table in std::mem::take(&mut state.postponed_loads) {
            // Before the load, which sets the marker again.
            LoadMarker::remove(&self.shared.options, table);
            if state.tables.get(&table).is_some_and(|table| !table.def.options.local_content) {
                self.shared.fatal(state.follow_copied_mode(table, &self.shared))?;
                state.note_changed(table);
            }
        }
        state.publish_own(&self.shared, was_staged);
        Ok(())
    }

    /// Where large sorts keep their runs.
    #[doc(hidden)]
    pub fn sort_space(&self) -> SortSpace {
        SortSpace::of(&self.shared)
    }

    /// Whether records that were cleared, dropped or replaced are still being removed from the files.
    #[doc(hidden)]
    pub fn is_sweeping(&self) -> bool {
        self.files().any(|file| file.has_orphans())
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    fn files(&self) -> impl Iterator<Item = Arc<TablesFile>> {
        let local = self.shared.lock().local.file.clone();
        self.shared.file.clone().into_iter().chain(local)
    }

    fn stop(&self) {
        self.shared.control.stop();
        let refills = std::mem::take(&mut *self.shared.refills.lock());
        for thread in refills.iter().chain(&self.checkpointing) {
            thread.join();
        }
        self.shared.drop_thread.stop(self.dropping.as_ref());
        self.dropping.join();
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.stop();
    }
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store").field("options", &self.shared.options).finish_non_exhaustive()
    }
}
