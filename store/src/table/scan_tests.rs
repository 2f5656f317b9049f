//! Scans through overlays against a sorted map, with clones that go separate ways. A whole overlay stands for the disk.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};

use proptest::prelude::*;

use super::bounds::ALL_KEYS;
use super::disk_records::DiskRecords;
use super::record_change::RecordChange;
use super::row::RowRef;

const KEYS: u16 = 300;

thread_local! {
    static STEPS: Cell<usize> = const { Cell::new(0) };
}

/// A scan has met a deleted record.
pub(super) fn count_step() {
    STEPS.set(STEPS.get() + 1);
}

#[derive(Clone)]
struct Version {
    records: DiskRecords,
    model: BTreeMap<u16, u64>,
}

impl Version {
    fn filled(keys: u16) -> Self {
        let mut version = Self { records: DiskRecords::empty(), model: BTreeMap::new() };
        (0..keys).for_each(|key| version.put(key, 0));
        version.records.freeze();
        version
    }

    fn put(&mut self, key: u16, number: u64) {
        let row = RowRef::new(number, None, &[]);
        self.records.apply(RecordChange::Put { key: &key.to_be_bytes(), row }).unwrap();
        self.model.insert(key, number);
    }

    fn delete(&mut self, keys: impl IntoIterator<Item = u16>) {
        for key in keys {
            self.records.apply(RecordChange::Delete { key: &key.to_be_bytes() }).unwrap();
            self.model.remove(&key);
        }
    }

    fn check(&self, from: u16, reverse: bool, limit: usize) {
        let start = from.to_be_bytes();
        let bounds = (Bound::Included(&start[..]), Bound::Unbounded);
        let found = self.records.range(bounds, reverse, Some(limit)).map(Result::unwrap);
        let found: Vec<_> = found.map(|record| (number_of(record.key()), record.version())).collect();

        let mut expected: Vec<_> = self.model.range(from..).map(|(key, number)| (*key, *number)).collect();
        if reverse {
            expected.reverse();
        }
        expected.truncate(limit);
        assert_eq!(found, expected);
    }

    fn check_visit(&self) {
        let mut found = Vec::new();
        let visited = self.records.visit(ALL_KEYS, &mut |key, row| {
            found.push((number_of(key), row.version()));
            ControlFlow::Continue(())
        });
        visited.unwrap();
        assert_eq!(found, Vec::from_iter(self.model.clone()));
    }

    fn steps_to_head(&self, reverse: bool) -> usize {
        STEPS.set(0);
        self.check(0, reverse, 1);
        STEPS.get()
    }
}

fn number_of(key: &[u8]) -> u16 {
    u16::from_be_bytes(key.try_into().unwrap())
}

#[derive(Debug, Clone)]
enum Event {
    Put(u16),
    Delete { from: u16, count: u16 },
    Clear,
    Clone,
    Scan { from: u16, reverse: bool, limit: usize },
}

fn any_event() -> impl Strategy<Value = Event> {
    let scan = (0..KEYS, any::<bool>(), prop_oneof![Just(1), Just(usize::MAX)]);
    prop_oneof![
        10 => (0..KEYS).prop_map(Event::Put),
        15 => (0..KEYS, prop_oneof![1..4_u16, 20..70_u16]).prop_map(|(from, count)| Event::Delete { from, count }),
        1 => Just(Event::Clear),
        10 => Just(Event::Clone),
        20 => scan.prop_map(|(from, reverse, limit)| Event::Scan { from, reverse, limit }),
    ]
}

proptest! {
    #[test]
    fn no_version_uses_a_gap_of_a_newer_version_or_of_a_fork(
        events in prop::collection::vec((any_event(), prop_oneof![Just(0), 0..8_usize]), 1..80),
    ) {
        let mut versions = vec![Version::filled(KEYS)];
        for (number, (event, which)) in (1..).zip(events) {
            let which = which % versions.len();
            let version = &mut versions[which];
            match event {
                Event::Put(key) => version.put(key, number),
                Event::Delete { from, count } => version.delete(from..from + count),
                Event::Clear => {
                    version.records.apply(RecordChange::Clear).unwrap();
                    version.model.clear();
                }
                Event::Clone => versions.push(versions[which].clone()),
                Event::Scan { from, reverse, limit } => version.check(from, reverse, limit),
            }
        }
        versions.iter().chain(versions.iter().rev()).for_each(Version::check_visit);
    }
}

#[test]
fn the_head_of_a_queue_takes_few_steps_also_in_views_that_lag_behind() {
    for reverse in [false, true] {
        let mut queue = Version::filled(2_000);
        let mut views = vec![queue.clone()];
        for taken in 0..1_500 {
            queue.delete([if reverse { 1_999 - taken } else { taken }]);
            assert!(queue.steps_to_head(reverse) <= 32);
            views.push(queue.clone());
        }
        assert!(views.iter().all(|view| view.steps_to_head(reverse) <= 32));
    }
}

#[test]
fn a_gap_that_is_found_late_serves_newer_views_and_an_old_view_pays_once() {
    let mut table = Version::filled(2_000);
    table.delete(0..500);
    let oldest = table.clone();
    table.delete(500..1_000);
    let older = table.clone();
    table.delete([1_000]);

    assert_eq!([older.steps_to_head(false), table.steps_to_head(false)], [1_000, 2]);
    assert_eq!([oldest.steps_to_head(false), oldest.steps_to_head(false)], [500, 1]);
    assert_eq!(older.steps_to_head(false), 1);
}

#[test]
fn gaps_count_as_memory_of_their_overlay() {
    let mut table = Version::filled(2_000);
    table.delete((0..2_000).filter(|key| key % 40 != 0));
    let before = table.records.heap_bytes();
    table.check_visit();
    assert!(table.records.heap_bytes() > before);
}
