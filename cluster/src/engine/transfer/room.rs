//! Whether copies of tables fit on a volume.

use tabularaft_schema::{CopyMode, IndexOn, Schema, Table};
use tabularaft_store::Store;

/// What a record takes besides its key and value, in a chunk or in the database file.
const BYTES_PER_RECORD: u64 = 32;
/// An entry of a stored index with a short value and a short key.
const BYTES_PER_ENTRY: u64 = 40;

/// The space that is left on a volume for further copies.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Room {
    left_bytes: u64,
}

/// A copy that does not fit.
#[derive(Debug, thiserror::Error)]
#[error(
    "table {table} needs about {} MB on disk, and the volume has room for {} MB; free some space there, or run \
     `store-admin node compact` on that node",
    .needed_bytes.div_ceil(1_000_000),
    .left_bytes / 1_000_000
)]
pub(crate) struct NoRoom {
    table: String,
    needed_bytes: u64,
    left_bytes: u64,
}

impl Room {
    /// Of a volume with this many free bytes; `None` if that is not known, or the node has no disk.
    pub(crate) fn of_free_bytes(free_bytes: Option<u64>) -> Self {
        Self { left_bytes: free_bytes.unwrap_or(u64::MAX) }
    }

    /// Of this node's volume. Nobody can answer the refusal of a copy that the node makes by itself, so all that may be
    /// free inside the database file counts too.
    pub(crate) fn of(store: &Store) -> Self {
        let free_bytes = store.free_bytes();
        let view = store.view();
        let on_disk = view.tables().filter(|copy| copy.mode().is_on_disk());
        let used_bytes: u64 = on_disk.map(|copy| copy.payload_bytes()).sum();
        let reusable_bytes = store.volume().file_bytes.saturating_sub(used_bytes);

        Self::of_free_bytes(free_bytes.map(|free| free.saturating_add(reusable_bytes)))
    }

    /// Takes the room for a copy of this many records, with this many bytes of keys and values.
    pub(crate) fn take(
        &mut self,
        schema: &Schema,
        table: &Table,
        mode: CopyMode,
        records: u64,
        bytes: u64,
    ) -> Result<(), NoRoom> {
        let needed_bytes = if mode.is_on_disk() {
            bytes_on_disk(records, bytes, stored_indexes(schema, table, mode))
        } else {
            0
        };
        if needed_bytes > self.left_bytes {
            return Err(NoRoom {
                table: table.def.name.to_string(),
                needed_bytes,
                left_bytes: self.left_bytes,
            });
        }
        self.left_bytes -= needed_bytes;
        Ok(())
    }
}

/// About how many bytes a copy of these records sends.
pub(crate) fn travelling_bytes(records: u64, bytes: u64) -> u64 {
    bytes.saturating_add(records.saturating_mul(BYTES_PER_RECORD))
}

/// A quarter is added for pages that are not full.
fn bytes_on_disk(records: u64, bytes: u64, stored_indexes: u64) -> u64 {
    let entries = records.saturating_mul(stored_indexes);
    let packed_bytes =
        travelling_bytes(records, bytes).saturating_add(entries.saturating_mul(BYTES_PER_ENTRY));
    packed_bytes.saturating_add(packed_bytes / 4)
}

fn stored_indexes(schema: &Schema, table: &Table, mode: CopyMode) -> u64 {
    if mode != CopyMode::DiscOnly || !schema.layout(table).stores_indexes() {
        return 0;
    }
    table.def.indexes.iter().filter(|index| !matches!(index.on, IndexOn::Function(..))).count() as u64
}
