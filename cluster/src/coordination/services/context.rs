//! What a handler knows about its call.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_engine::base::runtime;
use tabularaft_schema::NodeName;

tokio::task_local! {
    pub(crate) static TRACE: Option<Arc<str>>;
}

/// What a handler knows about its call.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct CallContext {
    /// The calling node, as it has introduced itself; `None` for a [`Client`](crate::calls::Client).
    pub caller: Option<NodeName>,
    /// The name under which the service was called.
    pub service: Arc<str>,
    /// The caller's trace context; see [`with_trace`].
    pub trace: Option<Arc<str>>,
    pub(super) deadline: Instant,
    /// `None` for a call within one node.
    pub(crate) remote: Option<SocketAddr>,
}

impl CallContext {
    /// The time until the caller's deadline. The handler's future is dropped then.
    pub fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(runtime::now())
    }
}

/// Runs `work` with a trace context of at most 1,024 bytes, such as a W3C `traceparent`. Its calls carry it, and so do
/// the calls of their handlers. Each such handler runs in a `call` span with the field `trace`.
///
/// # Cancel safety
///
/// As that of `work`.
pub async fn with_trace<F: Future>(trace: &str, work: F) -> F::Output {
    TRACE.scope(Some(trace.into()), work).await
}
