//! What all requests to one node share.

use std::sync::Arc;

use tabularaft::Node;
use tokio::sync::Semaphore;

/// Watches at once. With half of the connections they leave room for other requests.
pub(crate) const STREAMS_MAX: usize = 256;
/// The bytes of all request bodies that are being read or answered.
const BODIES_BYTES_MAX: usize = 64 << 20;

/// Who may read. Health checks are open in each case, and each change needs a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Access {
    /// Only the holders of a token.
    Tokens,
    /// Also any program on this machine. The server must pass on the caller's address as `ConnectInfo<SocketAddr>`. A request
    /// that names another host, or that a proxy has forwarded, is refused.
    LoopbackReads,
}

#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) node: Node,
    pub(crate) streams: Arc<Semaphore>,
    pub(crate) bodies: Arc<Semaphore>,
}

impl Shared {
    pub(crate) fn new(node: &Node) -> Self {
        let (streams, bodies) = (Semaphore::new(STREAMS_MAX).into(), Semaphore::new(BODIES_BYTES_MAX).into());
        Self { node: node.clone(), streams, bodies }
    }
}
