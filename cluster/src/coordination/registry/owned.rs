//! The owned records that this node wants to have in the system tables. The registrar writes them, and writes them
//! again whenever they are missing.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::system::op::encoded;
use tabularaft_engine::write::Rejection;
use tabularaft_schema::{KeyFor, Record, TableDef};
use tokio::sync::{Notify, oneshot, watch};

use crate::coordination::error::RegisterError;

/// The name of a table, and a key.
pub(super) type RecordId = (&'static str, Bytes);

pub(crate) struct OwnedRecords {
    state: Mutex<State>,
    records_max: usize,
    /// Notifies the registrar.
    pub(super) dirtied: Notify,
}

#[derive(Default)]
struct State {
    wanted: BTreeMap<RecordId, Entry>,
    /// The records whose last change is not written yet, with the callers that wait for that.
    dirty: BTreeMap<RecordId, Vec<oneshot::Sender<()>>>,
}

struct Entry {
    value: Bytes,
    table_def: fn() -> TableDef,
    handles: usize,
    /// Dropped when the record is no longer wanted.
    rejection: watch::Sender<Option<Rejection>>,
}

/// A write for the registrar.
pub(super) struct DirtyRecord {
    pub(super) id: RecordId,
    /// `None`: a deletion.
    pub(super) value: Option<(Bytes, fn() -> TableDef)>,
    waiters: Vec<oneshot::Sender<()>>,
}

/// The record is wanted until all handles on it are dropped.
pub(crate) struct OwnedRecord {
    records: Arc<OwnedRecords>,
    id: RecordId,
    pub(crate) rejection: watch::Receiver<Option<Rejection>>,
    /// Queued together with the change. Queued later, it could cause a second write.
    written: oneshot::Receiver<()>,
}

impl OwnedRecords {
    pub(crate) fn new(records_max: usize) -> Self {
        Self { state: Mutex::default(), records_max, dirtied: Notify::new() }
    }

    /// Wants the record, in place of the one with its key.
    pub(crate) fn insert<R: Record>(self: &Arc<Self>, record: &R) -> Result<OwnedRecord, RegisterError> {
        let (id, mut state) = ((R::TABLE, Bytes::from(record.key().into_bytes())), self.state.lock());
        // Deletions pile up without a quorum.
        if state.wanted.len().max(state.dirty.len() / 2) >= self.records_max
            && !state.wanted.contains_key(&id)
        {
            return Err(RegisterError::TooMany { limit: self.records_max });
        }
        let new = || Entry {
            value: Bytes::new(),
            table_def: R::table_def,
            handles: 0,
            rejection: watch::Sender::new(None),
        };
        let entry = state.wanted.entry(id.clone()).or_insert_with(new);
        (entry.value, entry.handles) = (encoded(record), entry.handles + 1);
        let rejection = entry.rejection.subscribe();
        let written = self.written(&mut state, id.clone());
        Ok(OwnedRecord { records: Arc::clone(self), id, rejection, written })
    }

    /// No longer wants the record, whatever handles it has. The receiver resolves once it is deleted.
    pub(crate) fn remove<R: Record>(&self, key: impl KeyFor<R::Key>) -> oneshot::Receiver<()> {
        let id = (R::TABLE, Bytes::from(key.to_key().into_bytes()));
        let mut state = self.state.lock();
        state.wanted.remove(&id);
        self.written(&mut state, id)
    }

    /// Forgets all records. Those that are written stay until the leader deletes them.
    pub(crate) fn clear(&self) {
        *self.state.lock() = State::default();
    }

    fn written(&self, state: &mut State, id: RecordId) -> oneshot::Receiver<()> {
        let (sender, written) = oneshot::channel();
        let waiters = self.mark(state, id);
        waiters.retain(|waiter| !waiter.is_closed());
        waiters.push(sender);
        written
    }

    fn mark<'s>(&self, state: &'s mut State, id: RecordId) -> &'s mut Vec<oneshot::Sender<()>> {
        self.dirtied.notify_one();
        state.dirty.entry(id).or_default()
    }

    pub(super) fn take_dirty(&self, count: usize) -> Vec<DirtyRecord> {
        let State { wanted, dirty } = &mut *self.state.lock();
        std::iter::from_fn(|| dirty.pop_first())
            .take(count)
            .map(|(id, waiters)| {
                let value = wanted.get(&id).map(|entry| (entry.value.clone(), entry.table_def));
                DirtyRecord { id, value, waiters }
            })
            .collect()
    }

    /// Takes the outcome of a write. A rejected record is no longer wanted; after any other error it stays dirty.
    pub(super) fn complete(
        &self,
        DirtyRecord { id, value, waiters }: DirtyRecord,
        outcome: Result<(), WriteError>,
    ) {
        let mut state = self.state.lock();
        match outcome {
            Ok(()) => {}
            Err(WriteError::Rejected(why)) if !matches!(why, Rejection::NoSuchTable(_)) => {
                let Some((refused, _)) = value else { return };
                if state.wanted.get(&id).is_none_or(|entry| entry.value != refused) {
                    // The waiters get the outcome of what is wanted by now.
                    return self.mark(&mut state, id).extend(waiters);
                }
                state.wanted.remove(&id).inspect(|entry| drop(entry.rejection.send_replace(Some(why))));
                // An earlier form of it may be written.
                self.mark(&mut state, id);
            }
            Err(_) => return self.mark(&mut state, id).extend(waiters),
        }
        for waiter in waiters {
            let _ = waiter.send(());
        }
    }

    /// Of at most `count` records after `after`, marks those that are not written. Returns where to continue.
    pub(super) fn audit(
        &self,
        after: Option<RecordId>,
        count: usize,
        is_written: impl Fn(&RecordId, &Bytes) -> bool,
    ) -> Option<RecordId> {
        let State { wanted, dirty } = &mut *self.state.lock();
        let mut last = None;
        for (id, entry) in
            wanted.range((after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded)).take(count)
        {
            if !is_written(id, &entry.value) {
                dirty.entry(id.clone()).or_default();
            }
            last = Some(id);
        }
        last.cloned()
    }
}

impl OwnedRecord {
    /// Waits until the record is committed, and applied on this node. It may be called once.
    pub(crate) async fn written(&mut self, timeout: Duration) -> Result<(), RegisterError> {
        let written = runtime::within(timeout, &mut self.written).await;
        let rejection = self.rejection.borrow().clone();
        match (rejection, written) {
            (Some(why), _) => Err(why.into()),
            (None, Some(Ok(()))) => {
                self.rejection.has_changed().map(drop).map_err(|_| RegisterError::Unregistered)
            }
            (None, Some(Err(_))) => Err(RegisterError::Stopped),
            (None, None) => Err(RegisterError::NoQuorum),
        }
    }

    /// Lets the record outlive its handles.
    pub(crate) fn keep(&self) {
        if let Some(entry) = self.entry(&mut self.records.state.lock()) {
            entry.handles += 1;
        }
    }

    /// The key may belong to a later record by now.
    fn entry<'s>(&self, state: &'s mut State) -> Option<&'s mut Entry> {
        state.wanted.get_mut(&self.id).filter(|_| self.rejection.has_changed().is_ok())
    }
}

impl Drop for OwnedRecord {
    fn drop(&mut self) {
        let mut state = self.records.state.lock();
        let Some(entry) = self.entry(&mut state) else { return };
        entry.handles -= 1;
        if entry.handles == 0 {
            state.wanted.remove(&self.id);
            self.records.mark(&mut state, self.id.clone());
        }
    }
}
