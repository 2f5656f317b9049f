//! A caller in the node's own process.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::{Committed, Request};
use tabularaft_schema::TableName;

use crate::admin::auth::admission::{Admitted, Demand, RequestKind, Target, admit};
use crate::admin::auth::caller::Caller;
use crate::admin::auth::serve::answer_caller;
use crate::admin::auth::tokens;
use crate::admin::client::admin_client::AdminClient;
use crate::admin::client::link::Link;
use crate::admin::handlers::records::write_from_outside;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::token_role::TokenRole;
use crate::admin::protocol::{AdminReply, AdminRequest, TokenInfo};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// What the client passes on as the time limit of the requests that take one.
const TIMEOUT: Duration = Duration::from_secs(15);
/// Only administrators send larger requests that are not records.
const OTHER_REQUEST_BYTES_MAX: usize = 1 << 20;

/// The requests of one caller, checked against its role.
#[derive(Clone)]
pub struct Session {
    pub(crate) node: Arc<NodeShared>,
    pub(crate) caller: Caller,
}

impl_debug!(Session);

impl Session {
    /// A caller without a token. It can only read the metrics.
    pub fn anonymous(node: &Node, from: String) -> Self {
        let caller = Caller::without_token("a caller without a token", from, TokenRole::Metrics);
        Self { node: Arc::clone(&node.inner), caller }
    }

    /// The holder of this token; `None` if it is not valid.
    ///
    /// # Errors
    /// While the node cannot read its tokens, or may lack this token although its cluster has it.
    pub fn of_token(node: &Node, token: &str, from: String) -> Result<Option<Self>, AdminError> {
        let found = tokens::find(&node.inner, token)?;
        if found.is_none()
            && (node.inner.has_left() || !node.is_ready())
            && tokens::is_unknown(&node.inner, token)?
        {
            return Err(AdminError::not_ready(
                "this node does not know the token, but it is not ready or has left its cluster; ask another node",
            ));
        }

        Ok(found.map(|TokenInfo { name, role, scope, .. }| Self {
            node: Arc::clone(&node.inner),
            caller: Caller { who: format!("token {name}"), from, role, scope, token: Some(token.to_owned()) },
        }))
    }

    /// What the caller may do.
    pub fn role(&self) -> TokenRole {
        self.caller.role
    }

    /// Fails unless the caller has this role, or a higher one, for the table; without a table, for the whole cluster.
    pub fn require(&self, role: TokenRole, table: Option<&TableName>) -> Result<(), AdminError> {
        self.caller.require(&self.node, role, table, if role == TokenRole::Write { "write" } else { "read" })
    }

    /// Fails unless the caller may write some table.
    pub fn require_writer(&self) -> Result<(), AdminError> {
        self.require(TokenRole::Write, self.caller.scope.tables.first())
    }

    /// Admits a read of a page of records.
    pub(super) async fn admit_read(&self, table: &TableName) -> Result<Admitted, AdminError> {
        let rights = vec![(tokens::role_to_read(table), Target::Table(table.clone()))];
        admit(&self.node, &self.caller, Demand::new("read", RequestKind::Read, rights, Part::Pages)).await
    }

    /// Admits a write of records. A batch names no table here: each of its tables is checked when it is opened.
    pub(super) async fn admit_write(&self, table: Option<&TableName>) -> Result<Admitted, AdminError> {
        let rights = vec![(TokenRole::Write, table.cloned().map_or(Target::SomeTable, Target::Table))];
        admit(&self.node, &self.caller, Demand::new("write", RequestKind::Write, rights, Part::Pages)).await
    }

    /// Sends a write of this caller. The request stays, so that the caller can explain or repeat a rejection.
    pub(super) async fn send(&self, request: &Request, deadline: Instant) -> Result<Committed, WriteError> {
        write_from_outside(&self.node, request.clone(), deadline).await
    }

    /// An empty share of the node's budget.
    pub fn share(&self, part: Part) -> Share {
        self.node.transport.budget.share(part)
    }

    /// Counts a write that was refused because the node is busy.
    pub fn count_overload(&self) {
        self.node.transport.counters.writes_overloaded.add(1);
    }

    /// Reads a request of the administrative protocol.
    pub fn decode(&self, bytes: &[u8]) -> Result<AdminRequest, AdminError> {
        if bytes.len() > OTHER_REQUEST_BYTES_MAX && !AdminRequest::is_batch(bytes) {
            self.require(TokenRole::Admin, None)?;
        }
        AdminRequest::decode(bytes)
    }

    /// The answer to a request, and its share of the budget.
    ///
    /// # Cancel safety
    /// A change continues when its caller has gone, so that it gets its audit event.
    pub async fn answer(
        &self,
        request: AdminRequest,
        body: Option<Share>,
    ) -> Result<(AdminReply, Share), AdminError> {
        let Self { node, caller } = self.clone();
        let is_read = request.is_read();
        let answering = async move {
            let _body = body;
            answer_caller(&node, &caller, request).await
        };
        let executor = self.node.executor();
        let answered = match is_read {
            true => executor.spawn_owned(answering).await,
            false => executor.spawn(answering).await,
        };
        answered.map_err(|_| AdminError::unknown("the node stopped before it had answered"))?
    }

    /// A client that sends its requests as this caller.
    pub fn client(&self) -> AdminClient {
        AdminClient::over(self.clone(), &self.node.advertise(), TIMEOUT)
    }
}

impl Link for Session {
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        Box::pin(async move { Ok(self.answer(request.clone(), None).await?.0) })
    }
}

/// Whether the node drains or stops, so that its clients should turn to another one.
pub fn is_leaving(node: &Node) -> bool {
    node.inner.lifecycle.is_draining() || node.inner.is_stopping()
}
