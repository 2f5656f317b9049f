//! Whether the application has yet to learn that an incarnation has ended, and its owned records with it.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tabularaft_schema::Schema;

#[derive(Default)]
pub(crate) struct OwnedLoss {
    /// The start is over, so the application has the node.
    is_started: AtomicBool,
    /// It stays set, because a node that leaves has no table until it joins again.
    has_owned_tables: AtomicBool,
    /// Locked while the event is sent, so that the event is out when anybody finds this false.
    is_untold: Mutex<bool>,
}

impl OwnedLoss {
    pub(crate) fn note_started(&self) {
        self.is_started.store(true, Ordering::Release);
    }

    pub(super) fn note_ended(&self, schema: &Schema) {
        if !self.is_started.load(Ordering::Acquire) {
            return;
        }
        let has_now = schema.tables().any(|table| table.def.options.owned && !table.def.is_system());
        let had_before = self.has_owned_tables.fetch_or(has_now, Ordering::AcqRel);
        *self.is_untold.lock() = has_now || had_before;
    }

    pub(crate) fn is_untold(&self) -> bool {
        *self.is_untold.lock()
    }

    /// Calls `tell` once for each loss.
    pub(super) fn tell_once(&self, tell: impl FnOnce()) {
        let mut is_untold = self.is_untold.lock();
        if std::mem::take(&mut *is_untold) {
            tell();
        }
    }
}
