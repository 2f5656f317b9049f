//! Asking for a lock.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{ReadError, WriteError};
use tabularaft_engine::system::lock_token::FencingToken;
use tabularaft_engine::system::op::{LockChange, SystemOp};
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::{LockRecord, LockTicket};
use tabularaft_engine::write::{Op, Rejection};
use tabularaft_schema::Record as _;
use tokio::sync::oneshot;

use super::info::LockInfo;
use super::lock_guard::LockGuard;
use super::session::LockSession;
use crate::coordination::error::LockError;
use crate::coordination::registry::access::{store_view, write_system};
use crate::coordination::registry::limits::check_name;
use crate::coordination::registry::watchers::Topic;
use crate::node::call_span::CallSpan;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

const DELAY_MAX: Duration = Duration::from_secs(3_600);
const RETRY: Duration = Duration::from_millis(50);

/// A lock that at most one caller in the cluster holds. It is not reentrant.
///
/// # Durability
///
/// Grants are synced to disk. A lock survives the loss of any minority of voters that does not include its holder.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// let guard = node.lock("billing").acquire(std::time::Duration::from_secs(10)).await?;
/// assert!(node.lock("billing").try_acquire().await.is_err());
/// guard.release().await;
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[derive(Clone)]
#[must_use = "nothing is locked until `acquire` is awaited"]
pub struct Lock {
    node: Arc<NodeShared>,
    name: Arc<str>,
    delay: Duration,
}

impl_debug!(Lock, name);

/// # Taking a lock
impl Node {
    /// The lock with this name, which has 1 to 255 bytes. A free lock takes no space.
    pub fn lock(&self, name: &str) -> Lock {
        Lock { node: Arc::clone(&self.inner), name: name.into(), delay: Duration::ZERO }
    }
}

impl Lock {
    /// If this holder's session ends without a release, the next holder waits for so long: time for work that no token
    /// can fence. Default: none; at most an hour.
    pub fn delay(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    /// Waits for the lock, behind at most 1,023 others, in the order of arrival at the leader.
    ///
    /// # Errors
    ///
    /// After `timeout`, [`LockError::Held`], [`LockError::NoQuorum`] or [`LockError::TimedOut`].
    ///
    /// # Cancel safety
    ///
    /// Safe: the request leaves the queue, or releases the lock if it was just granted.
    pub async fn acquire(&self, timeout: Duration) -> Result<LockGuard, LockError> {
        self.acquire_within(timeout, true).await
    }

    /// Takes the lock if it is free. It asks the leader, for at most `write_timeout_ms`.
    ///
    /// # Errors
    ///
    /// As [`Lock::acquire`].
    ///
    /// # Cancel safety
    ///
    /// As [`Lock::acquire`].
    pub async fn try_acquire(&self) -> Result<LockGuard, LockError> {
        self.acquire_within(self.node.config.write_timeout(), false).await
    }

    async fn acquire_within(&self, timeout: Duration, waits: bool) -> Result<LockGuard, LockError> {
        let acquiring = pin!(async {
            self.check()?;
            runtime::within(timeout, self.request(waits)).await.unwrap_or_else(|| Err(self.why_not()))
        });
        CallSpan::lock(LockRecord::TABLE).around(acquiring).await
    }

    /// Who holds it and who waits; `None` if it is free. A local read.
    ///
    /// # Errors
    ///
    /// While the node restarts, or is in no cluster.
    pub fn info(&self) -> Result<Option<LockInfo>, ReadError> {
        LockInfo::named(&*store_view(&self.node)?, &self.name)
    }

    /// Takes the lock from the holder of the token with this number, dead or alive. The token becomes invalid, and the next
    /// waiter gets the lock, in the same write. The holder learns of it only afterwards. False: the lock has another
    /// holder by now, or none.
    ///
    /// # Errors
    ///
    /// As any write.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the lock may or may not be taken.
    pub async fn revoke(&self, token: u64) -> Result<bool, WriteError> {
        yield_if_retryable(async {
            Ok(self
                .node
                .write_op(Op::System(SystemOp::lock(&self.name, LockChange::Revoke { token })))
                .await?
                .had_effect())
        })
        .await
    }

    fn check(&self) -> Result<(), LockError> {
        check_name("lock", &self.name).map_err(LockError::Invalid)?;
        tabularaft_engine::base::text::in_range(
            "the delay in ms",
            self.delay.as_millis(),
            0,
            DELAY_MAX.as_millis(),
        )
        .map_err(LockError::Invalid)
    }

    fn why_not(&self) -> LockError {
        let has_quorum =
            self.node.replica().is_some_and(|replica| replica.hearing().leader(replica.node()).is_some());
        match self.info() {
            _ if !has_quorum => LockError::NoQuorum,
            Ok(Some(LockInfo { name, holder, since_unix_ms, .. })) => {
                LockError::Held { name, holder, since_unix_ms }
            }
            _ => LockError::TimedOut { name: self.name.to_string() },
        }
    }

    /// A waiter whose session ends asks again under the next one.
    pub(crate) fn request(&self, waits: bool) -> BoxFuture<'_, Result<LockGuard, LockError>> {
        Box::pin(async move {
            super::keeper::start(&self.node);
            let coordination = &self.node.coordination;
            let session = || {
                let valid = coordination.session.lock().clone().filter(|session| session.is_valid());
                match valid {
                    _ if coordination.is_closed() => Some(Err(LockError::Stopped)),
                    None if self.node.has_left() => Some(Err(LockError::NotMember)),
                    valid => valid.map(Ok),
                }
            };
            loop {
                match self
                    .request_in(coordination.watchers.wait_for([Topic::Sessions], session).await?, waits)
                    .await
                {
                    Ok(Some(guard)) => return Ok(guard),
                    Ok(None) => runtime::sleep(RETRY).await,
                    Err(Rejection::NameTaken { name, holder, since_unix_ms }) => {
                        return Err(LockError::Held { name, holder, since_unix_ms });
                    }
                    Err(other) => return Err(LockError::Rejected(other)),
                }
            }
        })
    }

