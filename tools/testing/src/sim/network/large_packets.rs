//! Links that drop full-sized packets and carry small ones, as with a wrong MTU.

use std::collections::{BTreeMap, BTreeSet};

use super::{Host, Stage, UNACKNOWLEDGED_MS, Wires};
use crate::sim::packet::Event;

/// The largest packet that such a link carries.
const PACKET_BYTES_MAX: usize = 1_400;

#[derive(Default)]
pub(super) struct LargePackets {
    /// From which machine to which they are dropped.
    dropped: BTreeSet<(Host, Host)>,
    /// The ends of connections that wait for a dropped packet, and since when. TCP delivers nothing behind it.
    waiting: BTreeMap<(u64, usize), u64>,
}

impl LargePackets {
    /// Whether the packet is dropped, or follows a dropped one.
    pub(super) fn hold(&mut self, way: (Host, Host), event: &Event, now_ms: u64) -> bool {
        let end = (event.connection, event.to);
        if self.dropped.contains(&way) && event.what.bytes() > PACKET_BYTES_MAX {
            self.waiting.entry(end).or_insert(now_ms);
        }

        self.waiting.contains_key(&end)
    }
}

impl Wires {
    /// Drops the large packets that `from` sends to `to`, until [`Wires::heal`].
    pub fn drop_large_packets(&mut self, from: Host, to: Host) {
        self.large_packets.dropped.insert((from, to));
    }

    /// Breaks the connections whose sender has repeated a dropped packet for too long.
    pub(super) fn give_up_large_packets(&mut self) {
        let waiting = self.large_packets.waiting.iter();
        let overdue = waiting.filter(|(_, since_ms)| self.now_ms == *since_ms + UNACKNOWLEDGED_MS);
        let connections: Vec<u64> = overdue.map(|((connection, _), _)| *connection).collect();

        for connection in connections {
            let ends = self.connections.get_mut(&connection).into_iter().flatten();
            for end in ends.filter(|end| end.stage != Stage::Gone) {
                end.become_and_wake(Stage::Broken);
            }
        }
    }
}
