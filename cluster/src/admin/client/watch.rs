//! The client side of a watch.

use super::admin_client::AdminClient;
use crate::admin::protocol::AdminRequest;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::watch_request::{WatchPage, WatchRequest};

impl AdminClient {
    /// The next changes of a watch, as soon as there are any, or an empty page after a timeout. The caller passes
    /// the cursor at which the page ends in the next request. The node keeps no other state, so a watch survives a
    /// lost connection, a restart of either side, and a change of node.
    ///
    /// # Errors
    ///
    /// [`Refused`](crate::admin::AdminErrorKind::Refused) when the changes are no longer kept, the table has got its
    /// name after the cursor, or the table was renamed and another table has taken the name.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn watch(&self, request: &WatchRequest) -> Result<WatchPage, AdminError> {
        // The answer must arrive before this request times out.
        let wait_ms_max = u32::try_from(self.timeout.as_millis() / 2).unwrap_or(u32::MAX);
        let request = WatchRequest { wait_ms: request.wait_ms.min(wait_ms_max), ..request.clone() };
        self.ask_for(&AdminRequest::Watch(request)).await
    }
}
