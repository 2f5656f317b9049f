//! A caller in the node's own process.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;

use crate::admin::auth::audit::answer_caller;
use crate::admin::auth::caller::{Caller, TokenRole};
use crate::admin::auth::tokens;
use crate::admin::client::admin_client::AdminClient;
use crate::admin::client::link::Link;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminReply, AdminRequest};
use crate::base::debug::impl_debug;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// What the client passes on as the time limit of the requests that take one.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The requests of one caller, checked against its role.
#[derive(Clone)]
pub struct Session {
    pub(super) node: Arc<NodeShared>,
    pub(super) caller: Caller,
}

impl_debug!(Session);

impl Session {
    /// A caller without a token. It can only read.
    pub fn anonymous(node: &Node, from: String) -> Self {
        let caller =
            Caller { who: "a caller without a token".to_owned(), from, role: TokenRole::Read, token: None };
        Self { node: Arc::clone(&node.inner), caller }
    }

    /// The holder of this token; `None` if it is not valid.
    ///
    /// # Errors
    /// While the node cannot read its tokens.
    pub fn of_token(node: &Node, token: &str, from: String) -> Result<Option<Self>, AdminError> {
        Ok(tokens::find(&node.inner, token)?.map(|info| Self {
            node: Arc::clone(&node.inner),
            caller: Caller {
                who: format!("token {}", info.name),
                from,
                role: info.role,
                token: Some(token.to_owned()),
            },
        }))
    }

    /// What the caller may do.
    pub fn role(&self) -> TokenRole {
        self.caller.role
    }

    /// Fails unless the caller has this role or a higher one.
    pub fn require(&self, role: TokenRole) -> Result<(), AdminError> {
        self.caller.require(role)
    }

    /// A client that sends its requests as this caller.
    pub fn client(&self) -> AdminClient {
        AdminClient::over(self.clone(), &self.node.advertise(), TIMEOUT)
    }
}

impl Link for Session {
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, Result<AdminReply, AdminError>> {
        let (Self { node, caller }, owned) = (self.clone(), request.clone());
        let answering = async move { answer_caller(&node, &caller, owned).await };
        Box::pin(async move {
            let executor = self.node.executor();
            // A change continues when its caller has gone, so that it gets its audit event.
            let answered = match request.is_read() {
                true => executor.spawn_owned(answering).await,
                false => executor.spawn(answering).await,
            };
            answered.map_err(|_| AdminError::unknown("the node stopped before it had answered"))?
        })
    }
}
