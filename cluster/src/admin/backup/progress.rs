//! The progress of a backup or a restore.

use crate::admin::protocol::OperationStatus;

/// Receives the progress.
pub(super) type OnProgress<'a> = &'a mut (dyn FnMut(&OperationStatus) + Send);
