//! The tasks of this node that wait for a change of one lock.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::engine::system::read::name_key;

/// By the key of the lock. Dropping a sender wakes its tasks.
#[derive(Default)]
pub(crate) struct LockWatchers(Mutex<BTreeMap<Vec<u8>, watch::Sender<()>>>);

impl LockWatchers {
    /// The receiver is closed at the next change.
    pub(crate) fn subscribe(&self, lock: &str) -> watch::Receiver<()> {
        self.0.lock().entry(name_key(lock).into_bytes()).or_default().subscribe()
    }

    /// Looks now and after each change of the lock, until `look` finds something. Cancel-safe.
    pub(super) async fn wait_for<T>(&self, lock: &str, look: impl Fn() -> Option<T>) -> T {
        let mut subscribed: Option<watch::Receiver<()>> = None;
        loop {
            if let Some(found) = look() {
                return found;
            }
            // It subscribes only if it has to wait: a lock that never changes again would keep its entry.
            match subscribed.take() {
                Some(mut changed) => drop(changed.changed().await),
                None => subscribed = Some(self.subscribe(lock)),
            }
        }
    }

    pub(crate) fn wake(&self, key: &[u8]) {
        self.0.lock().remove(key);
    }

    pub(crate) fn wake_all(&self) {
        self.0.lock().clear();
    }
}
