//! Accepts the connections of one port.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::net::TcpSocket;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;

use super::port::ListeningPort;
use super::{tls, websocket};
use crate::access::rate::RateLimit;
use crate::broker::Broker;
use crate::byte_stream::ByteStream;
use crate::config::ListenerSettings;
use crate::connection::{self, Arrival};
use crate::metrics::{Incident, Party};
use crate::mqtt::reason::Reason;

/// The file descriptors that clients leave to the store and to the other nodes.
const DESCRIPTORS_RESERVED: u64 = 512;
/// This many connections over a limit get a CONNACK that says so. Further ones are only closed.
const REFUSALS_MAX: usize = 64;
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Listener {
    pub(crate) address: SocketAddr,
    pub(crate) connections_max: usize,
    settings: ListenerSettings,
    tls: RwLock<Option<TlsAcceptor>>,
    slots: Arc<Semaphore>,
}

/// Binds the ports without listening, so that a port in use is reported before the store starts.
pub(crate) fn bind_all(all: &[ListenerSettings]) -> Result<Vec<(Arc<Listener>, TcpSocket)>, String> {
    let share = descriptors_max().saturating_sub(DESCRIPTORS_RESERVED) as usize / all.len();
    let share = share.saturating_sub(REFUSALS_MAX).max(1);
    let bind_one = |settings: &ListenerSettings| {
        let (socket, address) = bind(settings.address).map_err(|error| {
            format!("cannot listen on {}: {error}; change the listener's address", settings.address)
        })?;
        let connections_max = settings.connections_max.map_or(share, |most| most.get() as usize);
        if connections_max > share {
            tracing::warn!(%address, connections_max, share, "clients may use up the file descriptors; raise `ulimit -n`");
        }
        Ok((Listener::new(settings, address, connections_max)?, socket))
    };
    all.iter().map(bind_one).collect()
}

fn bind(address: SocketAddr) -> std::io::Result<(TcpSocket, SocketAddr)> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.local_addr().map(|address| (socket, address))
}

/// Raises the soft limit as far as the system allows.
fn descriptors_max() -> u64 {
    let maximum = getrlimit(Resource::Nofile).maximum;
    if setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).is_err() {
        // macOS has no hard limit, but may refuse a soft one above its `OPEN_MAX`.
        let current = getrlimit(Resource::Nofile).current.map(|current| current.max(10_240));
        let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
    }
    getrlimit(Resource::Nofile).current.unwrap_or(1 << 20)
}

impl Listener {
    pub(crate) fn new(
        settings: &ListenerSettings,
        address: SocketAddr,
        connections_max: usize,
    ) -> Result<Arc<Self>, String> {
        let tls = settings.tls.as_ref().map(tls::acceptor).transpose()?.into();
        let slots = Arc::new(Semaphore::new(connections_max));
        Ok(Arc::new(Self { address, connections_max, settings: settings.clone(), tls, slots }))
    }

    pub(crate) fn url(&self) -> String {
        let protocol = if self.settings.websocket { "ws" } else { "mqtt" };
        format!("{protocol}{}://{}", if self.settings.tls.is_some() { "s" } else { "" }, self.address)
    }

    /// Reads the certificates again, for the connections to come. After an error they stay as they were.
    pub(crate) fn reload(&self) -> Result<(), String> {
        let acceptor = self.settings.tls.as_ref().map(tls::acceptor).transpose()?;
        *self.tls.write() = acceptor;
        Ok(())
    }

    pub(crate) fn connections(&self) -> usize {
        self.connections_max - self.slots.available_permits()
    }

    pub(crate) async fn run(self: Arc<Self>, socket: Box<dyn ListeningPort>, broker: Arc<Broker>) {
        let mut rate = self.settings.connects_per_second_max.map(RateLimit::new);
        let refusals = Arc::new(Semaphore::new(REFUSALS_MAX));
        loop {
            let accepted = socket
                .accept()
                .await
                .inspect_err(|error| tracing::warn!(%error, "a connection cannot be accepted"));
            let Ok((stream, address)) = accepted else {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let (slot, refusal) = match self.admit(rate.as_mut()) {
                Ok(slot) => (Some(slot), None),
                Err(reason) => (Arc::clone(&refusals).try_acquire_owned().ok(), Some(reason)),
            };
            if let (None, Some(reason)) = (&slot, refusal) {
                report_refusal(&broker, address, reason);
                continue;
            }
            let place = Box::new(broker.arrivals.enter(broker.stalls.earliest_arrival()));
            let (listener, broker) = (Arc::clone(&self), Arc::clone(&broker));
            tokio::spawn(async move {
                let timeout = Duration::from_millis(broker.config.limits.connect_timeout_ms.into());
                let opened = Box::pin(tokio::time::timeout(timeout, listener.handshake(stream))).await;
                match opened.unwrap_or(Err(Reason::Timeout)) {
                    Ok((stream, certified_user)) => {
                        connection::serve(
                            &broker,
                            Arrival { stream, address, place, certified_user, refusal },
                        )
                        .await
                    }
                    Err(reason) => report_refusal(&broker, address, reason),
                }
                drop(slot);
            });
        }
    }

    fn admit(&self, rate: Option<&mut RateLimit>) -> Result<tokio::sync::OwnedSemaphorePermit, Reason> {
        let slot = Arc::clone(&self.slots).try_acquire_owned().map_err(|_| Reason::ConnectionLimit)?;
        match (rate, Instant::now()) {
            (Some(rate), now) if rate.blocked_until(now).is_some() => return Err(Reason::ConnectionRate),
            (Some(rate), now) => rate.count(now),
            (None, _) => {}
        }
        Ok(slot)
    }

    async fn handshake(
        &self,
        stream: Box<dyn ByteStream>,
    ) -> Result<(Box<dyn ByteStream>, Option<String>), Reason> {
        let acceptor = self.tls.read().clone();
        let (mut stream, user) = match &acceptor {
            Some(acceptor) => tls::accept(acceptor, stream).await?,
            None => (stream, None),
        };
        if self.settings.websocket {
            stream = websocket::accept(stream).await?;
        }
        Ok((stream, user))
    }
}

fn report_refusal(broker: &Broker, address: SocketAddr, reason: Reason) {
    broker.counters.connects_refused.add(reason, 1);
    broker.incidents.log(
        Incident::ConnectRefused,
        reason,
        &Party { address: Some(address), ..Party::default() },
    );
}
