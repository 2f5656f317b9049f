//! How the requests of a client reach its node.

use std::future::poll_fn;
use std::pin::pin;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft_engine::base::host::Host;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::duration_text;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_engine::transport::{
    ConnectError, Connection, Hello, Lane, PeerIdentity, RequestError, Role, Secret, SharedSecret,
    TransportConfig,
};
use tokio::sync::Mutex;

use crate::admin::protocol::error::{AdminError, AdminErrorKind};
use crate::admin::protocol::{AdminReply, AdminRequest};

/// How long to wait before reconnecting.
const RECONNECT_INTERVAL: Duration = Duration::from_millis(100);

/// A way to a node.
pub trait Link: Send + Sync + 'static {
    /// The node's answer. A request that changes something is sent at most once.
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Result<AdminReply, AdminError>>;
}

/// A connection to the node's own port.
pub(crate) struct Direct {
    address: String,
    config: TransportConfig,
    timeout: Duration,
    /// The id of the cluster that the node must be in. A node that leaves its cluster closes its connections.
    cluster: Option<u128>,
    connection: Mutex<Connection>,
}

impl Link for Direct {
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        Box::pin(async move {
            let deadline = runtime::after(self.timeout);
            let call = encode_call(request);
            let (may_repeat, attempt) =
                (|lost: &Lost| lost.may_repeat(request), || self.attempt(&call, deadline));
            let answer = runtime::retry_until(deadline, RECONNECT_INTERVAL, may_repeat, attempt).await;
            self.open_answer(&answer.map_err(|lost| lost.into_error(request))?)
        })
    }
}

impl Direct {
    pub(crate) async fn connect(
        address: &str,
        secret: Option<Secret>,
        timeout: Duration,
    ) -> Result<Self, AdminError> {
        let config = TransportConfig {
            secret: SharedSecret::new(secret),
            connect_timeout: timeout,
            handshake_timeout: timeout,
            ..TransportConfig::default()
        };
        let connection = Mutex::new(open(address, &config).await?);
        Ok(Self { address: address.into(), config, timeout, cluster: None, connection })
    }

    /// Fails, now and at each later connection, unless the node is in the cluster with this id.
    pub(crate) async fn connect_to_cluster(
        address: &str,
        config: TransportConfig,
        timeout: Duration,
        cluster: u128,
    ) -> Result<Self, AdminError> {
        let connection = open(address, &config).await?;
        let unchecked = Mutex::new(connection.clone());
        let link =
            Self { address: address.into(), config, timeout, cluster: Some(cluster), connection: unchecked };
        link.check_cluster(&connection, runtime::after(timeout)).await?;
        Ok(link)
    }

    async fn check_cluster(&self, connection: &Connection, deadline: Instant) -> Result<(), AdminError> {
        let Some(cluster) = self.cluster else { return Ok(()) };
        let request = AdminRequest::Membership;
        let answer = connection.call(encode_call(&request), deadline).await;
        let answer = answer.map_err(|error| Lost::after(self.timeout, error).into_error(&request))?;
        match self.open_answer(&answer)? {
            AdminReply::Membership(membership) if membership.position.cluster_id() == cluster => Ok(()),
            _ => Err(AdminError::unreachable(format!(
                "the node at {} is in another cluster by now",
                self.address
            ))),
        }
    }

    /// One attempt, over a new connection if the old one has ended.
    async fn attempt(&self, call: &Bytes, deadline: Instant) -> Result<Bytes, Lost> {
        let connection = {
            let mut current = self.connection.lock().await;
            if current.is_closed() {
                let opened = open(&self.address, &self.config).await.map_err(Lost::NotConnected)?;
                Box::pin(self.check_cluster(&opened, deadline)).await.map_err(Lost::NotConnected)?;
                *current = opened;
            }
            current.clone()
        };
        connection.call(call.clone(), deadline).await.map_err(|error| Lost::after(self.timeout, error))
    }

    fn open_answer(&self, bytes: &[u8]) -> Result<AdminReply, AdminError> {
        match postcard::from_bytes(bytes) {
            Ok(Answer::Admin(reply)) => AdminReply::decode(&reply),
            Ok(Answer::Failed(why) | Answer::NotUnderstood(why)) => Err(AdminError::internal(why)),
            Ok(_) => Err(AdminError::internal(format!(
                "the node at {} gave an answer that does not match the request",
                self.address
            ))),
            Err(error) => Err(AdminError::invalid(format!(
                "the answer of the node at {} cannot be read ({error}): use a store-admin of the node's version",
                self.address
            ))),
        }
    }
}

/// Why an attempt got no answer.
enum Lost {
    NotConnected(AdminError),
    Call(RequestError),
}

impl Lost {
    /// Reports the whole timeout: the last attempt had only the rest of it, but the caller has waited for all of
    /// it.
    fn after(timeout: Duration, error: RequestError) -> Self {
        Self::Call(match error {
            RequestError::TimedOut { peer, .. } => RequestError::TimedOut { peer, after: timeout },
            other => other,
        })
    }

    /// Whether sending the request again is safe and may succeed.
    fn may_repeat(&self, request: &AdminRequest) -> bool {
        match self {
            Self::NotConnected(_) => true,
            Self::Call(RequestError::TooLarge { .. } | RequestError::Refused { .. }) => false,
            Self::Call(error) => request.is_read() || !error.may_have_arrived(),
        }
    }

    fn into_error(self, request: &AdminRequest) -> AdminError {
        match self {
            Self::NotConnected(error) => error,
            Self::Call(error @ RequestError::TooLarge { .. }) => AdminError::invalid(error.to_string()),
            Self::Call(error) if error.may_have_arrived() && !request.is_read() => {
                AdminError::unknown(error.to_string())
            }
            Self::Call(RequestError::TimedOut { peer, after }) => AdminError::unreachable(format!(
                "no answer from {peer} within {}; a longer --timeout may help",
                duration_text(after)
            )),
            Self::Call(error) => AdminError::new(AdminErrorKind::Unreachable, error.to_string()),
        }
    }
}

fn encode_call(request: &AdminRequest) -> Bytes {
    let call = Call::Admin(request.encode()).encode();
    call.expect("only I/O and unsized sequences fail, and there are none")
}

fn open<'a>(address: &'a str, config: &'a TransportConfig) -> BoxFuture<'a, Result<Connection, AdminError>> {
    Box::pin(async move {
        let hello = hello(config.feature_level);
        let host = Host::for_tasks();
        let mut opening = pin!(Connection::open(address, hello, config));
        poll_fn(|context| host.enter(|| opening.as_mut().poll(context)))
            .await
            .map_err(|error| unreachable(&error))
    })
}

fn unreachable(error: &ConnectError) -> AdminError {
    let hint = match error {
        ConnectError::Unreachable { .. } => ": is the node running there? --node HOST:PORT names another",
        _ => "",
    };
    let cause = std::error::Error::source(error).map(|cause| format!(" ({cause})")).unwrap_or_default();
    AdminError::unreachable(format!("{error}{cause}{hint}"))
}

pub(crate) fn hello(feature_level: u8) -> Hello {
    Hello {
        feature_level: feature_level.into(),
        // A client belongs to no cluster and talks to any.
        cluster_name: String::new(),
        cluster_id: None,
        from: PeerIdentity::client(),
        role: Role::Client,
        lane: Lane::Calls,
        wants: None,
    }
}
