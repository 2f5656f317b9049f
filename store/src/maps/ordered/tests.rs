use std::ops::Bound;

use crate::maps::tests::{lies_between, scattered};
use crate::maps::{OrderedBuilder, OrderedMap};
use crate::table::row::RowRef;

#[test]
fn a_write_beside_a_large_record_does_not_copy_it() {
    let mut map = OrderedMap::new();
    for number in 0..100 {
        map.insert(&scattered(number), RowRef::new(1, None, &[1; 100]));
    }
    let large = scattered(50);
    map.insert(&large, RowRef::new(2, None, &vec![2; 1 << 20]));
    let before = map.get(&large).unwrap().value().as_ptr();
    let held = map.clone();
    for number in (0..100).filter(|number| *number != 50) {
        map.insert(&scattered(number), RowRef::new(3, None, &[3; 120]));
    }
    assert_eq!(map.get(&large).unwrap().value().as_ptr(), before);
    assert_eq!(held.get(&large).unwrap().value().as_ptr(), before);
}

#[test]
fn keys_that_only_grow_fill_their_pages() {
    let mut grown = OrderedMap::new();
    let mut builder = OrderedBuilder::new();
    for number in 0..20_000_u64 {
        grown.insert(&number.to_be_bytes(), RowRef::new(1, None, &[1; 100]));
        builder.push(&number.to_be_bytes(), RowRef::new(1, None, &[1; 100])).unwrap();
    }
    let loaded = builder.finish();
    assert!(grown.heap_bytes() < loaded.heap_bytes() * 11 / 10);
}

#[test]
fn a_builder_refuses_a_key_that_is_not_above_the_last() {
    let mut builder = OrderedBuilder::new();
    let row = RowRef::new(1, None, b"v");
    builder.push(b"", row).unwrap();
    assert_eq!(builder.push(b"", row).unwrap_err().position, 1);
    builder.push(b"b", row).unwrap();
    assert!(builder.push(b"a", row).is_err());
    builder.push(b"c", row).unwrap();
    let keys: Vec<_> = builder.finish().iter().map(|(key, _)| key.to_vec()).collect();
    assert_eq!(keys, [b"".to_vec(), b"b".to_vec(), b"c".to_vec()]);
}

#[test]
fn a_short_range_is_right_wherever_it_lies_among_the_leaves() {
    let (mut map, row) = (OrderedMap::new(), RowRef::new(1, None, &[0; 500]).to_row());
    let keys: Vec<_> = (0..1_000_u32).step_by(2).map(u32::to_be_bytes).collect();
    keys.iter().for_each(|key| drop(map.insert(key, row.as_row_ref())));
    for (low, length) in (0..1_001_u32).flat_map(|low| (0..6).map(move |length| (low, length))) {
        let (low, high) = (&low.to_be_bytes()[..], &(low + length).to_be_bytes()[..]);
        for bounds in
            [(Bound::Included(low), Bound::Excluded(high)), (Bound::Excluded(low), Bound::Included(high))]
        {
            let expected = keys.iter().filter(|key| lies_between(*key, bounds));
            let found = map.range(bounds).map(|(key, _)| key);
            assert!(found.clone().eq(expected.clone()) && found.rev().eq(expected.rev()), "{bounds:?}");
        }
    }
}

#[test]
fn the_records_of_a_prefix_are_found_across_leaves() {
    let (mut map, row) = (OrderedMap::new(), RowRef::new(1, None, &[0; 500]));
    let keys_of = |first: u8| (0..first % 20).map(move |second| [first, second]);
    (0..=u8::MAX).flat_map(keys_of).for_each(|key| drop(map.insert(&key, row)));
    for first in 0..=u8::MAX {
        assert!(map.with_prefix(&[first]).map(|(key, _)| key).eq(keys_of(first)), "{first}");
    }
}

#[test]
fn ends_of_an_empty_map_are_none() {
    let map = OrderedMap::new();
    assert_eq!(map.iter().next(), None);
    assert_eq!(map.iter().next_back(), None);
    assert_eq!(map.get(b""), None);
    assert_eq!(map.range((Bound::Excluded(b"a"), Bound::Excluded(b"a"))).next(), None);
}
