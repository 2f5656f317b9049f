//! The node to which a backup or a restore sends its requests: the local one, or a remote one.

use std::sync::Arc;

use crate::admin::protocol::{AdminReply, AdminRequest, OperationStatus, Outcome};
use crate::admin::{self, AdminClient, AdminError};
use crate::base::budget::Part;
use crate::base::runtime;
use crate::node::shared::NodeShared;

/// How often the progress of an operation is asked for.
const POLL_MS: u64 = 25;

/// Receives the progress.
pub(super) type OnProgress<'a> = &'a mut (dyn FnMut(&OperationStatus) + Send);

/// The node that answers the requests.
#[derive(Clone, Copy)]
pub(crate) enum Endpoint<'a> {
    /// The node of this process.
    Local(&'a Arc<NodeShared>),
    /// A remote node.
    Remote(&'a AdminClient),
}

impl Endpoint<'_> {
    pub(super) async fn ask(&self, request: AdminRequest) -> Result<AdminReply, AdminError> {
        match self {
            Endpoint::Local(node) => {
                admin::answer(node, request, &mut node.transport.budget.share(Part::Documents)).await
            }
            Endpoint::Remote(client) => client.ask(&request).await,
        }
    }

    /// Starts an operation, and waits for its end.
    pub(super) async fn operate(
        &self,
        request: AdminRequest,
        on_progress: OnProgress<'_>,
    ) -> Result<Outcome, AdminError> {
        let operation = match self.ask(request).await? {
            AdminReply::Started(operation) => operation,
            other => return Err(unexpected(&other)),
        };
        loop {
            runtime::sleep(runtime::ms(POLL_MS)).await;
            match self.ask(AdminRequest::Progress { operation }).await? {
                AdminReply::Progress(OperationStatus { finished: Some(outcome), .. }) => return outcome,
                AdminReply::Progress(status) => on_progress(&status),
                other => return Err(unexpected(&other)),
            }
        }
    }

    /// Releases the view of a backup, if the local node holds it.
    pub(super) fn forget_backup(&self, backup: u64) {
        if let Endpoint::Local(node) = self {
            node.admin.forget_backup(backup);
        }
    }
}

/// An answer that does not fit its request.
pub(super) fn unexpected(reply: &AdminReply) -> AdminError {
    tracing::debug!(?reply, "unexpected administrative reply");
    AdminError::internal(
        "the node gave an answer that does not match the request: use a client of the same version as the \
         node",
    )
}
