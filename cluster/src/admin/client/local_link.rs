//! The way of an [`AdminClient`] to the node of its own process.

use std::sync::Arc;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_engine::base::budget::Part;

use super::admin_client::AdminClient;
use super::link::Link;
use crate::admin::protocol::{AdminReply, AdminRequest, AdminResult};
use crate::node::shared::NodeShared;

impl AdminClient {
    /// For one backup or restore. Its requests pass no admission.
    pub(crate) fn local(node: &Arc<NodeShared>) -> Self {
        let link = LocalLink { node: Arc::clone(node), backups: Mutex::default() };
        Self::over(link, node.name.as_str(), node.config.write_timeout())
    }
}

struct LocalLink {
    node: Arc<NodeShared>,
    /// The backups that were begun through this link.
    backups: Mutex<Vec<u64>>,
}

impl Link for LocalLink {
    fn ask<'a>(&'a self, request: &'a AdminRequest) -> BoxFuture<'a, AdminResult> {
        Box::pin(async move {
            let mut share = self.node.transport.budget.share(Part::Documents);
            let reply = crate::admin::answer(&self.node, request.clone(), &mut share).await?;
            if let AdminReply::BackupBegun { backup, .. } = reply {
                self.backups.lock().push(backup);
            }
            Ok(reply)
        })
    }
}

impl Drop for LocalLink {
    /// A dropped future sends no request, and its backup would hold a view until a timeout.
    fn drop(&mut self) {
        for backup in self.backups.get_mut() {
            self.node.admin.forget_backup(*backup);
        }
    }
}
