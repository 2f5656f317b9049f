//! A lock that this node holds.

use std::sync::Arc;

use tabularaft_engine::base::runtime;
use tabularaft_engine::system::lock_token::FencingToken;
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::LockRecord;
use tokio::sync::oneshot;

use super::session::LockSession;
use crate::coordination::registry::access::store_view;
use crate::coordination::registry::watchers::Topic;
use crate::node::shared::NodeShared;

/// A lock that this node was granted. Dropping it releases the lock in the background.
///
/// The lock is lost if the node cannot confirm its session with a quorum for most of
/// [`lock_lease_ms`](crate::NodeConfig::lock_lease_ms), if its incarnation ends, or if it is [revoked](super::Lock::revoke).
#[must_use = "dropping the guard releases the lock"]
pub struct LockGuard {
    pub(super) node: Arc<NodeShared>,
    pub(super) session: Arc<LockSession>,
    pub(super) token: FencingToken,
    pub(super) release: oneshot::Sender<oneshot::Sender<()>>,
}

impl LockGuard {
    /// The proof of this grant, for writes.
    pub fn token(&self) -> &FencingToken {
        &self.token
    }

    /// Whether the lock is still held. A local read. It becomes false before the lease ends at the leader, but the process
    /// may be paused right after it was true: only the [token](Self::token) protects a write.
    pub fn is_held(&self) -> bool {
        let lock = store_view(&self.node).and_then(|view| read::get::<LockRecord>(&view, self.token.lock()));
        matches!(lock, Ok(Some(lock)) if lock.token == self.token.number()) && self.session.is_valid()
    }

    /// Waits until the lock is lost.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn lost(&self) {
        self.node
            .coordination
            .watchers
            .wait_for([Topic::Lock(self.token.lock().to_owned())], || (!self.is_held()).then_some(()))
            .await;
    }

    /// Runs `work` until the lock is lost; `None` if that came first. The lease is checked before each poll, so work that
    /// was paused beyond it at an `.await` does not continue.
    ///
    /// # Cancel safety
    ///
    /// As that of `work`.
    pub async fn while_held<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        Arc::clone(&self.session).while_valid(runtime::unless(self.lost(), work)).await.flatten()
    }

    pub(crate) fn session(&self) -> &Arc<LockSession> {
        &self.session
    }

    /// Releases the lock, and waits until that is committed or the session has ended.
    ///
    /// # Cancel safety
    ///
    /// The release continues in the background.
    pub async fn release(self) {
        let (done, is_done) = oneshot::channel();
        drop(self.release.send(done));
        let _ = is_done.await;
    }
}

impl std::fmt::Debug for LockGuard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LockGuard").field("token", &self.token).finish_non_exhaustive()
    }
}
