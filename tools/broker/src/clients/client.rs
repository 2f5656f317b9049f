//! One connected client.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use tokio::sync::SetOnce;
use tokio::time::Instant;

use super::mailbox::Mailbox;
use crate::metrics::Party;
use crate::mqtt::packet::Version;
use crate::store::session_tables::SessionTables;

pub(crate) struct Client {
    pub(crate) id: Arc<str>,
    /// A random number that names this connection in the store.
    pub(crate) connection: u64,
    pub(crate) user: Option<String>,
    pub(crate) address: SocketAddr,
    pub(crate) version: Version,
    pub(crate) connected_at: Instant,
    /// Its number in the order in which this node has accepted its connections.
    pub(crate) arrival: u64,
    /// A log index between its claim and its CONNACK. It stays unset if the connection began without a quorum.
    pub(crate) claimed_at: OnceLock<u64>,
    /// See [`Client::is_served_locally`].
    is_served_locally: AtomicBool,
    pub(crate) mailbox: Mailbox,
    /// The tables that have got its session. It stays unset if the session needs no record.
    pub(crate) session_tables: OnceLock<SessionTables>,
    /// Set when the connection has released its client id, or has failed to.
    pub(crate) ended: SetOnce<()>,
}

impl Client {
    pub(crate) fn new(
        id: &str,
        connection: u64,
        address: SocketAddr,
        version: Version,
        arrival: u64,
    ) -> Self {
        Self {
            id: id.into(),
            connection,
            user: None,
            address,
            version,
            connected_at: Instant::now(),
            arrival,
            claimed_at: OnceLock::new(),
            is_served_locally: AtomicBool::new(false),
            mailbox: Mailbox::default(),
            session_tables: OnceLock::new(),
            ended: SetOnce::new(),
        }
    }

    pub(crate) fn has_connected_after(&self, log_index: u64) -> bool {
        self.claimed_at.get().is_some_and(|claimed_at| log_index < *claimed_at)
    }

    /// Whether `serve-local` has kept the connection without a quorum, and its claim has not been confirmed since. Only such
    /// a connection outlives its claim and its routes.
    pub(crate) fn is_served_locally(&self) -> bool {
        self.is_served_locally.load(Ordering::Relaxed)
    }

    pub(crate) fn set_served_locally(&self, is_served_locally: bool) {
        self.is_served_locally.store(is_served_locally, Ordering::Relaxed);
    }

    pub(crate) fn party(&self) -> Party<'_> {
        Party {
            client: Some(&self.id),
            user: self.user.as_deref(),
            address: Some(self.address),
            ..Party::default()
        }
    }

    /// The keys under which the client may be banned.
    pub(crate) fn ban_subjects(&self) -> impl Iterator<Item = String> {
        let user = self.user.as_ref().map(|user| format!("user:{user}"));
        [format!("client:{}", self.id), format!("address:{}", self.address.ip().to_canonical())]
            .into_iter()
            .chain(user)
    }
}
