//! The operating system's sockets, behind a trait, so that a simulation can put its own network there.

use std::any::Any;
use std::io;
use std::net::{Shutdown, SocketAddr};
use std::sync::Once;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};

use super::network::{Accept, ByteStream};
use super::open_files::OpenFiles;
use crate::base::{logging, system};
use crate::transport::{TransportConfig, TransportError};

/// How long a connection may be idle before the kernel sends keepalive probes. If a reply was lost with its link,
/// the caller waits this long after the link is restored: the other side has closed the connection meanwhile, and
/// says so when it is probed.
const KEEPALIVE_AFTER: Duration = Duration::from_secs(2);
/// The pause between probes.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);
/// After this many unanswered probes the connection counts as broken.
const KEEPALIVE_PROBES: u32 = 3;
/// A connection whose sent data is not acknowledged for this long counts as broken. Otherwise the kernel
/// retransmits after pauses that double, and a link that was down for a minute might be unusable for another
/// minute after it is restored.
const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(5);

/// How many dialers may wait to be accepted. A dialer that finds this queue full tries again only after a second or more, and
/// all clients of a node that has stopped dial the next node at once.
const BACKLOG: i32 = 4_096;

/// A connected socket.
pub(crate) type Stream = tokio::io::Join<ReadHalf, WriteHalf>;

/// What reads from a socket.
pub(crate) type ReadHalf = Box<dyn Source>;

/// What writes to a socket.
pub(crate) type WriteHalf = Box<dyn Sink>;

pub(crate) trait Source: AsyncRead + Any + Send + Unpin {}
impl<T: AsyncRead + Any + Send + Unpin> Source for T {}

pub(crate) trait Sink: AsyncWrite + Any + Send + Unpin {}
impl<T: AsyncWrite + Any + Send + Unpin> Sink for T {}

/// A bound socket.
pub(crate) enum Acceptor {
    Tcp(TcpListener),
    Simulated(Box<dyn Accept>, SocketAddr),
}

/// Where an accepted socket comes from, and what it takes of the process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Inbound {
    pub(crate) remote: SocketAddr,
    pub(crate) files: OpenFiles,
}

/// All addresses that `addr` (host and port) resolves to.
pub(crate) async fn resolve(addr: String) -> io::Result<Vec<SocketAddr>> {
    Ok(tokio::net::lookup_host(addr).await?.collect())
}

/// Connects to the first of `targets` that answers.
pub(crate) async fn connect(targets: &[SocketAddr], config: &TransportConfig) -> io::Result<Stream> {
    if let (Some(network), Some(target)) = (&config.network, targets.first()) {
        return network.connect(*target).await.map(simulated_stream);
    }
    let stream = tabularaft_discovery::dial::connect_to_any(targets).await?;
    tune(&SockRef::from(&stream));
    Ok(tcp_stream(stream))
}

/// Binds a listener; port 0 lets the system choose.
pub(crate) async fn listen(addr: &str, config: &TransportConfig) -> Result<Acceptor, TransportError> {
    let refused = |error: io::Error| match error.kind() {
        io::ErrorKind::AddrInUse => TransportError::AddressInUse { listen: addr.to_owned() },
        _ => TransportError::Bind { listen: addr.to_owned(), error },
    };
    let loopback_only = config.secret.is_default();
    let targets = resolve(addr.to_owned()).await.map_err(refused)?;
    if let Some(listen) =
        targets.iter().find(|target| loopback_only && !target.ip().to_canonical().is_loopback())
    {
        return Err(TransportError::SecretRequired { listen: *listen });
    }
    if let (Some(network), Some(target)) = (&config.network, targets.first()) {
        return network.listen(*target).map(|accept| Acceptor::Simulated(accept, *target)).map_err(refused);
    }
    let listener = TcpListener::bind(targets.as_slice()).await.map_err(refused)?;
    // A system that does not lengthen the queue of a listening socket keeps the usual length.
    let _ = SockRef::from(&listener).listen(BACKLOG);
    Ok(Acceptor::Tcp(listener))
}

