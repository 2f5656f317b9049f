//! A client's connection, whichever protocols carry its bytes.

use tokio::io::{AsyncRead, AsyncWrite};

/// Ordered bytes in both directions: TCP, or TLS or WebSocket on top of TCP.
pub(crate) trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> ByteStream for T {}
