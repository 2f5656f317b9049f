//! The background tasks of a replica: each looks at the present state, does what is missing, and says what it
//! waits for. On an idle replica nothing changes, so its tasks do not wake up.

use std::future::Future;
use std::sync::{Arc, Weak};
use std::time::Instant;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::sync::watch;

use super::Replica;
use crate::base::runtime;
use crate::raft::Leadership;

/// A task that brings the replica, or the cluster that it leads, to where it should be.
pub trait Reconcile: Send + 'static {
    /// The pause between two runs while there is work. After a change the task waits as long, so that one run
    /// handles many changes.
    const PAUSE_MS: u64;

    /// Does what there is to do now.
    fn reconcile(&mut self, replica: &Arc<Replica>) -> impl Future<Output = Next> + Send;

    /// Waits between two runs.
    fn pause(&mut self, _replica: &Weak<Replica>) -> impl Future<Output = ()> + Send {
        runtime::sleep(runtime::ms(Self::PAUSE_MS))
    }
}

/// When a task runs again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// After its pause: there is more to do, or it has failed.
    Soon,
    /// When something has changed: see [`Changes`].
    OnChange,
    /// When something has changed, and at this time at the latest.
    At(Instant),
}

/// Runs the task until the replica or its Raft ends.
pub fn run<T: Reconcile>(mut task: T, replica: Weak<Replica>) -> BoxFuture<'static, ()> {
    async move {
        let Some(mut changes) = replica.upgrade().map(|replica| Changes::of(&replica)) else { return };
        let pause = runtime::ms(T::PAUSE_MS);
        loop {
            // A change after this is not missed: it triggers the next run.
            changes.note_seen();
            let Some(now) = replica.upgrade() else { return };
            let next = task.reconcile(&now).await;
            drop(now);
            let is_open = match next {
                Next::Soon => true,
                Next::OnChange => changes.next().await.is_ok(),
                Next::At(at) => match runtime::until(at.max(runtime::now() + pause), changes.next()).await {
                    Some(changed) => changed.is_ok(),
                    None => continue,
                },
            };
            if !is_open {
                return;
            }
            task.pause(&replica).await;
        }
    }
    .boxed()
}

/// Everything that a task may wait for: an entry is applied, another node leads, or a checkpoint is written.
struct Changes {
    applied: watch::Receiver<u64>,
    leadership: watch::Receiver<Leadership>,
    storage: watch::Receiver<()>,
}

impl Changes {
    fn of(replica: &Replica) -> Self {
        let (applied, leadership) = (replica.applied.clone(), replica.leadership.clone());
        Self { applied, leadership, storage: replica.storage.clone() }
    }

    fn note_seen(&mut self) {
        self.applied.borrow_and_update();
        self.leadership.borrow_and_update();
        self.storage.borrow_and_update();
    }

    /// Waits for a change after what was seen.
    async fn next(&mut self) -> Result<(), watch::error::RecvError> {
        tokio::select! {
            // All arms are cancel-safe: a change counts as seen only when its arm is ready.
            biased;
            changed = self.applied.changed() => changed,
            changed = self.leadership.changed() => changed,
            changed = self.storage.changed() => changed,
        }
    }
}
