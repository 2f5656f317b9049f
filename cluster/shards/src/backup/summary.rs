//! What the file of one shard contains, gathered while the file is written or checked.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft::backup::{BackupHeader, BackupTable};
use tabularaft::internal::raw::{Shape, partition_of, slot_of};
use tabularaft::internal::store::BackupItem;
use tabularaft::schema::{Layout, TableKind};
use tabularaft::{BackupRecord, Record as _};

use crate::records::{Holding, PART_SUFFIX};
use crate::target_check::Footprint;

#[derive(Default)]
pub(super) struct FileSummary {
    pub(super) header: BackupHeader,
    /// By their places in the file.
    pub(super) parts: BTreeMap<usize, SavedPart>,
    /// The names of the other tables, by their places.
    pub(super) others: BTreeMap<usize, String>,
    /// The slots of the shard at the log index of the file. Format 1 does not have them.
    pub(super) holding: Option<Holding>,
    pub(super) bytes: u64,
}

/// A shard's part of a table, as a file has it.
pub(super) struct SavedPart {
    /// The name of the sharded table.
    pub(super) table: String,
    pub(super) shape: Shape,
    /// How many fields the partition key has.
    pub(super) fields: u32,
    sizes_by_slot: BTreeMap<u16, Footprint>,
    /// With its key.
    pub(super) largest_record_bytes: u64,
}

impl FileSummary {
    /// `tables` has the number of fields of each sharded table's partition key.
    pub(super) fn add(&mut self, item: BackupItem, tables: &BTreeMap<String, u32>) {
        match item {
            BackupItem::Header(header) => self.header = header,
            BackupItem::Table(table) => self.add_table(table, tables),
            BackupItem::Layout(layout) => {
                let last = (self.parts.len() + self.others.len()).saturating_sub(1);
                if let Some(part) = self.parts.get_mut(&last) {
                    part.shape.layout = layout;
                }
            }
            BackupItem::Records { table, records } => self.add_records(table, &records),
            BackupItem::End(end) => self.bytes = end.bytes,
            _ => {}
        }
    }

    fn add_table(&mut self, saved: BackupTable, tables: &BTreeMap<String, u32>) {
        let place = self.parts.len() + self.others.len();
        let def = saved.def;
        let listed = def.name.strip_suffix(PART_SUFFIX).and_then(|name| tables.get_key_value(name));
        let Some((table, fields)) = listed else {
            self.others.insert(place, def.name.to_string());
            return;
        };

        let shape = Shape { layout: Arc::new(Layout::of_shape(&def.shape)), def };
        let part = SavedPart {
            table: table.clone(),
            shape,
            fields: *fields,
            sizes_by_slot: BTreeMap::new(),
            largest_record_bytes: 0,
        };
        self.parts.insert(place, part);
    }

    fn add_records(&mut self, place: usize, records: &[BackupRecord]) {
        if let Some(part) = self.parts.get_mut(&place) {
            records.iter().for_each(|saved| part.add(&saved.record));
        } else if self.others.get(&place).is_some_and(|name| name == Holding::TABLE) {
            self.holding = records.first().and_then(|saved| Holding::decode(&saved.record).ok());
        }
    }

    /// The records of each table in these slots.
    pub(super) fn records_in(&self, slots: &BTreeSet<u16>) -> BTreeMap<String, u64> {
        self.parts.values().map(|part| (part.table.clone(), part.records_in(slots))).collect()
    }
}

impl SavedPart {
    fn add(&mut self, record: &[u8]) {
        let key = self.shape.def.key_of_record(record);
        let bytes = (key.map_or(0, |key| key.as_bytes().len()) + record.len()) as u64;
        self.largest_record_bytes = self.largest_record_bytes.max(bytes);

        let size = self.sizes_by_slot.entry(self.slot_of(record)).or_default();
        size.records += 1;
        size.bytes += bytes + key_suffix_bytes(&self.shape);
    }

    /// A record without a valid key has some slot too, so that its write fails, and no filter drops it unnoticed.
    pub(super) fn slot_of(&self, record: &[u8]) -> u16 {
        let def = &self.shape.def;
        let Ok(key) = def.key_of_record(record) else { return slot_of(record) };
        slot_of(partition_of(def, self.fields as usize, key.as_bytes()).unwrap_or(key.as_bytes()))
    }

    /// The shape in which a missing table is created.
    pub(super) fn writable_shape(&self) -> Shape {
        let mut def = (*self.shape.def).clone();
        def.options.read_only = false;
        Shape { def: Arc::new(def), layout: Arc::clone(&self.shape.layout) }
    }

    pub(super) fn records_in(&self, slots: &BTreeSet<u16>) -> u64 {
        self.size_in(slots).records
    }

    /// Without the indexes.
    pub(super) fn size_in(&self, slots: &BTreeSet<u16>) -> Footprint {
        slots
            .iter()
            .filter_map(|slot| self.sizes_by_slot.get(slot))
            .copied()
            .fold(Footprint::default(), Footprint::plus)
    }
}

/// A bag stores a digest of each record after its key.
pub(super) fn key_suffix_bytes(shape: &Shape) -> u64 {
    if shape.def.kind == TableKind::Bag { size_of::<u128>() as u64 } else { 0 }
}
