//! Reaches a member whose host name leads nowhere or to another node, at the places where the member was last seen.
//!
//! The name comes first, because the clone of a member's volume may advertise the name of its original. A detour is
//! provisional for the same reason: the original may return.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use super::connection::resolve;
use super::sightings::{Places, has_host_name};
use crate::base::runtime;
use crate::base::simulation::{self, Mutation};
use crate::transport::{ConnectError, Connection, Hello, Lane, Refusal, TransportConfig};

/// How long the name is dialed alone.
const HEAD_START: Duration = Duration::from_millis(250);
/// How long a detour may delay the news that the name leads nowhere. A failover waits for that news.
const LAST_CHANCE: Duration = Duration::from_millis(500);

/// After this time the name is dialed again.
const LIFETIME: Duration = Duration::from_secs(30);

type Outcome = Result<Connection, ConnectError>;

/// The error is always that of the name.
pub(super) async fn open(addr: &str, hello: &Hello, config: &TransportConfig) -> Outcome {
    let targets = resolve(addr, config).await;
    let by_name = async { Connection::open_at(addr, &targets.clone()?, hello, config).await };
    if !has_host_name(addr) || simulation::has(Mutation::NamesTrusted) {
        return by_name.await;
    }

    let detour = Detour { addr, hello, config, targets_of_name: targets.as_deref().unwrap_or_default() };
    let outcome = tokio::select! {
        // A dropped attempt only closes its socket.
        biased;
        outcome = by_name => outcome,
        connection = detour.until_reached() => return Ok(connection),
    };
    if !is_astray(addr, &outcome) {
        return outcome;
    }

    let places = config.sightings.of(addr);
    runtime::within(LAST_CHANCE, detour.try_all(places.as_ref())).await.flatten().map_or(outcome, Ok)
}

/// Whether the name has led nowhere, or to a node that may be another one.
fn is_astray(addr: &str, outcome: &Outcome) -> bool {
    match outcome {
        Ok(connection) => connection.peer().advertise != addr,
        Err(ConnectError::Cancelled { .. }) => false,
        Err(error) => !matches!(
            error.refusal(),
            Some(Refusal::Removed { .. } | Refusal::Outdated { .. } | Refusal::NotReady { .. })
        ),
    }
}

/// How a connection has reached its peer beside the peer's name.
pub(super) struct DetourTaken {
    pub(super) place: String,
    /// The sightings at that time. A later sighting may be that of the returning original.
    known: Places,
    at: Instant,
}

impl DetourTaken {
    /// Whether further callers may use the connection. Calls keep their order only within one connection, so their detours last.
    pub(super) fn holds(&self, addr: &str, lane: Lane, config: &TransportConfig) -> bool {
        let is_recent = matches!(lane, Lane::Calls | Lane::Services) || runtime::now() < self.at + LIFETIME;
        is_recent && config.sightings.of(addr).as_ref() == Some(&self.known)
    }
}

struct Detour<'a> {
    addr: &'a str,
    hello: &'a Hello,
    config: &'a TransportConfig,
    targets_of_name: &'a [SocketAddr],
}

impl Detour<'_> {
    /// Follows the sightings while the dial of the name hangs.
    async fn until_reached(&self) -> Connection {
        runtime::sleep(HEAD_START).await;

        let sightings = &self.config.sightings;
        loop {
            let places = sightings.of(self.addr);
            tokio::select! {
                // As above.
                biased;
                Some(connection) = self.try_all(places.as_ref()) => return connection,
                () = sightings.until_other_than(self.addr, places.as_ref()) => {}
            }
        }
    }

    /// Dials both places at once, since the dial of an outdated place may hang.
    async fn try_all(&self, places: Option<&Places>) -> Option<Connection> {
        let known = places?;
        let discovered = known.discovered.as_ref().filter(|_| known.discovered != known.connected_from);
        tokio::select! {
            // As above.
            biased;
            Some(connection) = self.try_at(known.connected_from.as_ref(), known) => Some(connection),
            Some(connection) = self.try_at(discovered, known) => Some(connection),
            else => None,
        }
    }

    async fn try_at(&self, place: Option<&String>, known: &Places) -> Option<Connection> {
        let place = place?;
        let mut targets = resolve(place, self.config).await.ok()?;
        targets.retain(|target| !self.targets_of_name.contains(target));
        if targets.is_empty() {
            return None;
        }

        let connection = Connection::open_at(self.addr, &targets, self.hello, self.config).await.ok()?;
        // A clone that the members have refused still has the name of its original, but no id.
        let is_member = connection.peer().advertise == self.addr && connection.peer().node_id != 0;
        is_member.then(|| {
            simulation::mark!("member that was reached beside its name");
            let taken = || DetourTaken { place: place.clone(), known: known.clone(), at: runtime::now() };
            connection.detour().get_or_init(taken);
            connection
        })
    }
}
