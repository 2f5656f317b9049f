//! The tasks of this node that wait for a change of the system tables, by what concerns them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use tabularaft_engine::system::records::LockTicket;
use tokio::sync::Notify;

/// What a task waits for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    /// Each task also has this topic. It stands for the members, their reachability, the state of this node, and changes
    /// that are not known one by one.
    All,
    /// The lock sessions.
    Sessions,
    /// A record of this node is deleted, or was not written by this incarnation.
    Lost,
    /// The providers of a name.
    Service(String),
    /// The holder and the queue of a lock.
    Lock(String),
    /// The grant to the request with this session and number.
    Grant(u64, u64),
    /// The candidates and the pin of a singleton.
    Singleton(String),
    /// The last run of a job.
    Job(String),
}

impl Topic {
    pub(crate) fn grant(ticket: &LockTicket) -> Self {
        Self::Grant(ticket.session, ticket.number)
    }
}

#[derive(Default)]
pub(crate) struct Watchers {
    /// By topic and the number of the watcher.
    watching: Mutex<BTreeMap<(Topic, u64), Arc<Notify>>>,
    numbers: AtomicU64,
}

/// One task's interest in some topics, until it is dropped.
pub(crate) struct Watcher<'a> {
    watchers: &'a Watchers,
    keys: Vec<(Topic, u64)>,
    woken: Arc<Notify>,
}

impl Watchers {
    pub(crate) fn watch(&self, topics: impl IntoIterator<Item = Topic>) -> Watcher<'_> {
        let (number, woken) = (self.numbers.fetch_add(1, Ordering::Relaxed), Arc::default());
        let keys: Vec<_> = topics.into_iter().chain([Topic::All]).map(|topic| (topic, number)).collect();
        self.watching.lock().extend(keys.iter().map(|key| (key.clone(), Arc::clone(&woken))));
        Watcher { watchers: self, keys, woken }
    }

    /// Looks now and after each change of the topics, until `look` finds something. Cancel-safe.
    pub(crate) async fn wait_for<T>(
        &self,
        topics: impl IntoIterator<Item = Topic>,
        mut look: impl FnMut() -> Option<T>,
    ) -> T {
        let watcher = self.watch(topics);
        loop {
            if let Some(found) = look() {
                return found;
            }
            watcher.changed().await;
        }
    }

    pub(crate) fn wake(&self, topic: Topic) {
        let watching = self.watching.lock();
        watching.range((topic.clone(), 0)..=(topic, u64::MAX)).for_each(|(_, woken)| woken.notify_one());
    }
}

impl Watcher<'_> {
    /// Waits for a change since the last call, or since the watcher was made. Cancel-safe.
    pub(crate) async fn changed(&self) {
        self.woken.notified().await;
    }
}

impl Drop for Watcher<'_> {
    fn drop(&mut self) {
        let mut watching = self.watchers.watching.lock();
        for key in &self.keys {
            watching.remove(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_change_wakes_only_its_watchers_and_a_dropped_one_leaves_nothing() {
        let watchers = Watchers::default();
        let both = ["a", "ab"].map(|name| watchers.watch([Topic::Lock(name.to_owned())]));
        for (topic, woken) in [
            (Topic::Lock("a".to_owned()), [true, false]),
            (Topic::Service("a".to_owned()), [false, false]),
            (Topic::All, [true, true]),
        ] {
            watchers.wake(topic);
            assert_eq!(both.each_ref().map(|watcher| watcher.changed().now_or_never().is_some()), woken);
        }
        drop(both);
        assert!(watchers.watching.lock().is_empty());
    }
}
