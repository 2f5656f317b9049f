//! The client side of the administrative protocol.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft_schema::NodeName;
use tokio::sync::Mutex;

use super::error::{AdminError, AdminErrorKind};
use super::protocol::{
    AdminReply, AdminRequest, Cursor, OperationId, OperationStatus, Outcome, Page, ReadMode, ScanRequest,
    TableRef,
};
use super::{ClusterStatus, VerifyReport};
use crate::base::runtime;
use crate::base::text::duration_text;
use crate::engine::rpc::member_outcome::RemoveOptions;
use crate::engine::rpc::message::{Answer, Call};
use crate::membership::changes::LocalData;
use crate::transport::{
    ConnectError, Connection, Hello, Lane, PeerIdentity, RequestError, Role, Secret, TransportConfig,
};

/// How often the progress of an operation is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The first poll comes earlier, because most operations are short.
const FIRST_POLL: Duration = Duration::from_millis(15);

/// How long to wait before reconnecting.
const RECONNECT_INTERVAL: Duration = Duration::from_millis(100);

/// What a write reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written {
    /// Records written or deleted.
    pub records: u64,
    /// The log index that holds the change.
    pub log_index: u64,
}

/// A connection to one node for administration.
///
/// Requests that only read are sent again over a new connection when the old one breaks, within the timeout.
/// A request that changes something is sent once: if its reply is lost the error is of kind
/// [`Unknown`](AdminErrorKind::Unknown).
pub struct AdminClient {
    address: String,
    config: TransportConfig,
    pub(super) timeout: Duration,
    connection: Mutex<Connection>,
}

