//! Changing how a table is held.

use std::sync::Arc;

use tabularaft_schema::CopyMode;

use super::first_save::FirstSave;
use crate::indexes::BuildProgress;
use crate::maps::MemoryTable;
use crate::table::dirty_keys::DirtyKeys;
use crate::table::disk_overlay::Overlay;
use crate::table::state::{Body, Refill, TableState, new_memory};

impl TableState {
    /// Changes how the table is held, without an interruption for readers. Returns the ticket if the records now
    /// have to be read into memory.
    pub(crate) fn set_mode(&mut self, mode: CopyMode, durable: bool, ticket: u64) -> Option<u64> {
        self.mode = mode;
        self.refill = None;
        let ticket = match &mut self.body {
            Body::Memory { .. } if self.loading.is_some() => None,
            Body::Memory { .. } => {
                if !mode.is_on_disk() {
                    self.saved = None;
                    self.end_first_save();
                } else if durable && self.saved.is_none() {
                    self.begin_first_save();
                    if let FirstSave::Due { is_mode_change } = &mut self.first_save {
                        *is_mode_change = true;
                    }
                }
                None
            }
            Body::Disk(_) if mode == CopyMode::DiscOnly => None,
            Body::Disk(records) => {
                let progress = Arc::new(BuildProgress::new(records.len));
                self.refill = Some(Refill { ticket, since: Overlay::default(), progress });
                Some(ticket)
            }
        };
        self.place_indexes();
        ticket
    }

    /// Installs the records as they were when the refill with this ticket began, and applies the changes since.
    /// Returns what is no longer needed, or the records if the refill was cancelled.
    pub(crate) fn refilled(&mut self, ticket: u64, mut records: MemoryTable) -> Body {
        let (Some(refill), Body::Disk(disk)) =
            (self.refill.take_if(|refill| refill.ticket == ticket), &self.body)
        else {
            return Body::in_memory(records, true);
        };
        if refill.since.is_whole() {
            records = new_memory(&self.def);
        }
        refill.since.deleted_keys().for_each(|key| drop(records.remove(key)));
        refill.since.puts().iter().for_each(|(key, row)| drop(records.insert(key, row)));
        let changed = DirtyKeys::of(&disk.pending);
        if !self.mode.is_on_disk() {
            self.saved = None;
        }

        let before = std::mem::replace(&mut self.body, Body::Memory { records, changed });
        self.place_indexes();
        before
    }
}
