//! Numbers a client's writes, so that a leader can refuse those that the client has given up; see `engine/write/client_order.rs`.

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::write::{GIVEN_UP_MAX, GivenUpNumbers, WriteStamp};

/// One caller: a client or a node, with the clients that it has made for its shards.
#[derive(Default)]
struct Caller {
    client: OnceLock<u64>,
    /// How many writes were given up. It changes under the lock of `numbers`.
    given_up_count: AtomicU64,
    numbers: Mutex<WriteNumbers>,
}

#[derive(Default)]
struct WriteNumbers {
    next: u64,
    /// Ascending. Most writes end in their order, at the front.
    awaited: VecDeque<u64>,
    /// Above the number of each write that was given up.
    above_given_up: u64,
    /// No lower number is awaited, unless more than [`GIVEN_UP_MAX`] later writes were given up.
    floor: u64,
    /// The writes from the floor on that were given up, each with the count of the writes that were given up before.
    given_up: BTreeMap<u64, u64>,
}

/// The writes of one caller to one cluster.
#[derive(Default)]
pub(super) struct WriteOrder {
    caller: Arc<Caller>,
    /// How many of the writes that were given up this cluster's leader has noted.
    settled_count: AtomicU64,
}

/// A write on its way. It counts as given up unless its outcome is known when it is dropped.
pub(super) struct StampedWrite<'a> {
    caller: &'a Caller,
    pub(super) stamp: WriteStamp,
    pub(super) is_known: bool,
}

/// What a leader has to note, so that no write which was given up so far can follow.
pub(super) struct Unsettled {
    count: u64,
    pub(super) numbers: GivenUpNumbers,
}

impl WriteOrder {
    /// The same caller, for another link.
    pub(super) fn for_another_link(&self) -> Self {
        Self { caller: Arc::clone(&self.caller), settled_count: AtomicU64::new(0) }
    }

    pub(super) fn stamp(&self) -> StampedWrite<'_> {
        let mut numbers = self.caller.numbers.lock();
        let number = numbers.next;
        numbers.next += 1;
        numbers.awaited.push_back(number);

        let stamp = WriteStamp { client: self.caller.id(), number };
        StampedWrite { caller: &self.caller, stamp, is_known: false }
    }

    pub(super) fn is_settled(&self) -> bool {
        self.settled_count.load(Ordering::Acquire) == self.caller.given_up_count.load(Ordering::Acquire)
    }

    pub(super) fn unsettled(&self) -> Unsettled {
        let settled_count = self.settled_count.load(Ordering::Acquire);
        let mut numbers = self.caller.numbers.lock();
        numbers.raise_floor();

        let unsettled = numbers.given_up.iter().filter(|(_, earlier)| **earlier >= settled_count);
        let above_floor = unsettled.map(|(number, _)| *number).collect();
        Unsettled {
            count: self.caller.given_up_count.load(Ordering::Acquire),
            numbers: GivenUpNumbers { client: self.caller.id(), floor: numbers.floor, above_floor },
        }
    }

    pub(super) fn note_settled(&self, settled: &Unsettled) {
        self.settled_count.fetch_max(settled.count, Ordering::AcqRel);
    }
}

impl Caller {
    fn id(&self) -> u64 {
        *self.client.get_or_init(runtime::random_u64)
    }
}

impl WriteNumbers {
    fn raise_floor(&mut self) {
        let oldest_awaited = self.awaited.front().copied().unwrap_or(u64::MAX);
        self.floor = self.floor.max(self.above_given_up.min(oldest_awaited));

        while let Some((&lowest, _)) = self.given_up.first_key_value()
            && (lowest < self.floor || self.given_up.len() > GIVEN_UP_MAX)
        {
            self.floor = self.floor.max(lowest + 1);
            self.given_up.pop_first();
        }
    }
}

impl Drop for StampedWrite<'_> {
    fn drop(&mut self) {
        let number = self.stamp.number;
        let mut numbers = self.caller.numbers.lock();
        if let Ok(position) = numbers.awaited.binary_search(&number) {
            numbers.awaited.remove(position);
        }
        if self.is_known {
            return;
        }

        numbers.given_up.insert(number, self.caller.given_up_count.fetch_add(1, Ordering::AcqRel));
        numbers.above_given_up = numbers.above_given_up.max(number + 1);
        numbers.raise_floor();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settle(order: &WriteOrder) -> (u64, Vec<u64>) {
        let unsettled = order.unsettled();
        order.note_settled(&unsettled);
        (unsettled.numbers.floor, unsettled.numbers.above_floor)
    }

    #[test]
    fn each_link_names_a_write_that_was_given_up_once_and_spares_the_awaited_ones() {
        let order = WriteOrder::default();
        let other = order.for_another_link();
        drop(order.stamp());
        let mut awaited = order.stamp();
        drop(order.stamp());

        assert_eq!(settle(&order), (1, vec![2]));
        assert!(order.is_settled() && !other.is_settled());

        drop(order.stamp());
        assert_eq!(settle(&order), (1, vec![3]));
        assert_eq!(settle(&other), (1, vec![2, 3]));

        awaited.is_known = true;
        drop(awaited);
        assert!(order.is_settled());
        assert_eq!(settle(&order), (4, vec![]));
    }

    #[test]
    fn beyond_the_limit_the_floor_passes_an_awaited_write() {
        let order = WriteOrder::default();
        let _awaited = order.stamp();
        (0..=GIVEN_UP_MAX).for_each(|_| drop(order.stamp()));

        let (floor, above_floor) = settle(&order);
        assert_eq!((floor, above_floor.len()), (2, GIVEN_UP_MAX));
    }
}
