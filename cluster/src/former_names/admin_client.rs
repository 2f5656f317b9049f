//! The method of the client. It is apart, since the protocol that the client uses exports some of the aliases.

use crate::admin::{AdminClient, AdminError, RecoveryStatus};

impl AdminClient {
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    #[deprecated(since = "0.1.0", note = "use `ClusterStatus::recoveries`")]
    pub async fn recoveries(&self) -> Result<Vec<RecoveryStatus>, AdminError> {
        Ok(self.status().await?.recoveries)
    }
}
