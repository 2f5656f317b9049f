//! Changes of a table for which the leader checks all records; see `write/open_checks.rs`.

use std::time::Duration;

use super::handle::Replica;
use crate::base::progress_deadline::ProgressDeadline;
use crate::base::runtime::{self, Boxed};
use crate::error::WriteError;
use crate::write::{Committed, Rejection, Request};

/// The pause before the request is sent again doubles within these limits. Writes wait while the leader checks the records that
/// were written during the last pause.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(40);

impl Replica {
    /// Sends the request again as long as the leader's check is under way, which takes a step each time. The write timeout
    /// applies to each attempt.
    pub fn write_when_checked(&self, request: Request) -> Boxed<'_, Result<Committed, WriteError>> {
        runtime::boxed(async move {
            let timeout = self.config.write_timeout();
            let mut deadline = ProgressDeadline::after(timeout);
            let mut pause = PAUSE_MIN;
            loop {
                match self.write(request.clone(), runtime::after(timeout)).await {
                    Err(WriteError::Rejected(Rejection::IndexBuilding { .. })) => deadline.renew(),
                    Err(WriteError::Rejected(why)) if why.is_leader_preparing() && !deadline.has_passed() => {
                    }
                    outcome => return outcome,
                }

                runtime::sleep(pause).await;
                pause = PAUSE_MAX.min(2 * pause);
            }
        })
    }
}
