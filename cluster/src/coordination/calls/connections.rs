//! The connections that a process has for its calls, and their counters.

use std::sync::Arc;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime;
use tabularaft_engine::transport::{
    ConnectError, Connection, Greeting, Hello, Lane, PeerIdentity, Pool, Role, TransportConfig, Wanted,
};
use tabularaft_schema::NodeName;
use tokio::sync::watch;

use super::book::AddressBook;

/// Beyond this many addresses, the counters of those without a connection are dropped.
const ADDRESSES_KEPT: usize = 1_024;

/// They do not belong to a cluster or an incarnation: the secret is all that a caller needs.
pub(crate) struct ServiceConnections {
    pub(super) book: AddressBook,
    pub(crate) pool: Pool,
    /// Sends the messages that their callers do not wait for.
    pub(super) executor: Executor,
    links: Mutex<LiteMap<String, Arc<PeerLink>>>,
}

/// One address, over all connections to it.
pub(super) struct PeerLink {
    pub(super) id: u64,
    pub(super) info: Mutex<PeerInfo>,
    connection: Mutex<Option<Connection>>,
}

/// The calls from this process to one address. A node's calls to itself count under its own address.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PeerInfo {
    /// The address.
    pub address: String,
    /// The node that last answered there.
    pub node: Option<NodeName>,
    /// The state of the connection.
    pub state: PeerState,
    /// The moving average of the round trip, without the time at the service.
    pub round_trip: Option<Duration>,
    /// Requests that wait for their replies.
    pub in_flight: u64,
    /// Requests that were sent.
    pub requests: u64,
    /// Bytes of their bodies.
    pub sent_bytes: u64,
    /// Bytes of the bodies of their replies.
    pub received_bytes: u64,
}

/// The state of the connection to an address.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PeerState {
    /// It is this node, which needs none.
    #[default]
    Local,
    /// It is being opened.
    Connecting,
    /// It is open.
    Connected,
    /// It has ended, or could not be opened. The next call tries again.
    Disconnected,
}

impl ServiceConnections {
    pub(crate) fn new(name: Option<NodeName>, config: TransportConfig) -> Self {
        let from = PeerIdentity { name, ..PeerIdentity::client() };
        let feature_level = config.feature_level.into();
        let greeting: Greeting = Arc::new(move |lane, wants| Hello {
            feature_level,
            cluster_name: String::new(),
            cluster_id: None,
            from: from.clone(),
            role: Role::Client,
            lane,
            wants,
        });
        Self {
            book: AddressBook(watch::Sender::default()),
            pool: Pool::new(config.for_services(), greeting, Arc::new(|_, _, _| ())),
            executor: config.runtimes.application,
            links: Mutex::default(),
        }
    }

    pub(super) fn link(&self, address: &str) -> Arc<PeerLink> {
        let mut links = self.links.lock();
        if let Some(link) = links.get(address) {
            return Arc::clone(link);
        }
        if links.len() >= ADDRESSES_KEPT {
            links.retain(|_, link| Arc::strong_count(link) > 1 || link.open().is_some());
        }
        let info = Mutex::new(PeerInfo { address: address.to_owned(), ..PeerInfo::default() });
        Arc::clone(links.entry(address.to_owned()).or_insert(Arc::new(PeerLink {
            id: runtime::random_u64(),
            info,
            connection: Mutex::default(),
        })))
    }

    pub(super) fn in_flight(&self, address: &str) -> u64 {
        self.links.lock().get(address).map_or(0, |link| link.info.lock().in_flight)
    }

    /// Connects to the `member`, or to whichever node is at the address. Cancel-safe: the attempt continues.
    pub(super) async fn connect(
        &self,
        address: &str,
        member: Option<&NodeName>,
        link: &PeerLink,
    ) -> Result<Connection, ConnectError> {
        let is_wanted = |open: &Connection| member.is_none() || open.peer().name.as_ref() == member;
        if let Some(connection) = link.open().filter(is_wanted) {
            return Ok(connection);
        }

        let _connecting = Connecting::new(link);
        let wanted = member.cloned().map_or(Wanted::Any, Wanted::Name);
        // Boxed, so that the future of each call is small.
        let connection = Box::pin(self.pool.get_for(address, Lane::Services, wanted)).await?;
        *link.connection.lock() = Some(connection.clone());
        link.info.lock().node.clone_from(&connection.peer().name);
        Ok(connection)
    }

    pub(super) fn peers(&self) -> Vec<PeerInfo> {
        self.links
            .lock()
            .values()
            .map(|link| {
                let info = link.info.lock().clone();
                if link.open().is_some() { PeerInfo { state: PeerState::Connected, ..info } } else { info }
            })
            .collect()
    }
}

impl PeerLink {
    fn open(&self) -> Option<Connection> {
        self.connection.lock().clone().filter(|connection| !connection.is_closed())
    }
}

/// Shows a peer as connecting until it is dropped. Afterwards the peer is disconnected whenever no connection is open.
struct Connecting<'a>(&'a PeerLink);

impl<'a> Connecting<'a> {
    fn new(link: &'a PeerLink) -> Self {
        link.info.lock().state = PeerState::Connecting;
        Self(link)
    }
}

impl Drop for Connecting<'_> {
    fn drop(&mut self) {
        self.0.info.lock().state = PeerState::Disconnected;
    }
}

/// Counts a request as in flight until it is dropped.
pub(super) struct CountedRequest {
    link: Arc<PeerLink>,
    sent_at: Instant,
}

impl CountedRequest {
    pub(super) fn new(link: Arc<PeerLink>, bytes: usize) -> Self {
        let mut info = link.info.lock();
        (info.in_flight, info.requests, info.sent_bytes) =
            (info.in_flight + 1, info.requests + 1, info.sent_bytes + bytes as u64);
        drop(info);
        Self { link, sent_at: runtime::now() }
    }

    pub(super) fn answered(&self, bytes: usize, took: Duration) {
        let (round_trip, mut info) =
            ((runtime::now() - self.sent_at).saturating_sub(took), self.link.info.lock());
        info.received_bytes += bytes as u64;
        info.round_trip = Some(info.round_trip.map_or(round_trip, |average| (average * 7 + round_trip) / 8));
    }
}

impl Drop for CountedRequest {
    fn drop(&mut self) {
        self.link.info.lock().in_flight -= 1;
    }
}
