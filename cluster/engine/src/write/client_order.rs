//! Keeps a client's write from taking effect after the client has given it up and written again; see decision 0052.
//!
//! A client numbers its writes. After an unknown outcome its writes carry a *floor*, until one of them is acknowledged:
//!
//! ```text
//! the client                                  the leader
//! sends write 7 to a follower that hangs
//! gives 7 up, and sends write 8 with floor 8  accepts 8, and notes the floor
//!                                             gets 7 from the follower, and refuses it
//! ```
//!
//! Floors are kept only in memory. So a leader refuses each write whose client has seen nothing of the log since the floors
//! began. A client that still waits for a refused write repeats the write, with a new number and a newer position.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};
use tabularaft_store::Position;

use crate::base::simulation;

/// About 2 MB. With one more client, all floors give way to one floor for all clients.
const CLIENTS_MAX: usize = 65_536;

/// The place of a write among the writes of its client.
///
/// Wire format: the order of the fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteStamp {
    /// Drawn at random by the client.
    pub client: u64,
    pub number: u64,
    /// No write with a lower number may follow this write.
    pub floor: Option<u64>,
}

/// The floors that the leader of one term has noted.
pub(super) struct ClientFloors {
    /// A client that has seen less may have a floor that is not in `by_client`.
    complete_from: Position,
    by_client: HashMap<u64, u64>,
}

impl ClientFloors {
    pub(super) fn new(term: u64) -> Self {
        Self { complete_from: Position::new(term, 0), by_client: HashMap::new() }
    }

    pub(super) fn admit(&self, seen: Position, stamp: WriteStamp) -> bool {
        if self.by_client.get(&stamp.client).is_some_and(|floor| stamp.number < *floor) {
            simulation::mark!("write below its client's floor");
            return false;
        }
        seen >= self.complete_from
    }

    /// Notes the floor of a write that is accepted. No client has seen more than `last_index`, and the write's own entry
    /// gives the clients a newer position.
    pub(super) fn raise(&mut self, stamp: WriteStamp, last_index: impl FnOnce() -> u64) {
        let Some(floor) = stamp.floor else { return };
        let known = self.by_client.entry(stamp.client).or_default();
        *known = floor.max(*known);

        if self.by_client.len() > CLIENTS_MAX {
            self.by_client.clear();
            self.complete_from.index = last_index() + 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stamp(client: u64, number: u64, floor: Option<u64>) -> WriteStamp {
        WriteStamp { client, number, floor }
    }

    #[test]
    fn a_floor_refuses_the_earlier_writes_of_its_client_alone_and_never_falls() {
        let seen = Position::new(3, 10);
        let mut floors = ClientFloors::new(3);
        floors.raise(stamp(1, 8, Some(8)), || 10);
        floors.raise(stamp(1, 9, Some(2)), || 10);

        assert!(!floors.admit(seen, stamp(1, 7, None)));
        assert!(floors.admit(seen, stamp(1, 8, None)));
        assert!(floors.admit(seen, stamp(2, 7, None)));
        assert!(!floors.admit(Position::new(2, 99), stamp(2, 7, None)), "the former leader had the floors");
    }

    #[test]
    fn a_write_stays_refused_after_the_eviction_of_its_floor() {
        let mut floors = ClientFloors::new(3);
        for client in 0..=CLIENTS_MAX as u64 {
            floors.raise(stamp(client, 8, Some(8)), || 50);
        }

        assert!(floors.by_client.is_empty());
        assert!(!floors.admit(Position::new(3, 50), stamp(1, 7, None)));
        assert!(floors.admit(Position::new(3, 51), stamp(1, 9, None)));
    }
}
