//! The refusal of a bulk write.

use tabularaft_schema::TableName;

const MB: u64 = 1_000_000;

/// A table that does not fit on a volume.
#[doc(hidden)]
#[derive(Debug, Clone, thiserror::Error)]
#[error(
    "table {table} needs about {} MB on disk, and the volume has room for {} MB; free some space there, at least {} MB",
    .needed_bytes.div_ceil(MB),
    .needed_bytes.saturating_sub(*.missing_bytes) / MB,
    .missing_bytes.saturating_add(*.further_bytes).div_ceil(MB)
)]
pub struct NoRoom {
    pub(super) table: TableName,
    pub(super) needed_bytes: u64,
    /// More than the need if the volume lacks a part of its reserve too.
    pub(super) missing_bytes: u64,
    pub(super) further_bytes: u64,
}

impl NoRoom {
    /// For a table that arrives together with other tables, which need so much more.
    #[must_use]
    pub fn with_further(self, bytes: u64) -> Self {
        Self { further_bytes: bytes, ..self }
    }
}
