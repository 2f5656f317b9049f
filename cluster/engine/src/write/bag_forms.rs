//! Finds a record in a bag whose stored records have another form than the writer's.
//!
//! The storage key of a bag's record comes from its stored bytes, so such a writer cannot compute it. The records under a key
//! are converted once, and the hashes of the results are kept for the next writes.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_schema::{Layout, TableId};
use tabularaft_store::{TableView, key_of_storage_key};

/// Fewer records under a key are converted again for each write.
const RECORDS_MIN: usize = 8;
/// Beyond this many records, all are forgotten.
const RECORDS_MAX: usize = 500_000;

/// Invariant: a listed key has every record that is stored or decided under it. It may have deleted and rejected ones too.
#[derive(Default)]
pub(super) struct BagForms {
    schema_version: u64,
    by_key: BTreeMap<(TableId, Bytes), Vec<Forms>>,
    /// How many records have been added since all were forgotten.
    added: usize,
}

/// The records under one key, as the programs with one layout read them.
pub(super) struct Forms {
    layout: Arc<Layout>,
    /// The hash of each record, and its storage key.
    records: BTreeSet<(u64, Bytes)>,
}

fn hash_of(record: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    record.hash(&mut hasher);
    hasher.finish()
}

impl Forms {
    /// Adds a record in the table's present shape.
    pub(super) fn add(&mut self, copy: &TableView, storage_key: &[u8], record: &[u8]) {
        let hash = match self.layout.encodes_as(copy.layout()) {
            true => Some(hash_of(record)),
            false => self.layout.convert(record, copy.layout()).ok().map(|read| hash_of(&read)),
        };
        self.records.extend(hash.map(|hash| (hash, Bytes::copy_from_slice(storage_key))));
    }

    fn find(&self, record: &[u8]) -> Vec<Bytes> {
        let hash = hash_of(record);
        let equal = self.records.range((hash, Bytes::new())..).take_while(|(other, _)| *other == hash);
        equal.map(|(_, storage_key)| storage_key.clone()).collect()
    }
}

impl BagForms {
    /// Called before each decision. Forgets all if a layout may have changed, or if it has grown too large.
    pub(super) fn follow(&mut self, schema_version: u64) {
        if self.schema_version != schema_version || self.added > RECORDS_MAX {
            *self = Self { schema_version, ..Self::default() };
        }
    }

    /// The storage keys under which the table may hold what a program with this layout reads as `record`. `list` adds all
    /// records under the key, unless they are known.
    pub(super) fn candidates<E>(
        &mut self,
        (table, key): (TableId, &[u8]),
        layout: &Arc<Layout>,
        record: &[u8],
        list: impl FnOnce(&mut Forms) -> Result<(), E>,
    ) -> Result<Vec<Bytes>, E> {
        let key = (table, Bytes::copy_from_slice(key));
        if let Some(known) = self.by_key.get(&key).into_iter().flatten().find(|forms| forms.layout == *layout)
        {
            return Ok(known.find(record));
        }
        let mut forms = Forms { layout: Arc::clone(layout), records: BTreeSet::new() };
        list(&mut forms)?;
        let found = forms.find(record);
        if forms.records.len() >= RECORDS_MIN {
            // A few very large keys stay, since converting them for each write would stop all other writes.
            self.added += forms.records.len().min(RECORDS_MAX / 8);
            self.by_key.entry(key).or_default().push(forms);
        }
        Ok(found)
    }

    /// Called for each record that is written.
    #[inline]
    pub(super) fn note(&mut self, copy: &TableView, storage_key: &Bytes, record: &[u8]) {
        if self.by_key.is_empty() {
            return;
        }
        let key = (copy.id(), storage_key.slice_ref(key_of_storage_key(copy.def(), storage_key)));
        for forms in self.by_key.get_mut(&key).into_iter().flatten() {
            forms.add(copy, storage_key, record);
            self.added += 1;
        }
    }
}