/// Small frames are sent at once. A machine that lost its power cannot close its sockets, so it is detected by
/// keepalive probes while the connection is idle, and otherwise by the missing acknowledgement.
///
/// A connection works without any of these options, and not every system has all of them.
fn tune(socket: &SockRef<'_>) {
    static WARNED: Once = Once::new();
    let keepalive = TcpKeepalive::new()
        .with_time(KEEPALIVE_AFTER)
        .with_interval(KEEPALIVE_INTERVAL)
        .with_retries(KEEPALIVE_PROBES);
    let options = [
        socket.set_tcp_nodelay(true),
        socket.set_tcp_keepalive(&keepalive),
        system::limit_unacknowledged(socket, UNACKNOWLEDGED_MAX),
    ];
    if let Some(error) = options.into_iter().find_map(Result::err) {
        WARNED.call_once(
            || logging::warn!(%error, "a TCP option is missing, so a broken link is noticed later"),
        );
    }
}

impl Acceptor {
    pub(crate) fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            Self::Tcp(listener) => listener.local_addr(),
            Self::Simulated(_, address) => Ok(*address),
        }
    }

    /// Waits for the next connection.
    pub(crate) async fn accept(&self) -> io::Result<(Stream, Inbound)> {
        match self {
            Self::Tcp(listener) => {
                let (stream, remote) = listener.accept().await?;
                tune(&SockRef::from(&stream));
                let files = system::descriptor_and_limit(&SockRef::from(&stream))
                    .map_or(OpenFiles::UNLIMITED, |(descriptor, limit)| OpenFiles { descriptor, limit });
                Ok((tcp_stream(stream), Inbound { remote, files }))
            }
            Self::Simulated(accept, _) => {
                let (stream, remote) = accept.accept().await?;
                Ok((simulated_stream(stream), Inbound { remote, files: OpenFiles::UNLIMITED }))
            }
        }
    }
}

impl Drop for Acceptor {
    /// Closing alone may not release the address: a child process that another thread is just starting has a copy of
    /// every descriptor until it calls `exec`. On Linux, a shutdown ends the listening of all copies.
    fn drop(&mut self) {
        if let Self::Tcp(listener) = self {
            let _ = SockRef::from(&*listener).shutdown(Shutdown::Read);
        }
    }
}

/// Registers a socket of the operating system with the current runtime, in place of the one that has accepted it.
pub(crate) fn on_this_runtime(read: ReadHalf, write: WriteHalf) -> io::Result<Stream> {
    if !(&*read as &dyn Any).is::<OwnedReadHalf>() {
        return Ok(tokio::io::join(read, write));
    }
    let read = (read as Box<dyn Any>).downcast::<OwnedReadHalf>().ok();
    let halves = read.zip((write as Box<dyn Any>).downcast::<OwnedWriteHalf>().ok());
    let stream =
        halves.and_then(|(read, write)| read.reunite(*write).ok()).expect("the halves are of one socket");
    TcpStream::from_std(stream.into_std()?).map(tcp_stream)
}

fn tcp_stream(stream: TcpStream) -> Stream {
    let (read, write) = stream.into_split();
    tokio::io::join(Box::new(read), Box::new(write))
}

fn simulated_stream(stream: Box<dyn ByteStream>) -> Stream {
    let (read, write) = tokio::io::split(stream);
    tokio::io::join(Box::new(read), Box::new(write))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_socket_without_tcp_options_keeps_working() {
        let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        assert!(SockRef::from(&socket).set_tcp_nodelay(true).is_err());
        tune(&SockRef::from(&socket));
        assert!(SockRef::from(&socket).keepalive().unwrap(), "the options after a missing one are set");
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn an_address_is_released_although_a_child_process_has_a_copy_of_the_descriptor() {
        // No other test gets the port while this socket is bound.
        let reservation = tokio::net::TcpSocket::new_v4().unwrap();
        reservation.set_reuseaddr(true).unwrap();
        reservation.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let (address, config) = (reservation.local_addr().unwrap().to_string(), TransportConfig::default());

        let acceptor = listen(&address, &config).await.unwrap();
        let Acceptor::Tcp(listener) = &acceptor else { panic!("no network is simulated") };
        let _inherited = SockRef::from(listener).try_clone().unwrap();
        assert!(matches!(listen(&address, &config).await, Err(TransportError::AddressInUse { .. })));

        drop(acceptor);
        listen(&address, &config).await.unwrap();
    }
}
