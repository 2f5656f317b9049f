//! One connected client.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use tokio::sync::SetOnce;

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
    pub(crate) connected_at_ms: u64,
    pub(crate) mailbox: Mailbox,
    /// The tables that have got its session. It stays unset if the session needs no record.
    pub(crate) session_tables: OnceLock<SessionTables>,
    /// Set when the connection has released its client id, or has failed to.
    pub(crate) ended: SetOnce<()>,
}

impl Client {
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
