//! Tells the node's tasks that entries were applied.

use std::sync::{Arc, Weak};

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_store::{HistoryScope, Position, Store};
use tokio::sync::watch;

/// Those who follow the system tables read the history of changes. They are also woken after this many bytes of other entries, so
/// that they stay within it.
const UNANNOUNCED_BYTES_MAX: usize = 128 * 1024;

/// The senders. Dropping them says that nothing more is applied.
pub(crate) struct AppliedSignals {
    /// The applied index.
    pub(crate) index: watch::Sender<u64>,
    /// Changes with the members or a system table. A task that waits for it is not woken by each write.
    pub(crate) system: watch::Sender<u64>,
    /// The newest applied entry that had to be synced. It is set after that entry is published.
    pub(crate) last_synced: Arc<Mutex<Option<Position>>>,
    unannounced_bytes: usize,
    scopes: Arc<ScopeSenders>,
    /// Kept only for its memory.
    touched: Vec<HistoryScope>,
}

type ScopeSenders = Mutex<LiteMap<HistoryScope, watch::Sender<()>>>;

/// Wakes each reader of the history only for the changes that it follows.
pub struct ScopeSignals(Weak<ScopeSenders>);

impl ScopeSignals {
    /// Changes when the history has something new for the scope, and is closed when nothing more is applied.
    pub fn subscribe(&self, scope: HistoryScope) -> watch::Receiver<()> {
        let senders = self.0.upgrade().unwrap_or_default();
        senders.lock().entry(scope).or_default().subscribe()
    }
}

impl AppliedSignals {
    pub(crate) fn at(index: u64) -> Self {
        Self {
            index: watch::Sender::new(index),
            system: watch::Sender::new(0),
            last_synced: Arc::default(),
            unannounced_bytes: 0,
            scopes: Arc::default(),
            touched: Vec::new(),
        }
    }

    pub(crate) fn scopes(&self) -> ScopeSignals {
        ScopeSignals(Arc::downgrade(&self.scopes))
    }

    /// The store has published a view after entries of this size.
    pub(super) fn send(&mut self, store: &Store, bytes: usize) {
        let view = store.read();
        self.unannounced_bytes = self.unannounced_bytes.saturating_add(bytes);
        self.index.send_replace(view.applied_index().0);
        if self.unannounced_bytes > UNANNOUNCED_BYTES_MAX || *self.system.borrow() != view.system_changes() {
            self.unannounced_bytes = 0;
            self.system.send_replace(view.system_changes());
        }
        self.wake_readers(store);
    }

    /// The view does not follow from the one before.
    pub(crate) fn send_all(&mut self, store: &Store) {
        self.send(store, usize::MAX);
    }

    fn wake_readers(&mut self, store: &Store) {
        store.history().take_touched(&mut self.touched);
        let mut senders = self.scopes.lock();

        if self.touched.contains(&HistoryScope::All) {
            // Each drop of a table comes here, so the senders of dropped tables do not pile up.
            return senders.retain(|_, sender| sender.send(()).is_ok());
        }
        for scope in self.touched.iter().chain([&HistoryScope::All]) {
            if senders.get(scope).is_some_and(|sender| sender.send(()).is_err()) {
                senders.remove(scope);
            }
        }
    }
}
