//! The size of a copy on disk, estimated from some of its records.

use super::tree_size::{PageFill, TableSize};
use crate::table::bounds::ALL_KEYS;
use crate::table::view::TableView;

/// How much of each end of a table an estimate reads.
const SAMPLE_RECORDS_MAX: usize = 4_000;
const SAMPLE_BYTES_MAX: u64 = 8 << 20;

#[doc(hidden)]
impl TableView {
    pub fn size(&self) -> TableSize {
        TableSize::new(self.len(), self.payload_bytes())
    }

    /// About how much of a database file a new copy of the records takes. It may read some megabytes from the disk.
    pub fn tree_bytes(&self) -> u64 {
        let records_max = SAMPLE_RECORDS_MAX.min(self.len().div_ceil(2) as usize);
        let mut sample = PageFill::default();

        for (is_reverse, bytes_max) in [(false, SAMPLE_BYTES_MAX), (true, 2 * SAMPLE_BYTES_MAX)] {
            for record in self.range(ALL_KEYS, is_reverse, Some(records_max)).map_while(Result::ok) {
                sample.push(record.key(), record.row());
                if sample.size.bytes >= bytes_max {
                    break;
                }
            }
        }
        sample.extended_to(self.size())
    }
}
