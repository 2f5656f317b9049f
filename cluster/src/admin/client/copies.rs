//! The requests of `store-admin copy-table` and `move-copy`.

use super::admin_client::AdminClient;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminRequest, OperationStatus, Outcome};
use crate::data::ddl::copies::{CopyOrder, CopyResult};
use crate::data::ddl::copy_room::CopyPlan;

#[doc(hidden)]
impl AdminClient {
    /// What the order would cost its target; `None` from a node of a release up to 0.1.3.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn plan_copy(&self, order: &CopyOrder) -> Result<Option<CopyPlan>, AdminError> {
        self.ask_for_json(&AdminRequest::PlanCopy(order.clone())).await
    }

    /// As [`AdminClient::copy_table`] and [`AdminClient::move_copy`], with the whole result.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn make_copy(
        &self,
        order: &CopyOrder,
        progress: &mut (dyn FnMut(&OperationStatus) + Send),
    ) -> Result<CopyResult, AdminError> {
        let outcome = match self.operate(&AdminRequest::MakeCopy(order.clone()), &mut *progress).await {
            Err(error) if error.is_unknown_request() => {
                self.operate(&for_older_release(order), progress).await?
            }
            outcome => outcome?,
        };

        match outcome {
            Outcome::CopyMade(json) => serde_json::from_str(&json).map_err(AdminError::internal),
            // Such a node repeats the preferred source, which need not be the real one.
            Outcome::Copied { records, bytes, digest, .. } => {
                Ok(CopyResult { records, bytes, digest, ..CopyResult::default() })
            }
            other => Err(self.unexpected(&other)),
        }
    }
}

fn for_older_release(order: &CopyOrder) -> AdminRequest {
    match order.clone() {
        CopyOrder::Copy { table, to, from, mode } => AdminRequest::CopyTable { table, to, from, mode },
        CopyOrder::Move { table, from, to } => AdminRequest::MoveCopy { table, from, to },
    }
}
