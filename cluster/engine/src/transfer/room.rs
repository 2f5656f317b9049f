//! What copies of tables take of a link and of a volume.

use tabularaft_schema::{CopyMode, NodeName, Schema, Table};
use tabularaft_store::{NoRoom, Room, TableSize};

/// What a record takes in a chunk besides its key and value.
const BYTES_PER_RECORD: u64 = 32;
/// An entry of a stored index with a short value and a short key.
const BYTES_PER_ENTRY: u64 = 40;

/// Takes the least room that a copy needs. Nobody can overrule the refusal of a copy that a node makes by itself, and the
/// store gives the copy up if it needs more.
pub(crate) fn take_least_room(
    room: &mut Room,
    schema: &Schema,
    table: &Table,
    mode: CopyMode,
    size: TableSize,
) -> Result<(), NoRoom> {
    let needed_bytes = match mode {
        CopyMode::DiscOnly if schema.layout(table).stores_indexes() => {
            size.packed_bytes().saturating_add(least_index_bytes(table, size.records))
        }
        mode if mode.is_on_disk() => size.packed_bytes(),
        _ => 0,
    };
    room.take(table.id, &table.def.name, size, needed_bytes)
}

/// What the stored indexes of a table take at least.
pub fn least_index_bytes(table: &Table, records: u64) -> u64 {
    let indexes = table.def.indexes.iter().filter(|index| index.can_be_stored()).count();
    records.saturating_mul(indexes as u64 * BYTES_PER_ENTRY)
}

/// About how many bytes a copy of these records sends.
pub fn travelling_bytes(records: u64, bytes: u64) -> u64 {
    bytes.saturating_add(records.saturating_mul(BYTES_PER_RECORD))
}

/// Why a copy whose first save was given up is on no disk.
pub fn unsaved_text(node: &NodeName, why: &NoRoom) -> String {
    format!(
        "a copy does not fit on {node}, which keeps the copy only in memory and saves it when there is room: {why}"
    )
}