impl AdminClient {
    /// Connects to the node at `address`, `host:port`. `timeout` also applies to each later request.
    ///
    /// # Errors
    /// [`Unreachable`](AdminErrorKind::Unreachable) with the reason.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn connect(
        address: &str,
        secret: Option<Secret>,
        timeout: Duration,
    ) -> Result<Self, AdminError> {
        let config = TransportConfig {
            secret: secret.map(Arc::new),
            connect_timeout: timeout,
            handshake_timeout: timeout,
            ..TransportConfig::default()
        };
        let connection = open(address, &config).await?;
        Ok(Self { address: address.into(), config, timeout, connection: Mutex::new(connection) })
    }

    /// The address of the node, as given.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The status of the cluster, as the node sees it.
    ///
    /// # Errors
    /// See [`AdminErrorKind`]; this holds for all requests.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn status(&self) -> Result<ClusterStatus, AdminError> {
        match self.ask(&AdminRequest::Status).await? {
            AdminReply::Status(status) => Ok(status),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Writes encoded records, all of them or none.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn put_many(&self, table: &TableRef, records: Vec<Bytes>) -> Result<Written, AdminError> {
        self.write(&AdminRequest::PutMany { table: table.clone(), records }).await
    }

    /// The encoded record of a key, or a bag's records of it.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn get(&self, table: &TableRef, key: Bytes, read: ReadMode) -> Result<Vec<Bytes>, AdminError> {
        let request = AdminRequest::Get { table: table.clone(), key: key.clone(), read };
        let AdminReply::Page(Page { mut records, mut next, .. }) = self.ask(&request).await? else {
            return Err(AdminError::internal("the node did not answer with records"));
        };
        let following = ScanRequest::of_key(table.clone(), key, read);
        while next.is_some() {
            let page = self.scan(&following, next).await?;
            records.extend(page.records);
            next = page.next;
        }
        Ok(records)
    }

    /// Deletes all records of a key.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn delete(&self, table: &TableRef, key: Bytes) -> Result<Written, AdminError> {
        self.write(&AdminRequest::Delete { table: table.clone(), key }).await
    }

    /// One page of a scan; `after` is the cursor of the page before.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn scan(&self, request: &ScanRequest, after: Option<Cursor>) -> Result<Page, AdminError> {
        let request = ScanRequest { after, ..request.clone() };
        match self.ask(&AdminRequest::Scan(request)).await? {
            AdminReply::Page(page) => Ok(page),
            other => Err(self.unexpected(&other)),
        }
    }

    /// The node joins the cluster of `peer`. Returns whether anything changed, and the files to which its former
    /// records were exported.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn join(
        &self,
        peer: &str,
        on_local_data: LocalData,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(bool, Vec<String>), AdminError> {
        let request = AdminRequest::Join { peer: peer.into(), on_local_data };
        match self.operate(&request, progress).await? {
            Outcome::Joined { changed, exported } => Ok((changed, exported)),
            other => Err(self.unexpected(&other)),
        }
    }

    /// The node leaves its cluster and serves alone.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn leave(&self, progress: impl FnMut(&OperationStatus)) -> Result<(), AdminError> {
        self.operate(&AdminRequest::Leave, progress).await.map(drop)
    }

    /// Removes a node from the cluster. Returns whether anything changed.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn remove(
        &self,
        name: &NodeName,
        options: RemoveOptions,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<bool, AdminError> {
        let RemoveOptions { live, force } = options;
        match self.operate(&AdminRequest::Remove { name: name.clone(), live, force }, progress).await? {
            Outcome::Removed { changed } => Ok(changed),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Allows a member to be a voter, or forbids it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn let_vote(
        &self,
        name: &NodeName,
        may_vote: bool,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        self.operate(&AdminRequest::MayVote { name: name.clone(), may_vote }, progress).await.map(drop)
    }

    /// Compares the copies of every table on all nodes.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn verify(&self, progress: impl FnMut(&OperationStatus)) -> Result<VerifyReport, AdminError> {
        self.verify_with(false, progress).await
    }

    /// As [`AdminClient::verify`], but the digests cover only the content of the records and not their versions,
    /// so that they can be compared with those of a backup or of another cluster.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn verify_content(
        &self,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<VerifyReport, AdminError> {
        self.verify_with(true, progress).await
    }

    async fn verify_with(
        &self,
        content: bool,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<VerifyReport, AdminError> {
        match self.operate(&AdminRequest::Verify { content }, progress).await? {
            Outcome::Verified(report) => Ok(report),
            other => Err(self.unexpected(&other)),
        }
    }

    /// Starts an operation and polls its progress until it has ended. There is no time limit while the node
    /// answers.
    pub(super) async fn operate(
        &self,
        request: &AdminRequest,
        mut progress: impl FnMut(&OperationStatus),
    ) -> Result<Outcome, AdminError> {
        let operation = match self.ask(request).await? {
            AdminReply::Started(operation) => operation,
            other => return Err(self.unexpected(&other)),
        };
        let mut wait = FIRST_POLL;
        loop {
            runtime::sleep(wait).await;
            wait = POLL_INTERVAL;
            let now = self.progress_of(operation).await?;
            progress(&now);
            if let Some(outcome) = now.finished {
                return outcome;
            }
        }
    }

    async fn progress_of(&self, operation: OperationId) -> Result<OperationStatus, AdminError> {
        match self.ask(&AdminRequest::Progress { operation }).await {
            Ok(AdminReply::Progress(progress)) => Ok(progress),
            Ok(other) => Err(self.unexpected(&other)),
            // The operation was started, so its outcome is unknown if polling fails.
            Err(error) => Err(AdminError::unknown(format!(
                "the status of the operation is not available, it may have been carried out ({error}); see `store-admin cluster status`"
            ))),
        }
    }

    pub(super) async fn write(&self, request: &AdminRequest) -> Result<Written, AdminError> {
        match self.ask(request).await? {
            AdminReply::Written { records, log_index } => Ok(Written { records, log_index }),
            other => Err(self.unexpected(&other)),
        }
    }

    pub(crate) fn ask<'a>(
        &'a self,
        request: &'a AdminRequest,
    ) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        Box::pin(async move {
            let deadline = runtime::after(self.timeout);
            let call = encode_call(request);
            let (may_repeat, attempt) =
                (|lost: &Lost| lost.may_repeat(request), || self.attempt(&call, deadline));
            let answer = runtime::retry_until(deadline, RECONNECT_INTERVAL, may_repeat, attempt).await;
            self.open_answer(&answer.map_err(|lost| lost.into_error(request))?)
        })
    }

    /// One attempt, over a new connection if the old one has ended.
    async fn attempt(&self, call: &Bytes, deadline: Instant) -> Result<Bytes, Lost> {
        let connection = {
            let mut current = self.connection.lock().await;
            if current.is_closed() {
                *current = open(&self.address, &self.config).await.map_err(Lost::NotConnected)?;
            }
            current.clone()
        };
        connection.call(call.clone(), deadline).await.map_err(|error| Lost::after(self.timeout, error))
    }

    fn open_answer(&self, bytes: &[u8]) -> Result<AdminReply, AdminError> {
        match postcard::from_bytes(bytes) {
            Ok(Answer::Admin(reply)) => AdminReply::decode(&reply),
            Ok(Answer::Failed(why)) => Err(AdminError::internal(why)),
            Ok(other) => Err(self.unexpected(&other)),
            Err(error) => Err(AdminError::invalid(format!(
                "the answer of the node at {} cannot be read ({error}): use a store-admin of the node's version",
                self.address
            ))),
        }
    }

    pub(super) fn unexpected(&self, reply: &impl std::fmt::Debug) -> AdminError {
        tracing::debug!(?reply, "unexpected administrative reply");
        let address = &self.address;
        AdminError::internal(format!("the node at {address} gave an answer that does not match the request"))
    }
}

impl std::fmt::Debug for AdminClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AdminClient")
            .field("address", &self.address)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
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
        let hello = Hello {
            feature_level: config.feature_level.into(),
            // An operator's tool belongs to no cluster and talks to any.
            cluster_name: String::new(),
            cluster_id: None,
            from: PeerIdentity::client(),
            role: Role::Client,
            lane: Lane::Calls,
            wants: None,
        };
        Connection::open(address, hello, config).await.map_err(|error| unreachable(&error))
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
