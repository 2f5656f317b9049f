//! The place at which a page ended.
//!
//! The storage key of a bag's record ends with a digest of the record, so the rewrite after a struct change moves each
//! record within its key. Pages that followed the storage keys would miss a record that moves behind the cursor, and repeat
//! a record that moves ahead of the cursor. Two rules prevent that:
//!
//! 1. A record's place has the digest of the record in the table's *present* shape, whether or not the record has been
//!    rewritten. So places change once, with the struct, and are the same on nodes that differ in their progress.
//! 2. A cursor in a bag has a stamp of that shape. In another shape the cursor is good only between two keys.

use std::ops::Bound;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::ReadError;
use tabularaft_schema::{FieldType, TableDef, TableKind};
use tabularaft_store::{IndexBounds, TableView, bag_storage_key, key_of_storage_key};

/// The end of a bag's storage key.
pub(super) const DIGEST_BYTES: usize = size_of::<u128>();

/// Ends a stamp. A cursor that an application has kept may have no stamp, and end with a digest instead.
// Persistent, as is the stamp: a checksum of the shape, flags, and this mark.
const STAMP_MARK: &[u8] = b"\xffshape\x00\x01";
/// The digest before the stamp is one less than the record's, so the whole cursor sorts before that record, as the bound of
/// a reversed page must.
const FLAG_REVERSED: u8 = 1;
/// The page had the last record of its key.
const FLAG_KEY_COMPLETE: u8 = 2;

/// What a cursor holds for a page that ends at the place `last`. `following` is the next record's place, if that is known.
pub fn place_after(def: &TableDef, last: &[u8], following: Option<&[u8]>, reverse: bool) -> Vec<u8> {
    let (TableKind::Bag, Some((key, digest))) = (def.kind, last.split_last_chunk::<DIGEST_BYTES>()) else {
        return last.to_vec();
    };

    let digest = u128::from_be_bytes(*digest).wrapping_sub(u128::from(reverse));
    let mut flags = if reverse { FLAG_REVERSED } else { 0 };
    if following.is_some_and(|following| !following.starts_with(key)) {
        flags |= FLAG_KEY_COMPLETE;
    }
    [key, &digest.to_be_bytes(), &shape_checksum(def), &[flags], STAMP_MARK].concat()
}

fn shape_checksum(def: &TableDef) -> [u8; 4] {
    let shape = postcard::to_stdvec(&def.shape).expect("a shape has plain values");
    crc32c::crc32c(&shape).to_be_bytes()
}

/// Whether some storage keys may have yet to change. Local content is never rewritten.
pub(super) fn is_bag_in_rewrite(copy: &TableView) -> bool {
    copy.def().kind == TableKind::Bag
        && copy.upgrade().is_some()
        && !copy.def().options.local_content
        && !simulation::has(Mutation::BagCursorTrusted)
}

/// The storage key that a record of a bag has once it is rewritten. `record` is in the present shape.
pub(super) fn present_key(copy: &TableView, storage_key: &[u8], record: &[u8]) -> Vec<u8> {
    bag_storage_key(key_of_storage_key(copy.def(), storage_key), record).into()
}

/// The stamp of a cursor in a bag.
struct Stamp {
    shape: [u8; 4],
    is_key_complete: bool,
}

impl Stamp {
    /// The place before the stamp, and the stamp.
    fn split(cursor: &[u8]) -> Option<(Vec<u8>, Self)> {
        let (flags, rest) = cursor.strip_suffix(STAMP_MARK)?.split_last()?;
        let (place, shape) = rest.split_last_chunk::<4>()?;
        let (key, digest) = place.split_last_chunk::<DIGEST_BYTES>()?;

        let digest = u128::from_be_bytes(*digest).wrapping_add(u128::from(flags & FLAG_REVERSED != 0));
        let stamp = Self { shape: *shape, is_key_complete: flags & FLAG_KEY_COMPLETE != 0 };
        Some(([key, &digest.to_be_bytes()].concat(), stamp))
    }
}

/// The place after which a page begins.
#[derive(Debug, Clone)]
pub(crate) struct Resume {
    value: Vec<u8>,
    storage_key: Vec<u8>,
    reverse: bool,
    is_in_rewrite: bool,
}

impl Resume {
    /// After a storage key of the very view that is read again.
    pub(crate) fn in_held_view(storage_key: &[u8], reverse: bool) -> Self {
        Self { value: Vec::new(), storage_key: storage_key.to_vec(), reverse, is_in_rewrite: false }
    }

