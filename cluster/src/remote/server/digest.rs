//! The digest with which a move of slots proves its copy.

use std::cell::RefCell;

use tabularaft_engine::error::ReadError;
use tabularaft_store::ContentDigest;

use crate::data::query::Wanted;
use crate::data::transaction::{Passes, Reading};
use crate::remote::message::Found;

/// Hashes the records in the table's present shape, so the result does not depend on how far a rewrite has got.
pub(super) fn digest(
    query: &Wanted<'_>,
    reading: Reading<'_>,
    passes: Passes<'_>,
) -> Result<Found, ReadError> {
    let content = RefCell::new(ContentDigest::default());
    query.count(reading, &|storage_key, record| {
        let is_selected = passes(storage_key, record)?;
        if is_selected {
            content.borrow_mut().add(record);
        }
        Ok(is_selected)
    })?;
    Ok(Found::Digest(content.into_inner()))
}
