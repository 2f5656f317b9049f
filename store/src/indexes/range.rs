//! Reads a range of an index: the packed entries, merged with those of shared keys.

use tabularaft_schema::FieldType;

use super::entry::{IndexBounds, IndexEntry};
use super::entry_set::EntrySet;
use super::shared_keys::SharedRange;
use crate::maps::OrderedRange;

/// The entries of a range of an index, in the order of their values, those of one value in that of their storage keys.
#[derive(Clone)]
pub struct IndexEntries<'a> {
    /// With the type of their values; `None` if the index has no content.
    packed: Option<(OrderedRange<'a>, &'a FieldType)>,
    /// The packed entry that waits for earlier shared ones.
    waiting: Option<IndexEntry<'a>>,
    shared: Option<SharedRange<'a>>,
    reverse: bool,
}

impl<'a> IndexEntries<'a> {
    pub(super) fn new(
        of: Option<(&'a EntrySet, &'a FieldType)>,
        bounds: &IndexBounds,
        reverse: bool,
    ) -> Self {
        Self {
            packed: of.map(|(entries, value_type)| (entries.packed.range(bounds.as_bytes()), value_type)),
            waiting: None,
            shared: of.and_then(|(entries, _)| Some(entries.shared.as_ref()?.range(bounds, reverse))),
            reverse,
        }
    }

    #[inline]
    fn next_packed(&mut self) -> Option<IndexEntry<'a>> {
        let (entries, value_type) = self.packed.as_mut()?;
        let (bytes, _) = if self.reverse { entries.next_back() } else { entries.next() }?;
        let (value, storage_key) = value_type.split_key(bytes).unwrap_or((bytes, &[]));
        Some(IndexEntry::of(value, storage_key))
    }
}

impl<'a> Iterator for IndexEntries<'a> {
    type Item = IndexEntry<'a>;

    #[inline]
    fn next(&mut self) -> Option<IndexEntry<'a>> {
        let packed = self.waiting.take().or_else(|| self.next_packed());
        let Some(range) = &mut self.shared else { return packed };
        let Some(shared) = range.peek() else { return packed };
        if packed.is_some_and(|packed| packed.cmp_bytes(&shared).is_lt() != self.reverse) {
            return packed;
        }
        range.advance();
        self.waiting = packed;
        Some(shared)
    }
}
