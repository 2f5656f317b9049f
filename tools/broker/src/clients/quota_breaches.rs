//! The clients that this broker has disconnected for exceeding its Receive Maximum.
//!
//! MQTT 5 prescribes that disconnect. But a client that ignores the limit sends the same burst after each reconnect, and
//! would be locked out for good. So the client is told once, and then has all 65,535 packet ids, as under MQTT 3.1.1.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

/// With this many clients the broker forgets them all, and each of those clients is told once more.
const CLIENTS_MAX: usize = 65_536;

#[derive(Default)]
pub(crate) struct QuotaBreaches(Mutex<HashSet<ReturningClient>>);

/// What a client has again when it reconnects.
#[derive(PartialEq, Eq, Hash)]
pub(crate) enum ReturningClient {
    Id(Arc<str>),
    /// For a client without an id of its own.
    Address(IpAddr),
}

impl QuotaBreaches {
    /// Notes a breach, and returns whether it is the client's first.
    pub(crate) fn is_first(&self, client: ReturningClient) -> bool {
        let mut clients = self.0.lock();
        if clients.len() >= CLIENTS_MAX && !clients.contains(&client) {
            clients.clear();
        }
        clients.insert(client)
    }
}
