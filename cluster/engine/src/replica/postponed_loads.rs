//! Reads the tables into memory during whose load the last process died, once the operator could set their mode back.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tabularaft_schema::CopyMode;
use tabularaft_store::View;

use super::Replica;
use super::reconcile::{Next, Reconcile};
use crate::base::{logging, runtime};

/// A node that is alone, or whose peers have died in the same way, takes the operator's command only while it runs.
const GRACE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(crate) enum PostponedLoads {
    #[default]
    CatchingUp,
    DueAt(Instant),
    Done,
}

impl Reconcile for PostponedLoads {
    const PAUSE_MS: u64 = 1_000;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let store = Arc::clone(&replica.store);
        match *self {
            Self::CatchingUp if replica.own_member(&store.view()).is_some() => {
                *self = Self::Done;
                if runtime::blocking(move || store.has_postponed_loads()).await.unwrap_or(false) {
                    warn_of_postponed(&replica.store.view());
                    *self = Self::DueAt(runtime::after(GRACE));
                }
            }
            Self::DueAt(due) if due <= runtime::now() => {
                // The task that watches the disk reports a failure.
                let _ = runtime::blocking(move || store.resume_loads()).await;
                *self = Self::Done;
            }
            _ => {}
        }

        if let Self::DueAt(due) = *self { Next::At(due) } else { Next::OnChange }
    }
}

fn warn_of_postponed(view: &View) {
    let on_disk = view.tables().filter(|copy| copy.is_read_from_disk() && copy.mode() != CopyMode::DiscOnly);
    for copy in on_disk.filter(|copy| copy.refill_progress().is_none()) {
        logging::warn!(
            table = %copy.def().name,
            resumes_in_s = GRACE.as_secs(),
            "the last process died while it read this table into memory, so the table is read from disk for now; if the \
             table does not fit, run `store-admin copy-table TABLE --to NODE --copy disc-only`"
        );
    }
}
