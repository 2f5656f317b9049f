//! The limits and timeouts of the transport.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_discovery::dial::Resolutions;
use tabularaft_store::feature_level;
use tabularaft_store::log::PAYLOAD_BYTES_MAX;

use super::network::Network;
use crate::base::budget::Budget;
use crate::base::counters::Counters;
use crate::base::runtimes::Runtimes;
#[cfg(any(test, feature = "test-hooks"))]
use crate::transport::Links;
use crate::transport::dial::sightings::Sightings;
use crate::transport::handshake::secret::SharedSecret;
use crate::transport::listen::known_addresses::KnownAddresses;
use crate::transport::{CLIENTS_MAX_DEFAULT, CurrentWitness, Seats};

/// The largest message between nodes, in bytes: the largest log entry fits into it together with its metadata.
/// Nothing that a node sends to others, or appends to its log, may be larger.
pub(crate) const MESSAGE_BYTES_MAX: usize = PAYLOAD_BYTES_MAX + (1 << 20);

/// Limits and timeouts of connections, the same for both sides of one.
///
/// The default has the user's default secret, and so works on loopback only.
#[derive(Clone)]
pub struct TransportConfig {
    /// The cluster's secret. With the default secret, only loopback addresses may be listened on or dialed.
    pub secret: SharedSecret,
    /// The newest feature level that this side understands. Default: that of this build.
    pub feature_level: u8,
    /// The largest request or reply in bytes; both sides must agree on it. Default: [`MESSAGE_BYTES_MAX`].
    pub message_bytes_max: usize,
    /// How many bytes may wait to be written on one connection before new requests (or, on a server, the reading of
    /// further requests) wait. A single message may exceed it. Default: 4 MiB.
    pub queue_bytes: usize,
    /// How many bytes of unanswered requests, and of large replies that are not written yet, a server keeps for
    /// one connection before it stops reading. A single message may exceed it. Default: 64 MiB.
    pub unanswered_bytes: usize,
    /// False: only replies count for `unanswered_bytes`. Default: true.
    pub counts_requests: bool,
    /// How many requests of one connection may be without a reply; beyond it the client waits before it sends, and
    /// the server stops reading. Parked requests do not count. Default: 4,096.
    pub max_unanswered: usize,
    /// How long the TCP connection may take, once the name is resolved. Default: 5 s.
    pub connect_timeout: Duration,
    /// How long the handshake may take once TCP is connected. Default: 5 s.
    pub handshake_timeout: Duration,
    /// How long a dialer may take for each step before it has proven the secret. Default: 2 s.
    pub proof_timeout: Duration,
    /// How long a peer may pause in the middle of a frame before it is cut off. Default: 10 s.
    pub stall_timeout: Duration,
    /// How long the closing side waits until what it has queued is written. Default: 1 s.
    pub close_timeout: Duration,
    /// The connections of clients and operators, and their limit. Clones of this configuration share them.
    pub seats: Arc<Seats>,
    /// How many connections of a listener may be in the handshake at once beyond `clients_max`, counted separately for
    /// addresses of members and for all others. A further one displaces one of them, preferably one that has sent nothing yet
    /// or has not proven the secret. Default: 256.
    pub max_handshakes: usize,
    /// The wait before a failed address is dialed again; doubles with each failure. Default: 20 ms.
    pub backoff_initial: Duration,
    /// The longest such wait. Default: 1 s.
    pub backoff_max: Duration,
    /// Addresses of members, as this node learns them. Clones of this configuration share them.
    pub known_addresses: Arc<KnownAddresses>,
    /// Takes part in each handshake between members. Clones of this configuration share the witness.
    pub witness: Arc<CurrentWitness>,
    /// What host names have resolved to. Clones of this configuration share that.
    pub resolutions: Arc<Resolutions>,
    /// Where members were last seen. Clones of this configuration share that.
    pub sightings: Arc<Sightings>,
    /// Faults of links, for tests. Default: none.
    #[cfg(any(test, feature = "test-hooks"))]
    pub links: Option<Arc<Links>>,
    /// A network in place of the operating system's, for simulations. Default: none.
    pub network: Option<Arc<dyn Network>>,
    /// The tasks of connections run on `own`. Default: the runtime of the caller.
    pub runtimes: Runtimes,
    /// What the node counts for its metrics. Clones of this configuration share them.
    pub counters: Arc<Counters>,
    /// The memory for the requests of clients. Clones of this configuration share it.
    pub budget: Arc<Budget>,
}

impl TransportConfig {
    /// For the services lane. Mailboxes limit its unanswered requests: a limit per connection would let a service that hangs
    /// block all others. Its tasks run beside the callers and handlers, so that a call wakes no further thread.
    pub fn for_services(&self) -> Self {
        let mut config = Self { max_unanswered: usize::MAX, counts_requests: false, ..self.clone() };
        config.runtimes.own = self.runtimes.application.clone();
        config
    }
}

fn understood_level() -> u8 {
    #[cfg(feature = "test-hooks")]
    if std::env::var_os("TABULARAFT_TRIAL_LEVEL").is_some() {
        return feature_level::TRIAL;
    }
    feature_level::NEWEST
}

impl Default for TransportConfig {
    fn default() -> Self {
        Self {
            secret: SharedSecret::default(),
            feature_level: understood_level(),
            message_bytes_max: MESSAGE_BYTES_MAX,
            queue_bytes: 4 << 20,
            unanswered_bytes: 64 << 20,
            counts_requests: true,
            max_unanswered: 4096,
            connect_timeout: Duration::from_secs(5),
            handshake_timeout: Duration::from_secs(5),
            proof_timeout: Duration::from_secs(2),
            stall_timeout: Duration::from_secs(10),
            close_timeout: Duration::from_secs(1),
            seats: Arc::new(Seats::new(CLIENTS_MAX_DEFAULT)),
            max_handshakes: 256,
            backoff_initial: Duration::from_millis(20),
            backoff_max: Duration::from_secs(1),
            known_addresses: Arc::default(),
            witness: Arc::default(),
            resolutions: Arc::default(),
            sightings: Arc::default(),
            #[cfg(any(test, feature = "test-hooks"))]
            links: None,
            network: None,
            runtimes: Runtimes::default(),
            counters: Arc::default(),
            budget: Arc::default(),
        }
    }
}
