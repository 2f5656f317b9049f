//! The digest with which a move of slots proves its copy.

use std::cell::RefCell;
use std::collections::BTreeSet;

use tabularaft_engine::error::ReadError;
use tabularaft_schema::TableKind;
use tabularaft_store::{ContentDigest, TableView, key_of_storage_key};
use xxhash_rust::xxh3::xxh3_128;

use crate::data::query::Wanted;
use crate::data::transaction::{Passes, Reading};
use crate::remote::message::Found;

/// Hashes the records in the table's present shape, so the result does not depend on how far a rewrite has got.
pub(super) fn digest(
    query: &Wanted<'_>,
    reading: Reading<'_>,
    passes: Passes<'_>,
) -> Result<Found, ReadError> {
    let digester = RefCell::new(Digester::default());
    query.count(reading, &|storage_key, record| {
        let is_selected = passes(storage_key, record)?;
        if is_selected {
            digester.borrow_mut().add(reading.copy, storage_key, record);
        }
        Ok(is_selected)
    })?;

    Ok(Found::Digest(digester.into_inner().content))
}

#[derive(Default)]
struct Digester {
    content: ContentDigest,
    /// In a bag that is being rewritten: the last key, and the hashes of its records so far.
    key: Vec<u8>,
    hashes: BTreeSet<u128>,
}

impl Digester {
    fn add(&mut self, copy: &TableView, storage_key: &[u8], record: &[u8]) {
        if !self.is_repeated(copy, storage_key, record) {
            self.content.add(record);
        }
    }

    /// A struct change can make two records of a bag equal. Both are stored until the rewrite, and a copy has only one.
    fn is_repeated(&mut self, copy: &TableView, storage_key: &[u8], record: &[u8]) -> bool {
        if copy.def().kind != TableKind::Bag || copy.upgrade().is_none() {
            return false;
        }

        let key = key_of_storage_key(copy.def(), storage_key);
        if self.key != key {
            key.clone_into(&mut self.key);
            self.hashes.clear();
        }
        !self.hashes.insert(xxh3_128(record))
    }
}
