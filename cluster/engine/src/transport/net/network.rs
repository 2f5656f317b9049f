//! Networks other than the operating system's: a simulation has one of its own.

use std::net::SocketAddr;
use std::{fmt, io};

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

/// Bytes in order, both ways, until it breaks: what TCP gives.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> ByteStream for T {}

/// The network as one node sees it.
pub trait Network: fmt::Debug + Send + Sync + 'static {
    /// Connects to `target`. If nothing answers, it stays pending until the caller gives up.
    fn connect(&self, target: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn ByteStream>>>;

    /// What the network's own name server says about `HOST:PORT`. `None`: the operating system resolves the address.
    fn resolve(&self, _address: &str) -> Option<io::Result<Vec<SocketAddr>>> {
        None
    }

    /// Listens on `address`.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::AddrInUse`].
    fn listen(&self, address: SocketAddr) -> io::Result<Box<dyn Accept>>;
}

/// An address that is listened on until this is dropped.
pub trait Accept: Send + Sync + 'static {
    /// Waits for the next connection, and returns it with the dialer's address.
    ///
    /// # Cancel safety
    ///
    /// MUST be cancel-safe: a dropped future has accepted no connection.
    fn accept(&self) -> BoxFuture<'_, io::Result<(Box<dyn ByteStream>, SocketAddr)>>;
}
