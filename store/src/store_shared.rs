//! What the store's threads share.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;

use crate::apply::barrier::Barriers;
use crate::apply::writer_state::State;
use crate::checkpoint::{CheckpointControl, LeaseList, MeasuredVolume, StoreFailure, TablesFile};
use crate::entry::position::Position;
use crate::error::StoreError;
use crate::history::History;
use crate::options::StoreOptions;
use crate::os::activity::Activity;
use crate::os::drop_thread::DropThread;
use crate::os::threads::Running;
use crate::room::RoomRules;
use crate::view::View;

/// Readers use only `view`; `state` is locked by the current writer.
pub(crate) struct Shared {
    pub(crate) view: ArcSwap<View>,
    pub(crate) period: Arc<ArcSwap<()>>,
    /// The standard library's mutex, because a panic of the writer must poison it.
    state: Mutex<State>,
    pub(crate) barriers: Barriers,
    /// Locked after `state`, if both are.
    pub(crate) leases: parking_lot::Mutex<LeaseList>,
    pub(crate) history: History,
    pub(crate) control: CheckpointControl,
    /// How many checkpoints were written, and how long the last one took.
    pub(crate) checkpoints: parking_lot::Mutex<(u64, Duration)>,
    pub(crate) checkpointing: Arc<Activity>,
    pub(crate) volume: MeasuredVolume,
    /// The size of the volume when the store was opened.
    pub(crate) capacity_bytes: u64,
    pub(crate) room_rules: parking_lot::Mutex<RoomRules>,
    pub(crate) drop_thread: DropThread,
    pub(crate) options: StoreOptions,
    pub(crate) file: Option<Arc<TablesFile>>,
    /// The file of the tables with local content, once it is open.
    pub(crate) local_file: Arc<OnceLock<Weak<TablesFile>>>,
    /// Threads that read disc-only tables into memory, or build indexes.
    pub(crate) refills: parking_lot::Mutex<Vec<Box<dyn Running>>>,
    /// Grows when the store is replaced as a whole, so that a checkpoint frozen before is not written after.
    epoch: AtomicU64,
    /// The term of the first leader that this process has had contact with; 0 before.
    pub(crate) first_term: AtomicU64,
    failure: Arc<StoreFailure>,
    /// Set under the lock of `state`: a thread that gets the lock after that may not change anything.
    closed: AtomicBool,
}

impl Shared {
    pub(crate) fn new(
        state: State,
        drop_thread: DropThread,
        options: StoreOptions,
        failure: Arc<StoreFailure>,
    ) -> Self {
        let file = state.file.clone();
        let history = History::open(&options, &state.cluster);
        Self {
            view: ArcSwap::from_pointee(View::default()),
            period: Arc::clone(&state.period),
            local_file: Arc::clone(&state.local.shared_file),
            state: Mutex::new(state),
            barriers: Barriers::default(),
            leases: parking_lot::Mutex::default(),
            history,
            control: CheckpointControl::new(file.as_ref().map(|file| file.pace.clone()).unwrap_or_default()),
            checkpoints: parking_lot::Mutex::default(),
            checkpointing: Arc::default(),
            volume: MeasuredVolume::default(),
            capacity_bytes: options.dir.as_ref().map_or(u64::MAX, |dir| options.files.capacity_bytes(dir)),
            room_rules: parking_lot::Mutex::default(),
            drop_thread,
            options,
            file,
            refills: parking_lot::Mutex::default(),
            epoch: AtomicU64::new(0),
            first_term: AtomicU64::new(0),
            failure,
            closed: AtomicBool::new(false),
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(|poisoned| {
            // The thread that panicked may have left a change half done: readers keep what is published, nothing is
            // written.
            self.poison(StoreError::Panicked);
            PoisonError::into_inner(poisoned)
        })
    }

    /// Fails if an earlier error has stopped the store from writing.
    pub(crate) fn check(&self) -> Result<(), StoreError> {
        self.failure.check()
    }

    /// As [`check`](Self::check); also fails once the store is closed. The caller must hold the lock.
    pub(crate) fn check_open(&self) -> Result<(), StoreError> {
        if self.closed.load(Ordering::Acquire) {
            return Err(StoreError::Closed);
        }
        self.check()
    }

    /// From now on nothing changes the state. The caller must hold the lock.
    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::Release);
    }

    pub(crate) fn poisoned(&self) -> Option<Arc<StoreError>> {
        self.failure.get().cloned()
    }

    pub(crate) fn poison(&self, error: StoreError) {
        if !matches!(error, StoreError::Poisoned { .. }) {
            self.failure.note(error);
        }
    }

    /// Whether writers must wait for a checkpoint. After a failure there is none to wait for.
    pub(crate) fn is_overloaded(&self) -> bool {
        self.control.is_overloaded() && self.failure.get().is_none()
    }

    /// Returns the result, and poisons the store if it is an error.
    pub(crate) fn fatal<T>(&self, result: Result<T, StoreError>) -> Result<T, StoreError> {
        result.map_err(|error| {
            self.poison(error);
            self.check().expect_err("the store has just been poisoned")
        })
    }

    /// The checkpoint has everything up to `position`. The log's limit is set first: the log may be purged as soon
    /// as the store reports the position.
    pub(crate) fn set_checkpointed(&self, position: Option<Position>, applied: Option<Position>) {
        if self.file.is_some() {
            self.options.purge_limit.set(position);
        }
        self.control.set_checkpointed(position, applied);

        if let Some(notify) = &self.options.on_change {
            notify();
        }
    }

    /// Asks the file system, and returns the free bytes if it tells them.
    pub(crate) fn measure_volume(&self) -> Option<u64> {
        let file_bytes = self.file.as_ref()?.bytes();
        let free_bytes = self.options.files.free_bytes(self.options.dir.as_deref()?).ok()?;
        self.volume.set(free_bytes, file_bytes);
        Some(free_bytes)
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.epoch.load(Ordering::SeqCst)
    }

    /// The caller must hold the lock.
    pub(crate) fn begin_epoch(&self) {
        self.epoch.fetch_add(1, Ordering::SeqCst);
    }
}
