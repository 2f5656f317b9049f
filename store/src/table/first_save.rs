//! The first save of a table that began in memory.
//!
//! The log cannot restore such a table, so a checkpoint may leave the table out and loses nothing by that. A table that was created
//! or cleared on disk has no first save: the log is purged behind each checkpoint, which therefore must have the table.

use std::sync::Arc;

use crate::room::NoRoom;

/// How far a table is on its way to the disk.
#[derive(Debug, Clone)]
pub(crate) enum FirstSave {
    /// Or not needed.
    Done,
    Due {
        /// Whether a change of the mode has asked for the save, and not a new or loaded copy.
        is_mode_change: bool,
    },
    /// The table is served from memory. It keeps this state during a further attempt.
    GivenUp(Arc<NoRoom>),
}
