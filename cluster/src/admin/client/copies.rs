//! The requests of `store-admin copy-table` and `move-copy`.

use super::admin_client::AdminClient;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{AdminRequest, OperationStatus, Outcome};
use crate::data::ddl::copies::{CopyOrder, CopyResult};
use crate::data::ddl::copy_room::CopyPlan;

#[doc(hidden)]
impl AdminClient {
    /// What the order would cost its target.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn plan_copy(&self, order: &CopyOrder) -> Result<CopyPlan, AdminError> {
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
        progress: impl FnMut(&OperationStatus),
    ) -> Result<CopyResult, AdminError> {
        match self.operate(&AdminRequest::MakeCopy(order.clone()), progress).await? {
            Outcome::CopyMade(json) => serde_json::from_str(&json).map_err(AdminError::internal),
            _ => Err(self.unexpected()),
        }
    }

    /// Ends with [`Outcome::Copied`].
    pub(super) async fn copy(
        &self,
        order: CopyOrder,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<Outcome, AdminError> {
        let CopyResult { records, bytes, digest, source, .. } = self.make_copy(&order, progress).await?;
        Ok(Outcome::Copied { records, bytes, digest, from: source })
    }
}
