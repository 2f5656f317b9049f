//! The room on a store's volume.

use parking_lot::Mutex;

use super::volume_room::{Room, RoomRules, RoomSource};
use crate::store::Store;
use crate::store_shared::Shared;
use crate::table::first_save::FirstSave;

#[doc(hidden)]
impl Store {
    /// Sets the free space that bulk writes leave.
    pub fn keep_free(&self, reserve_bytes: u64) {
        self.shared().room_rules.lock().reserve_bytes = reserve_bytes;
    }

    /// The size of the volume when the store was opened; `u64::MAX` without a disk, or if the volume does not say.
    pub fn capacity_bytes(&self) -> u64 {
        self.shared().capacity_bytes
    }

    /// The room for copies, with the free pages of the database file.
    pub fn room(&self) -> Room {
        Room::of(&**self.shared())
    }
}

impl RoomSource for Shared {
    fn rules(&self) -> &Mutex<RoomRules> {
        &self.room_rules
    }

    fn measure_free_bytes(&self) -> u64 {
        self.measure_volume().unwrap_or(u64::MAX)
    }

    fn reusable_bytes(&self) -> u64 {
        let view = self.view.load_full();
        let mut used_bytes = 0;

        for copy in view
            .tables()
            .filter(|copy| copy.mode().is_on_disk() && matches!(copy.first_save, FirstSave::Done))
        {
            used_bytes += copy.size().likely_bytes()
                + copy.indexes().iter().map(|index| index.stored_bytes()).sum::<u64>();
        }
        self.file.as_ref().map_or(0, |file| file.taken_bytes()).saturating_sub(used_bytes)
    }

    fn unpromised_bytes(&self) -> u64 {
        let volume = self.volume.get();
        let promised_bytes = self.volume.promised_bytes();
        if promised_bytes > 2 * volume.step_bytes() {
            self.control.signal();
        }
        volume.free_bytes.saturating_sub(promised_bytes)
    }
}
