//! Whether copies of tables fit on a volume.

use tabularaft_schema::{CopyMode, TableDef, TableName};
use tabularaft_store::Store;

/// What a record takes besides its key and value, in a chunk or in the database file.
const BYTES_PER_RECORD: u64 = 32;
/// An entry of a stored index with a short value and a short key.
const BYTES_PER_ENTRY: u64 = 40;

/// The space that is left on a volume for further copies.
#[derive(Debug, Clone, Copy)]
pub struct Room {
    left_bytes: u64,
}

/// What decides how much disk space a copy takes.
#[derive(Clone, Copy)]
pub struct CopySize<'a> {
    pub def: &'a TableDef,
    pub stores_indexes: bool,
    pub mode: CopyMode,
    pub records: u64,
    /// Keys and values together.
    pub bytes: u64,
}

/// A copy that does not fit.
#[derive(Debug, thiserror::Error)]
#[error(
    "table {table} needs about {} MB on disk, and the volume has room for {} MB; free some space there, or run \
     `store-admin node compact` on that node",
    .needed_bytes.div_ceil(1_000_000),
    .left_bytes / 1_000_000
)]
pub struct NoRoom {
    table: TableName,
    needed_bytes: u64,
    left_bytes: u64,
}

impl Room {
    /// Of a volume with this many free bytes; `None` if that is not known, or the node has no disk.
    pub fn of_free_bytes(free_bytes: Option<u64>) -> Self {
        Self { left_bytes: free_bytes.unwrap_or(u64::MAX) }
    }

    /// Of this node's volume. Nobody can answer the refusal of a copy that the node makes by itself, so the part of the
    /// database file that the present copies do not need counts too.
    pub(crate) fn of(store: &Store) -> Self {
        let free_bytes = store.free_bytes();
        Self::of_free_bytes(free_bytes.map(|free| free.saturating_add(reusable_bytes(store))))
    }

    /// Takes room for a copy of the table.
    pub fn take(&mut self, table: &TableName, needed_bytes: u64) -> Result<(), NoRoom> {
        if needed_bytes > self.left_bytes {
            return Err(NoRoom { table: table.clone(), needed_bytes, left_bytes: self.left_bytes });
        }
        self.left_bytes -= needed_bytes;
        Ok(())
    }
}

impl CopySize<'_> {
    /// About how many bytes of the database file the copy takes. A quarter is added for pages that are not full.
    pub fn on_disk(self) -> u64 {
        if !self.mode.is_on_disk() {
            return 0;
        }
        let entry_bytes = self.records.saturating_mul(self.stored_indexes() * BYTES_PER_ENTRY);
        let packed_bytes = travelling_bytes(self.records, self.bytes).saturating_add(entry_bytes);
        packed_bytes.saturating_add(packed_bytes / 4)
    }

    fn stored_indexes(self) -> u64 {
        if self.mode != CopyMode::DiscOnly || !self.stores_indexes {
            return 0;
        }
        self.def.indexes.iter().filter(|index| index.can_be_stored()).count() as u64
    }
}

/// What the database file has beyond the need of the present copies.
fn reusable_bytes(store: &Store) -> u64 {
    let view = store.view();
    let copies = view.tables().map(|copy| CopySize {
        def: copy.def(),
        stores_indexes: copy.layout().stores_indexes(),
        mode: copy.mode(),
        records: copy.len(),
        bytes: copy.payload_bytes(),
    });
    let used_bytes: u64 = copies.map(CopySize::on_disk).sum();
    store.volume().file_bytes.saturating_sub(used_bytes)
}

/// About how many bytes a copy of these records sends.
pub fn travelling_bytes(records: u64, bytes: u64) -> u64 {
    bytes.saturating_add(records.saturating_mul(BYTES_PER_RECORD))
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::FieldType;
    use tabularaft_store::{Batch, Effect, Position, StoreOptions};

    use super::*;

    fn def() -> TableDef {
        let builder = TableDef::builder("t").unwrap().field("id", FieldType::U64).key("id");
        builder.copy(CopyMode::DiscOnly).build().unwrap()
    }

    #[test]
    fn only_a_disc_only_copy_with_the_option_needs_room_for_its_indexes() {
        let builder =
            TableDef::builder("t").unwrap().field("id", FieldType::U64).field("size", FieldType::U64);
        let def = builder.key("id").index("size").build().unwrap();
        let needs = |mode, stores_indexes| {
            CopySize { def: &def, stores_indexes, mode, records: 100, bytes: 800 }.on_disk()
        };

        let modes = [CopyMode::Ram, CopyMode::Disc, CopyMode::DiscOnly];
        assert_eq!(modes.map(|mode| needs(mode, false)), [0, 5_000, 5_000]);
        assert_eq!(modes.map(|mode| needs(mode, true)), [0, 5_000, 10_000]);
    }

    #[test]
    fn what_small_records_take_besides_their_payload_is_no_room() {
        const RECORDS: u64 = 50_000;
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(StoreOptions::new("n@h".parse().unwrap()).with_dir(dir.path())).unwrap();

        let mut effects = vec![Effect::Schema(def().into())];
        effects.extend((1..=RECORDS).map(|version| Effect::Put {
            table: tabularaft_schema::TableId(1),
            key: version.to_be_bytes().to_vec().into(),
            value: vec![0].into(),
            version,
            owner: None,
        }));
        let batch = Batch { term: 1, effects, ..Batch::default() };
        store.writer().apply(Position::new(1, 0), &batch.encode(true)).unwrap();
        store.writer().publish();
        store.checkpoint_now(true).unwrap();

        let reusable = reusable_bytes(&store);
        assert!(
            reusable <= store.volume().file_bytes.saturating_sub(RECORDS * BYTES_PER_RECORD),
            "{reusable}"
        );
    }
}
