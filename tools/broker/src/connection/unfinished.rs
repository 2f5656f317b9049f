//! A commit and its fan-out, which continue when their connection ends for want of a quorum.

use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture};
use parking_lot::Mutex;

use crate::mqtt::reason::Reason;
use crate::status::{Quorum, Status};

/// The lock only makes the connection `Sync`.
#[derive(Default)]
pub(super) struct UnfinishedCommit<'a>(Mutex<Option<BoxFuture<'a, ()>>>);

impl<'a> UnfinishedCommit<'a> {
    /// Fails as soon as the quorum is lost, and keeps the work for [`Self::finish`]. The connection must end then.
    pub(super) async fn run<T: 'a>(
        &mut self,
        status: &Status,
        mut work: BoxFuture<'a, Result<T, Reason>>,
    ) -> Result<T, Reason> {
        // The work is only borrowed here, so no arm cancels it.
        tokio::select! {
            biased;
            outcome = &mut work => return outcome,
            () = status.until(Quorum::Lost) => {}
        }

        *self.0.get_mut() = Some(work.map(drop).boxed());
        Err(Reason::Unavailable)
    }

    pub(super) async fn finish(&mut self) {
        OptionFuture::from(self.0.get_mut().take()).await;
    }
}
