//! The source of a listener's connections.

use std::io;
use std::net::SocketAddr;

use futures::future::BoxFuture;
use tokio::net::TcpListener;

use crate::byte_stream::ByteStream;

/// A port that listens: a port of the machine, or a port of a simulated network.
pub(crate) trait ListeningPort: Send + Sync + 'static {
    /// Waits for the next connection, and returns the connection with the client's address.
    fn accept(&self) -> BoxFuture<'_, io::Result<(Box<dyn ByteStream>, SocketAddr)>>;
}

/// A port of the machine that listens.
pub(crate) struct TcpPort(pub(crate) TcpListener);

impl ListeningPort for TcpPort {
    fn accept(&self) -> BoxFuture<'_, io::Result<(Box<dyn ByteStream>, SocketAddr)>> {
        Box::pin(async {
            let (stream, address) = self.0.accept().await?;
            // A connection works without these options.
            let _ = stream.set_nodelay(true);
            // Nothing else finds a vanished client without a keep-alive. The system's long default spares sleeping devices.
            let _ = socket2::SockRef::from(&stream).set_keepalive(true);
            Ok((Box::new(stream) as Box<dyn ByteStream>, address))
        })
    }
}
