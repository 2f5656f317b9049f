//! A table that a source of copies offers.

use serde::{Deserialize, Serialize};
use tabularaft_schema::TableId;
use tabularaft_store::{TableSize, View};

/// A table that the source holds, loaded.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct OfferedTable {
    pub(crate) id: TableId,
    pub(crate) records: u64,
    /// Keys and values together.
    pub(crate) bytes: u64,
}

impl OfferedTable {
    pub(super) fn size(&self) -> TableSize {
        TableSize::new(self.records, self.bytes)
    }

    /// What a view offers: every loaded copy, except of tables whose content is private to the node.
    pub(crate) fn of(view: &View) -> Vec<Self> {
        let ready = view.tables().filter(|copy| copy.is_ready() && !copy.def().options.local_content);
        ready.map(|copy| Self { id: copy.id(), records: copy.len(), bytes: copy.payload_bytes() }).collect()
    }
}