    /// `None`: the ticket was lost.
    async fn request_in(
        &self,
        session: Arc<LockSession>,
        waits: bool,
    ) -> Result<Option<LockGuard>, Rejection> {
        let ticket = session.ticket(self.delay.as_millis() as u64);
        let ((answer, queued), (release, released)) = (oneshot::channel(), oneshot::channel());
        let (lock, own) = (self.clone(), Arc::clone(&session));
        self.node.coordination.tasks.spawn("lock request", async move {
            runtime::unless(own.ended(), lock.hold(ticket, waits, answer, released)).await;
        });
        match queued.await {
            Ok(Ok(_)) => {}
            Ok(Err(WriteError::Rejected(why))) => return Err(why),
            _ => return Ok(None),
        }
        let look = || {
            let view = store_view(&self.node).ok().filter(|_| session.is_valid());
            match view.and_then(|view| read::get::<LockRecord>(&view, &*self.name).ok()?) {
                Some(lock) if lock.waiters.contains(&ticket) => None,
                lock => Some(lock.filter(|lock| lock.holder == ticket)),
            }
        };
        let granted = self.node.coordination.watchers.wait_for([Topic::grant(&ticket)], look).await;
        Ok(granted.map(|lock| LockGuard {
            node: Arc::clone(&self.node),
            token: FencingToken::of(&lock),
            session,
            release,
        }))
    }

    /// The two writes of a ticket. The release waits for the outcome of the request: if it overtook that, the ticket
    /// would stay for ever.
    async fn hold(
        &self,
        ticket: LockTicket,
        waits: bool,
        answer: oneshot::Sender<Result<bool, WriteError>>,
        released: oneshot::Receiver<oneshot::Sender<()>>,
    ) {
        let write = |change| write_system(&self.node, SystemOp::lock(&self.name, change));
        let outcome = write(LockChange::Acquire { ticket, waits }).await;
        let is_rejected = matches!(outcome, Err(WriteError::Rejected(_)));
        let _ = answer.send(outcome);
        let _dropped_when_done = released.await;
        while !is_rejected && write(LockChange::Release(ticket)).await.is_err() {
            runtime::sleep(RETRY).await;
        }
    }
}
