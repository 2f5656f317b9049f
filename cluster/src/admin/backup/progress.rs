//! The progress of a backup or a restore.

use crate::admin::protocol::OperationStatus;

/// Receives the progress.
pub(super) type OnProgress<'a> = &'a mut (dyn FnMut(&OperationStatus) + Send);

/// For an operation that is one step of a restore: its end is not the end of the restore.
pub(super) fn while_running(mut on_progress: impl FnMut(&OperationStatus)) -> impl FnMut(&OperationStatus) {
    move |status| {
        if status.finished.is_none() {
            on_progress(status);
        }
    }
}
