//! Where the entries of an index belong.

use tabularaft_schema::IndexDef;

/// Where the entries of an index are, or should be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Place {
    #[default]
    Memory,
    /// In the checkpoint, with a stamp, so that they outlive the process.
    Disk,
    /// In the checkpoint's file, but only for this process: a migration of the application has computed some entries, and
    /// another program could not even find those entries to remove them.
    DiskUnstamped,
}

/// What decides the places of a table's indexes.
#[derive(Clone, Copy)]
pub(crate) struct Placement {
    /// Whether this copy stores its indexes.
    pub(crate) is_stored: bool,
    /// Whether reading a record may run a migration of the application.
    pub(crate) runs_migrations: bool,
}

impl Placement {
    pub(super) fn place_of(self, index: &IndexDef) -> Place {
        match (self.is_stored && index.can_be_stored(), self.runs_migrations) {
            (false, _) => Place::Memory,
            (true, false) => Place::Disk,
            (true, true) => Place::DiskUnstamped,
        }
    }
}
