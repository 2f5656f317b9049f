//! Closes the files of a replica that has stopped.

use tabularaft_store::Store;
use tabularaft_store::log::{LogError, RaftLog};

use crate::base::logging;

/// Returns whether everything that was acknowledged is on disk. Blocks.
pub(super) fn close(store: &Store, log: &RaftLog) -> bool {
    if log.failure().is_some_and(|failure| matches!(*failure, LogError::DiskFull { .. })) {
        store.close_without_checkpoint();
    } else if let Err(error) = store.close().map(|()| store.history().save(&store.view())) {
        logging::error!(%error, "the last checkpoint failed; the log has what it lacks");
    }

    log.close().inspect_err(|error| logging::error!(%error, "the log was not closed cleanly")).is_ok()
}
