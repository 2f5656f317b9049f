//! The client side of the administrative protocol.

use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft_engine::base::backoff::poll_pause;
use tabularaft_engine::base::runtime;
use tabularaft_engine::rpc::member_outcome::RemoveOptions;
use tabularaft_engine::transport::Secret;
use tabularaft_schema::NodeName;

use super::example::admin_example;
use super::link::{Direct, Link};
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{
    AdminReply, AdminRequest, Cursor, LayoutRequest, OperationId, OperationStatus, Outcome, Page, ReadMode,
    ScanRequest, TableRef,
};
use crate::admin::{ClusterStatus, VerifyReport};
use crate::membership::changes::LocalData;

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
/// [`Unknown`](crate::admin::AdminErrorKind::Unknown).
///
/// ```
/// use std::time::Duration;
///
/// use tabularaft::admin::AdminClient;
///
/// # #[tokio::main] async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// # let address = node.listen_address().to_string();
/// // Beyond loopback, give the cluster's secret in place of `None`.
/// let admin = AdminClient::connect(&address, None, Duration::from_secs(15)).await?;
///
/// let status = admin.status().await?;
/// assert_eq!(status.nodes[0].name.as_str(), "n1@localhost");
/// for table in admin.tables().await? {
///     println!("{} has {:?} records", table.name, table.records);
/// }
/// # node.shutdown().await; Ok(()) }
/// ```
pub struct AdminClient {
    address: String,
    pub(crate) timeout: Duration,
    link: Box<dyn Link>,
}

