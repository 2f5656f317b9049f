//! The rows whose keys begin with a prefix, as those of one key in a bag do.
//!
//! The heads of a page tell which records may match before any record is loaded. So all those records are loaded together, and
//! usually only the first key and the last key are compared.

use std::hint::black_box;
use std::ops::{ControlFlow, Range};

use super::fences::head;
use super::node::Node;
use crate::maps::page::{PAGE_BYTES, Page, Parts};
use crate::maps::record::read_record;
use crate::table::row::RowRef;

/// More candidates than this may be those of many keys that begin alike, so they are not loaded in advance. Nor is a large
/// record, of which a reader may borrow only a small field.
const TOUCHED_RECORDS_MAX: usize = 16;

pub(crate) type VisitRun<'a, 'v> = dyn FnMut(RowRun<'a>) -> ControlFlow<()> + 'v;

/// Neighbouring rows of one page, with their keys.
pub(crate) struct RowRun<'a> {
    page: Parts<'a>,
    positions: Range<usize>,
}

pub(super) fn for_each<'a>(node: &'a Node, prefix: &[u8], visit: &mut VisitRun<'a, '_>) -> ControlFlow<()> {
    let children = node.prefetched_children();
    let page = node.page();
    let positions = matching(page, prefix);
    let Some(children) = children else {
        return visit(RowRun { page: page.parts_of(page.len()), positions });
    };

    // A separator with the prefix may have matching keys on both sides.
    let children =
        children.get(positions.start..=positions.end).expect("there is one more child than separators");
    black_box(children.iter().map(|child| child.page().touch_entries()).sum::<usize>());
    children.iter().try_for_each(|child| for_each(child, prefix, visit))
}

/// The positions of the keys with the prefix. An empty range lies where such keys would be inserted.
fn matching(page: &Page, prefix: &[u8]) -> Range<usize> {
    let Range { mut start, mut end } = candidates(page, prefix);
    if (1..=TOUCHED_RECORDS_MAX).contains(&(end - start)) && page.bytes() <= PAGE_BYTES {
        black_box(page.touch_records(start..end));
    }

    if start < end && page.key(start) < prefix {
        start = partition_point(start + 1..end, |position| page.key(position) < prefix);
    }
    if start < end && !page.key(end - 1).starts_with(prefix) {
        end = partition_point(start..end - 1, |position| page.key(position).starts_with(prefix));
    }
    start..end
}

/// The positions whose heads fit the prefix. Its first bytes are those that all keys of the page share, because the prefix lies
/// between the page's fences, or a fence begins with the prefix.
fn candidates(page: &Page, prefix: &[u8]) -> Range<usize> {
    let lowest_head = head(prefix, page.prefix_len());
    let known_bytes = prefix.len().saturating_sub(page.prefix_len() as usize).min(size_of::<u32>());
    let highest_head = lowest_head | u32::MAX.unbounded_shr(u8::BITS * known_bytes as u32);

    let start = page.heads_below(lowest_head);
    match highest_head.checked_add(1) {
        Some(above) => start..page.parts_of(page.len()).heads_below_from(above, start),
        None => start..page.len(),
    }
}

/// As [`slice::partition_point`], for positions.
fn partition_point(mut positions: Range<usize>, is_before: impl Fn(usize) -> bool) -> usize {
    while !positions.is_empty() {
        let middle = positions.start.midpoint(positions.end);
        if is_before(middle) { positions.start = middle + 1 } else { positions.end = middle }
    }
    positions.start
}

impl<'a> Iterator for RowRun<'a> {
    type Item = (&'a [u8], RowRef<'a>);

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        Some(read_record(self.page.record(self.positions.next()?)))
    }

    #[inline]
    fn size_hint(&self) -> (usize, Option<usize>) {
        self.positions.size_hint()
    }
}

impl ExactSizeIterator for RowRun<'_> {}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;
    use crate::maps::OrderedMap;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        #[test]
        fn each_prefix_finds_what_a_filter_finds(
            words in vec(vec(select(vec![&[0_u8][..], &[1], &[255], &[255; 5], &[7; 6]]), 0..7), 0..600),
            value_bytes in select(vec![0, 300, 3_000]),
        ) {
            let keys: Vec<_> = words.iter().map(|parts| parts.concat()).collect();
            let mut map = OrderedMap::new();
            let mut model = BTreeMap::new();
            for (key, version) in keys.iter().zip(0..) {
                map.insert(key, RowRef::new(version, None, &vec![0; value_bytes]));
                model.insert(key, version);
            }
            for key in keys.iter().step_by(3) {
                map.remove(key);
                model.remove(key);
            }

            for prefix in keys.iter().take(60).flat_map(|key| (0..=key.len()).map(|end| &key[..end])) {
                let found = Vec::from_iter(map.with_prefix(prefix).map(|(_, row)| row.version()));
                let wanted = model.iter().filter(|(key, _)| key.starts_with(prefix));
                prop_assert_eq!(found, Vec::from_iter(wanted.map(|(_, version)| *version)));
            }
        }
    }
}
