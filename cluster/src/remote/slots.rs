//! The slots of sharded tables. A node needs them only to leave other slots out of a scan.

use serde::{Deserialize, Serialize};
use tabularaft_schema::TableDef;

/// Persistent, as is [`slot_of`].
pub const SLOTS: u16 = 1_024;

/// The slot of an encoded partition key.
pub fn slot_of(partition: &[u8]) -> u16 {
    (xxhash_rust::xxh3::xxh3_64(partition) % u64::from(SLOTS)) as u16
}

/// The bytes of the first fields of a key; `None` if it does not have them all.
pub fn partition_of<'k>(def: &TableDef, fields: usize, key: &'k [u8]) -> Option<&'k [u8]> {
    let mut rest = key;
    for name in def.key.get(..fields)? {
        rest = def.shape.fields.iter().find(|field| field.name == *name)?.field_type.split_key(rest)?.1;
    }
    key.get(..key.len() - rest.len())
}

/// The records of some slots.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Slotted {
    fields: usize,
    /// One bit for each slot.
    bits: [u64; SLOTS as usize / 64],
}

impl Slotted {
    /// The partition key has this many fields.
    pub fn new(fields: usize, slots: impl IntoIterator<Item = u16>) -> Self {
        let mut bits = [0; SLOTS as usize / 64];
        for slot in slots {
            if let Some(word) = bits.get_mut(usize::from(slot / 64)) {
                *word |= 1 << (slot % 64);
            }
        }
        Self { fields, bits }
    }

    /// Whether the record under this key is one of them.
    pub fn has(&self, def: &TableDef, key: &[u8]) -> bool {
        let Some(slot) = partition_of(def, self.fields, key).map(slot_of) else { return false };
        self.bits.get(usize::from(slot / 64)).is_some_and(|word| word >> (slot % 64) & 1 == 1)
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_slots_of_stored_keys_never_change() {
        // XXH3 with seed 0: 0x2d06800538d394c2, 0xe6c632b61e964e1f and 0x78af5f94892f3950.
        assert_eq!([&b""[..], b"a", b"abc"].map(super::slot_of), [0x0c2, 0x21f, 0x150]);
    }
}
