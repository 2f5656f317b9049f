//! Saves the copies that had no room on the volume, once they fit.

use std::sync::Arc;

use super::handle::Replica;
use super::reconcile::{Next, Reconcile};
use crate::base::runtime;

pub(crate) struct UnsavedCopies;

impl Reconcile for UnsavedCopies {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        // A store that has restarted with an unsaved table learns only from a checkpoint whether the table fits.
        if replica.store.view().tables().any(|copy| copy.is_being_saved()) {
            let _ = replica.store.checkpoint_now(false);
            return Next::Soon;
        }
        if replica.store.view().tables().all(|copy| copy.why_unsaved().is_none()) {
            return Next::OnChange;
        }

        // The task that watches the disk reports a failure.
        let store = Arc::clone(&replica.store);
        let _ = runtime::blocking(move || store.resume_first_saves()).await;
        Next::Soon
    }
}