    /// Reads what a cursor holds. `value_types` are those of the values by which the records are ordered. Fails with
    /// [`ReadError::Cursor`] if the table can no longer tell which records come after the cursor.
    pub(crate) fn parse<'t>(
        copy: &TableView,
        value_types: impl IntoIterator<Item = &'t FieldType>,
        cursor: &[u8],
        reverse: bool,
    ) -> Result<Self, ReadError> {
        let is_bag = copy.def().kind == TableKind::Bag;
        let (place, stamp) = if is_bag { Stamp::split(cursor).unzip() } else { (None, None) };
        let place = place.as_deref().unwrap_or(cursor);

        let mut storage_key = place;
        for value_type in value_types {
            (_, storage_key) = value_type.split_key(storage_key).ok_or(ReadError::Cursor)?;
        }
        let (value, _) = place.split_at(place.len() - storage_key.len());
        // A field that has become optional, for example, encodes its values otherwise.
        if !value.is_empty() && !is_storage_key(copy.def(), storage_key) {
            return Err(ReadError::Cursor);
        }

        let mut resume = Self {
            value: value.to_vec(),
            storage_key: storage_key.to_vec(),
            reverse,
            is_in_rewrite: is_bag_in_rewrite(copy),
        };
        if is_bag && !copy.def().options.local_content && !simulation::has(Mutation::BagCursorTrusted) {
            resume.follow_shape(copy, stamp)?;
        }
        Ok(resume)
    }

    /// Checks that the digest in the cursor is one of the present shape, or does not matter.
    fn follow_shape(&mut self, copy: &TableView, stamp: Option<Stamp>) -> Result<(), ReadError> {
        let key = key_of_storage_key(copy.def(), &self.storage_key).to_vec();
        let is_usable = match stamp {
            Some(stamp) if stamp.shape == shape_checksum(copy.def()) => true,
            Some(stamp) if stamp.is_key_complete => {
                let last_digest = if self.reverse { u128::MIN } else { u128::MAX };
                self.storage_key = [&key[..], &last_digest.to_be_bytes()].concat();
                true
            }
            Some(_) => false,
            None => !self.is_in_rewrite || self.is_present_key(copy, &key)?,
        };

        // The key may be that of another shard, whose shape differs.
        if is_usable || copy.prefix(&key).next().transpose()?.is_none() {
            Ok(())
        } else {
            Err(ReadError::Cursor)
        }
    }

    fn is_present_key(&self, copy: &TableView, key: &[u8]) -> Result<bool, ReadError> {
        for stored in copy.prefix(key) {
            let stored = stored?;
            if present_key(copy, stored.key(), &copy.record_bytes(&stored)?) == self.storage_key {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The encoded value by which the last record was ordered; empty in key order.
    pub(crate) fn value(&self) -> &[u8] {
        &self.value
    }

    /// The places that are left.
    pub(super) fn places(&self) -> IndexBounds {
        IndexBounds::ALL.after(&[&self.value[..], &self.storage_key].concat(), self.reverse)
    }

    /// Where to read on, among entries that have `prefix` before their storage keys. During a rewrite any record of the
    /// last key may be left, so the bounds take in that whole key.
    pub(crate) fn seek(&self, prefix: &[u8]) -> IndexBounds {
        let entry = [prefix, &self.storage_key].concat();
        let Some((key, _)) = entry.split_last_chunk::<DIGEST_BYTES>().filter(|_| self.is_in_rewrite) else {
            return IndexBounds::ALL.after(&entry, self.reverse);
        };
        if self.reverse {
            IndexBounds::values(Bound::Unbounded, Bound::Included(key))
        } else {
            IndexBounds::values(Bound::Included(key), Bound::Unbounded)
        }
    }

    /// Whether a record within the bounds of [`seek`](Self::seek) was on an earlier page, in key order.
    pub(crate) fn has_passed(&self, copy: &TableView, storage_key: &[u8], record: &[u8]) -> bool {
        !self.places().contain(&present_key(copy, storage_key, record))
    }

    /// Whether [`seek`](Self::seek) takes in records of earlier pages.
    pub(crate) fn seeks_too_early(&self) -> bool {
        self.is_in_rewrite
    }
}

fn is_storage_key(def: &TableDef, bytes: &[u8]) -> bool {
    let rest = def.key_fields().try_fold(bytes, |rest, field| Some(field.field_type.split_key(rest)?.1));
    rest.map(<[u8]>::len) == Some(if def.kind == TableKind::Bag { DIGEST_BYTES } else { 0 })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bag() -> TableDef {
        let def = TableDef::builder("t").unwrap().kind(TableKind::Bag);
        def.field("a", FieldType::U64).key("a").build().unwrap()
    }

    fn place(digest: u128) -> Vec<u8> {
        [&7u64.to_be_bytes()[..], &digest.to_be_bytes()].concat()
    }

    #[test]
    fn a_stamped_cursor_gives_its_place_back() {
        for reverse in [false, true] {
            let (found, stamp) = Stamp::split(&place_after(&bag(), &place(256), None, reverse)).unwrap();
            assert_eq!((found, stamp.is_key_complete), (place(256), false));
        }
        assert!(Stamp::split(&place(256)).is_none(), "a place alone has no stamp");
    }

    #[test]
    fn a_stamped_cursor_sorts_between_its_record_and_the_next_one() {
        for (reverse, next) in [(false, 257), (true, 255)] {
            let left = IndexBounds::ALL.after(&place_after(&bag(), &place(256), None, reverse), reverse);
            assert!(!left.contain(&place(256)) && left.contain(&place(next)), "reverse: {reverse}");
        }
    }
}