impl AdminClient {
    /// Connects to the node at `address`, `host:port`. `timeout` also applies to each later request.
    ///
    #[doc = admin_example!(
        "// Beyond loopback, give the cluster's secret in place of `None`."
        "let admin = AdminClient::connect(&address, None, std::time::Duration::from_secs(15)).await?;"
        "assert_eq!(admin.address(), address);"
    )]
    ///
    /// # Errors
    /// [`Unreachable`](crate::admin::AdminErrorKind::Unreachable) with the reason.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn connect(
        address: &str,
        secret: Option<Secret>,
        timeout: Duration,
    ) -> Result<Self, AdminError> {
        Ok(Self::over(Direct::connect(address, secret, timeout).await?, address, timeout))
    }

    /// A client whose requests take another way.
    #[doc(hidden)]
    pub fn over(link: impl Link, address: &str, timeout: Duration) -> Self {
        Self { address: address.into(), timeout, link: Box::new(link) }
    }

    /// The address of the node, as given.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The status of the cluster, as the node sees it.
    ///
    #[doc = admin_example!(
        "let status = admin.status().await?;"
        "assert!(status.ready);"
        "assert_eq!(status.feature_level, Some(node.feature_level()?));"
        "assert_eq!(status.leader, Some(status.node));"
    )]
    ///
    /// # Errors
    /// See [`AdminErrorKind`](crate::admin::AdminErrorKind); this holds for all requests.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn status(&self) -> Result<ClusterStatus, AdminError> {
        self.ask_for(&AdminRequest::Status).await
    }

    /// Writes encoded records, all of them or none.
    ///
    /// The counters of [sequences](crate::table::Sequence) are only raised, 500 at a time, so that saved records
    /// never make an id come again. [`AdminClient::put_records`] sets a counter to any value.
    ///
    #[doc = admin_example!(
        "use tabularaft::admin::protocol::TableRef;"
        ""
        r#"let name = "user".parse()?;"#
        "let id = admin.table(&name).await?.id;"
        r#"let bob = User { id: 2, name: "bob".into(), visits: 0 };"#
        "let written = admin.put_many(&TableRef { name, id }, vec![bob.encode()?.into()]).await?;"
        "assert_eq!(written.records, 1);"
        "assert_eq!(users.get(2)?, Some(bob));"
    )]
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn put_many(&self, table: &TableRef, records: Vec<Bytes>) -> Result<Written, AdminError> {
        let request =
            LayoutRequest::Put { table: table.clone(), stored_version: None, records, is_copy: false };
        self.write(&AdminRequest::Layouts(request)).await
    }

    /// The encoded record of a key, or a bag's records of it.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn get(&self, table: &TableRef, key: Bytes, read: ReadMode) -> Result<Vec<Bytes>, AdminError> {
        let request = AdminRequest::Get { table: table.clone(), key: key.clone(), read };
        let Page { mut records, mut next, .. } = self.ask_for(&request).await?;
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
        self.write(&AdminRequest::Layouts(LayoutRequest::Delete { table: table.clone(), keys: vec![key] }))
            .await
    }

    /// One page of a scan; `after` is the cursor of the page before.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn scan(&self, request: &ScanRequest, after: Option<Cursor>) -> Result<Page, AdminError> {
        self.scan_where(&ScanRequest { after, ..request.clone() }, &[]).await
    }

    /// The node joins the cluster of `peer`. Returns whether anything changed, and the files to which its former
    /// records were exported.
    ///
    #[doc = admin_example!(
        "use tabularaft::membership::LocalData;"
        ""
        r#"# let n2 = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0").start().await?;"#
        "// The request goes to the node that joins, and `address` is that of a member."
        "let at_n2 = AdminClient::connect(&n2.listen_address().to_string(), None, timeout).await?;"
        "let (changed, exported) = at_n2.join(&address, LocalData::Refuse, |_| {}).await?;"
        "assert!(changed && exported.is_empty());"
        "assert_eq!(at_n2.status().await?.nodes.len(), 2);"
        "# n2.shutdown().await;"
    )]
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
            _ => Err(self.unexpected()),
        }
    }

    /// The node leaves its cluster and serves alone. The node deletes its copies of the tables, which stay in the cluster.
    ///
    #[doc = admin_example!(
        r#"# let n2 = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0").start().await?;"#
        "# n2.join(&address).await?;"
        "// The request goes to the member that leaves."
        "let at_n2 = AdminClient::connect(&n2.listen_address().to_string(), None, timeout).await?;"
        "at_n2.leave(|_| {}).await?;"
        "assert_eq!(at_n2.status().await?.nodes.len(), 1);"
        "# n2.shutdown().await;"
    )]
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
            _ => Err(self.unexpected()),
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

    /// Compares the copies of every table on all nodes, and each node's stored indexes with its records.
    ///
    /// # Errors
    ///
    /// Also [`AdminErrorKind::Refused`](crate::admin::AdminErrorKind::Refused) if a stored index differs from its table.
    /// The message names the index and the node, which then rebuilds the index.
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
            _ => Err(self.unexpected()),
        }
    }

    /// Starts an operation and polls its progress until it has ended. There is no time limit while the node
    /// answers.
    pub(crate) async fn operate(
        &self,
        request: &AdminRequest,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<Outcome, AdminError> {
        let operation = self.ask_for(request).await?;
        // The operation was started, so its outcome is unknown if polling fails.
        self.follow(operation, progress).await.map_err(|error| {
            AdminError::unknown(format!(
                "the status of the operation is not available, it may have been carried out ({error}); see `store-admin cluster status`"
            ))
        })?
    }

    /// As [`operate`](Self::operate), for a step of a restore. The step changes only a hidden table, so a failed poll leaves
    /// nothing unknown, and the step's end is not the end of the caller's progress.
    pub(crate) async fn operate_step(
        &self,
        request: &AdminRequest,
        mut progress: impl FnMut(&OperationStatus),
    ) -> Result<Outcome, AdminError> {
        let operation = self.ask_for(request).await?;
        self.follow(operation, |status| {
            if status.finished.is_none() {
                progress(status)
            }
        })
        .await?
    }

    /// The outer error is that of a poll.
    async fn follow(
        &self,
        operation: OperationId,
        mut progress: impl FnMut(&OperationStatus),
    ) -> Result<Result<Outcome, AdminError>, AdminError> {
        let began = runtime::now();
        loop {
            runtime::sleep(poll_pause(runtime::now() - began)).await;
            let now: OperationStatus = self.ask_for(&AdminRequest::Progress { operation }).await?;
            progress(&now);
            if let Some(outcome) = now.finished {
                return Ok(outcome);
            }
        }
    }

    pub(crate) async fn write(&self, request: &AdminRequest) -> Result<Written, AdminError> {
        self.ask_for(request).await
    }

    pub(crate) fn ask<'a>(
        &'a self,
        request: &'a AdminRequest,
    ) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        self.link.ask(request)
    }

    pub(crate) fn unexpected(&self) -> AdminError {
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
