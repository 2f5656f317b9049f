//! Divides the keys of a table into ranges that a node can scan in one request.
//!
//! The cuts are taken from scans that happen anyway. They only set the size of the ranges: whichever they are, the ranges cover
//! each key exactly once. No cut lies inside the key of a bag, where two shards may order the records differently.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::time::Duration;

use tabularaft::internal::raw;
use tabularaft::internal::store::IndexBounds;
use tabularaft::schema::TableDef;

/// A range ends when its pages have taken this long to read.
const RANGE_TIME: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(crate) struct KeyRanges {
    /// Encoded keys, each the first of its range.
    cuts: BTreeSet<Vec<u8>>,
    since_last_cut: Duration,
}

impl KeyRanges {
    /// Notes a page that took this long to read, and the cursor of the next page.
    pub(crate) fn note_page(&mut self, def: &TableDef, next: Option<&[u8]>, took: Duration) {
        self.since_last_cut += took;
        if self.since_last_cut >= RANGE_TIME {
            self.since_last_cut = Duration::ZERO;
            let key = next.and_then(|cursor| raw::partition_of(def, def.key.len(), cursor));
            self.cuts.extend(key.map(<[u8]>::to_vec));
        }
    }

    pub(crate) fn all(&self) -> Vec<IndexBounds> {
        let lows = [Bound::Unbounded].into_iter().chain(self.cuts.iter().cloned().map(Bound::Included));
        let highs = self.cuts.iter().cloned().map(Bound::Excluded).chain([Bound::Unbounded]);
        lows.zip(highs).map(|(low, high)| IndexBounds { low, high }).collect()
    }
}

#[cfg(test)]
mod tests {
    use tabularaft::schema::{FieldType, TableKind};

    use super::*;

    fn place(key: u64, digest: u8) -> Vec<u8> {
        [&key.to_be_bytes()[..], &[digest; 16]].concat()
    }

    #[test]
    fn all_records_of_a_key_lie_in_exactly_one_range() {
        let bag = TableDef::builder("t").unwrap().kind(TableKind::Bag);
        let bag = bag.field("k", FieldType::U64).key("k").build().unwrap();
        let mut ranges = KeyRanges::default();
        for (key, took) in [(5, RANGE_TIME), (6, RANGE_TIME / 2), (2, RANGE_TIME / 2), (5, RANGE_TIME)] {
            ranges.note_page(&bag, Some(&place(key, 7)), took);
        }

        let ranges = ranges.all();
        for (key, range) in [(0, 0), (1, 0), (2, 1), (4, 1), (5, 2), (6, 2), (u64::MAX, 2)] {
            for digest in [0, 7, u8::MAX] {
                let within = (0..ranges.len()).filter(|at| ranges[*at].contain(&place(key, digest)));
                assert_eq!(within.collect::<Vec<_>>(), [range], "key {key}");
            }
        }
    }
}
