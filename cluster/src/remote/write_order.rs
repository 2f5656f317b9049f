//! Numbers a client's writes, so that a leader can refuse those that the client has given up; see `engine/write/client_order.rs`.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use tabularaft_engine::base::runtime;
use tabularaft_engine::write::WriteStamp;

/// One caller: a client or a node, with the clients that it has made for its shards.
#[derive(Default)]
struct WriteNumbers {
    client: OnceLock<u64>,
    next: AtomicU64,
    /// Above the number of each write that was given up.
    floor: AtomicU64,
}

/// The writes of one caller to one cluster.
#[derive(Default)]
pub(super) struct WriteOrder {
    numbers: Arc<WriteNumbers>,
    /// The highest floor that an acknowledged write has carried.
    acknowledged_floor: AtomicU64,
}

/// A write on its way. It counts as given up unless its outcome is known when it is dropped.
pub(super) struct StampedWrite<'a> {
    order: &'a WriteOrder,
    pub(super) stamp: WriteStamp,
    is_known: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WriteEnd {
    Acknowledged,
    NotApplied,
    Unknown,
}

impl WriteOrder {
    /// The same caller, for another link.
    pub(super) fn for_another_link(&self) -> Self {
        Self { numbers: Arc::clone(&self.numbers), acknowledged_floor: AtomicU64::new(0) }
    }

    pub(super) fn stamp(&self) -> StampedWrite<'_> {
        let client = *self.numbers.client.get_or_init(runtime::random_u64);
        // The floor comes first, so that it is not above the number.
        let floor = self.numbers.floor.load(Ordering::SeqCst);
        let number = self.numbers.next.fetch_add(1, Ordering::SeqCst);

        let floor = (floor > self.acknowledged_floor.load(Ordering::SeqCst)).then_some(floor);
        StampedWrite { order: self, stamp: WriteStamp { client, number, floor }, is_known: false }
    }
}

impl StampedWrite<'_> {
    pub(super) fn end(mut self, outcome: WriteEnd) {
        self.is_known = outcome != WriteEnd::Unknown;
        if let Some(floor) = self.stamp.floor.filter(|_| outcome == WriteEnd::Acknowledged) {
            self.order.acknowledged_floor.fetch_max(floor, Ordering::SeqCst);
        }
    }
}

impl Drop for StampedWrite<'_> {
    fn drop(&mut self) {
        if !self.is_known {
            self.order.numbers.floor.fetch_max(self.stamp.number + 1, Ordering::SeqCst);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(order: &WriteOrder, outcome: WriteEnd) -> Option<u64> {
        let write = order.stamp();
        let floor = write.stamp.floor;
        write.end(outcome);
        floor
    }

    #[test]
    fn each_link_carries_a_floor_until_one_of_its_writes_is_acknowledged() {
        let order = WriteOrder::default();
        let other = order.for_another_link();

        assert_eq!(write(&order, WriteEnd::Unknown), None);
        assert_eq!(write(&order, WriteEnd::NotApplied), Some(1));
        assert_eq!(write(&order, WriteEnd::Acknowledged), Some(1));
        assert_eq!(write(&order, WriteEnd::Acknowledged), None);
        assert_eq!(write(&other, WriteEnd::Acknowledged), Some(1));

        drop(other.stamp());
        assert_eq!(write(&order, WriteEnd::Acknowledged), Some(6));
    }
}
