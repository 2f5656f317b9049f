//! After a rejection, the caller's next read is at least as new as what the leader has seen.

use std::time::{Duration, Instant};

use super::Replica;
use crate::base::runtime::{self, Boxed};
use crate::write::Rejection;

impl Replica {
    /// Waits until this node has applied the records on which the rejection rests. For example, a read after
    /// [`Rejection::KeyExists`] finds the record. The rejection holds all the same if the wait ends early.
    pub fn catch_up_with<'a>(&'a self, rejection: &'a Rejection, deadline: Instant) -> Boxed<'a, ()> {
        let limit = deadline.saturating_duration_since(runtime::now()).min(self.config.write_timeout());
        Box::pin(async move {
            match rejection {
                Rejection::KeyExists { version, .. }
                | Rejection::VersionDiffers { found: version, .. }
                | Rejection::ValueDiffers { version, .. }
                | Rejection::Conflict { version, .. } => self.catch_up_to_version(*version, limit).await,
                Rejection::NoSuchRecord { .. }
                | Rejection::UniqueViolation { .. }
                | Rejection::NameTaken { .. }
                | Rejection::TableFull { .. }
                | Rejection::Function { .. }
                | Rejection::NotApplicable { .. } => _ = self.catch_up_within(limit).await,
                _ => {}
            }
        })
    }

    /// Version 0 stands for a missing record, whose deletion has no version to wait for.
    async fn catch_up_to_version(&self, version: u64, limit: Duration) {
        if version == 0 {
            self.catch_up_within(limit).await;
        } else {
            self.wait_until(limit, |view| view.last_version() >= version).await;
        }
    }
}
