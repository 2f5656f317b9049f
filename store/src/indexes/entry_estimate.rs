//! What a write may change in stored indexes, estimated before it is accepted.

use tabularaft_schema::IndexValues;

use super::stored_entries::ENTRY_OVERHEAD_BYTES;
use crate::table::view::TableView;

impl TableView {
    /// How many entries of stored indexes a put of this record, or with `None` a deletion, may add and remove, and their bytes.
    /// The entries of the old record are estimated, so that the disk is not read.
    ///
    /// Only the table's option counts: another node may hold the table disc-only although this node does not.
    #[doc(hidden)]
    pub fn stored_entries_of(&self, key: &[u8], value: Option<&[u8]>) -> (u64, u64) {
        if !self.layout.stores_indexes() {
            return (0, 0);
        }

        let mut entries = 0;
        let mut value_bytes = 0;
        let mut values = IndexValues::default();
        for index in self.indexes.iter().filter(|index| index.def().can_be_stored()) {
            entries += (index.len() as u64).div_ceil(self.len().max(1));
            if let Some(record) = value {
                self.index_values(index, record, &mut values);
                entries += values.len() as u64;
                value_bytes += values.iter().map(|value| value.len() as u64).sum::<u64>();
            }
        }
        (entries, value_bytes + entries * (key.len() + ENTRY_OVERHEAD_BYTES) as u64)
    }
}
