//! Who holds a lock, and who waits for it.

use serde::{Deserialize, Serialize};
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::{LockRecord, LockTicket, SessionRecord};
use tabularaft_schema::NodeName;
use tabularaft_store::View;

use crate::coordination::registry::access::store_view;
use crate::node::handle::Node;

/// A lock that is held.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LockInfo {
    /// Its name.
    pub name: String,
    /// The node of its holder.
    pub holder: NodeName,
    /// The number of the holder's token.
    pub token: u64,
    /// When it was granted, in milliseconds since 1970.
    pub since_unix_ms: u64,
    /// The state of the holder's session.
    pub lease: LeaseState,
    /// See [`Lock::delay`](super::Lock::delay).
    pub delay_ms: u64,
    /// The node of each waiter, in order.
    pub waiters: Vec<NodeName>,
}

/// The state of a session in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LeaseState {
    /// Its node answers the leader.
    Active,
    /// Its node is silent, and its lease runs out. Its tokens are still valid.
    Suspended,
    /// Its tokens are invalid. Its locks are passed on after their delays.
    Expired,
}

impl LockInfo {
    pub(crate) fn named(view: &View, name: &str) -> Result<Option<Self>, ReadError> {
        Ok(read::get::<LockRecord>(view, name)?.and_then(|lock| Self::of(view, lock)))
    }

    /// A session is deleted only after its tickets, so it is there.
    fn of(view: &View, lock: LockRecord) -> Option<Self> {
        let session = |ticket: &LockTicket| read::get::<SessionRecord>(view, ticket.session).ok()?;
        let SessionRecord { node: holder, suspended, expired, .. } = session(&lock.holder)?;
        let lease = match (suspended, expired) {
            (_, true) => LeaseState::Expired,
            (true, _) => LeaseState::Suspended,
            _ => LeaseState::Active,
        };
        let waiters = lock.waiters.iter().filter_map(session).map(|session| session.node).collect();
        Some(Self {
            name: lock.name,
            holder,
            token: lock.token,
            since_unix_ms: lock.since_unix_ms,
            lease,
            delay_ms: lock.holder.delay_ms,
            waiters,
        })
    }
}

/// # Listing locks
impl Node {
    /// All locks that are held, by name, including those of singletons. A local read of the whole table.
    ///
    /// # Errors
    ///
    /// While the node restarts, or is in no cluster.
    pub fn locks(&self) -> Result<Vec<LockInfo>, ReadError> {
        let view = store_view(&self.inner)?;
        Ok(read::all(&view)?.into_iter().filter_map(|row| LockInfo::of(&view, row.record)).collect())
    }
}
