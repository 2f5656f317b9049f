//! What all requests to one node share.

use std::sync::Arc;

use tabularaft::Node;
use tokio::sync::{Mutex, Semaphore};

use crate::figures::Figures;

/// Watches at once. With half of the connections they leave room for other requests.
pub(crate) const STREAMS_MAX: usize = 256;
/// Requests and watches at once on a [`Server`](crate::Server). The other connections are left for health checks and metrics.
pub(crate) const REQUESTS_MAX: usize = 448;

/// Who may read the metrics. Health checks are open in each case, and everything else needs a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Access {
    /// Only the holders of a token.
    Tokens,
    /// Also any program on this machine. The server must pass on the caller's address as `ConnectInfo<SocketAddr>`. A request
    /// that names another host, or has a header `Forwarded` or `X-Forwarded-For`, is refused. A proxy on this machine that sets
    /// neither passes the open metrics on, so use [`Access::Tokens`] behind one.
    LoopbackReads,
}

#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) node: Node,
    pub(crate) streams: Arc<Semaphore>,
    pub(crate) requests: Arc<Semaphore>,
    pub(crate) requests_max: usize,
    pub(crate) figures: Arc<Figures>,
    /// Scrapes take turns.
    pub(crate) scraping: Arc<Mutex<()>>,
}

impl Shared {
    pub(crate) fn new(node: &Node, figures: Arc<Figures>, requests_max: usize) -> Self {
        Self {
            node: node.clone(),
            streams: Semaphore::new(STREAMS_MAX).into(),
            requests: Semaphore::new(requests_max).into(),
            requests_max,
            figures,
            scraping: Arc::default(),
        }
    }
}
