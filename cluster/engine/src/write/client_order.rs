//! Keeps a client's write from taking effect after the client has given it up and gone on; see decision 0052.
//!
//! A client numbers its writes. After an unknown outcome, the client names the write to the leader before its next call:
//!
//! ```text
//! the client                                  the leader
//! sends write 7 to a follower that hangs
//! gives 7 up, and says so                     notes 7
//! sends write 8                               accepts 8
//!                                             gets 7 from the follower, and refuses it
//! ```
//!
//! The notes are kept only in memory. So a leader refuses each write whose client has seen nothing of the log since the notes
//! began. A client that still waits for a refused write repeats the write, with a new number and a newer position.

use std::collections::{BTreeSet, HashMap};

use serde::{Deserialize, Serialize};
use tabularaft_store::Position;

use crate::base::simulation;

/// About 3 MB. With one more client, all notes give way to one position for all clients.
const CLIENTS_MAX: usize = 65_536;
/// The same for the numbers that all clients together have above their floors.
const NUMBERS_MAX: usize = 256 * 1024;
/// The most numbers above its floor that a client names.
pub const GIVEN_UP_MAX: usize = 4_096;

/// The place of a write among the writes of its client.
///
/// Wire format: the order of the fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteStamp {
    /// Drawn at random by the client.
    pub client: u64,
    pub number: u64,
}

/// The writes for which a client no longer waits.
///
/// Wire format: the order of the fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenUpNumbers {
    pub client: u64,
    /// All lower numbers belong to such writes.
    pub floor: u64,
    /// The further numbers, of writes that began after a write for which the client still waits.
    pub above_floor: Vec<u64>,
}

/// What the leader of one term has noted.
pub(super) struct ClientFloors {
    /// A client that has seen less may have given up a write that is not in `by_client`.
    complete_from: Position,
    by_client: HashMap<u64, RefusedNumbers>,
    /// Of all clients, above their floors.
    numbers: usize,
}

#[derive(Default)]
struct RefusedNumbers {
    floor: u64,
    above_floor: BTreeSet<u64>,
}

impl ClientFloors {
    pub(super) fn new(term: u64) -> Self {
        Self { complete_from: Position::new(term, 0), by_client: HashMap::new(), numbers: 0 }
    }

    pub(super) fn admit(&self, seen: Position, WriteStamp { client, number, .. }: WriteStamp) -> bool {
        let refused = self.by_client.get(&client);
        if refused.is_some_and(|refused| number < refused.floor || refused.above_floor.contains(&number)) {
            simulation::mark!("write below its client's floor");
            return false;
        }
        seen >= self.complete_from
    }

    /// Notes these numbers. No client has seen more than `last_index`. Returns whether a new entry must follow, which gives
    /// the clients a position that this leader accepts.
    pub(super) fn note(&mut self, given_up: &GivenUpNumbers, last_index: impl FnOnce() -> u64) -> bool {
        let refused = self.by_client.entry(given_up.client).or_default();
        self.numbers -= refused.above_floor.len();
        refused.floor = refused.floor.max(given_up.floor);
        refused.above_floor.extend(&given_up.above_floor);
        refused.above_floor = refused.above_floor.split_off(&refused.floor);
        self.numbers += refused.above_floor.len();

        let is_full = self.by_client.len() > CLIENTS_MAX || self.numbers > NUMBERS_MAX;
        if is_full {
            (self.by_client, self.numbers) = Default::default();
            self.complete_from.index = last_index() + 1;
        }
        is_full
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stamp(client: u64, number: u64) -> WriteStamp {
        WriteStamp { client, number }
    }

    fn given_up(client: u64, floor: u64, above_floor: &[u64]) -> GivenUpNumbers {
        GivenUpNumbers { client, floor, above_floor: above_floor.to_vec() }
    }

    #[test]
    fn only_the_named_writes_of_one_client_are_refused_and_stay_refused() {
        let seen = Position::new(3, 10);
        let mut floors = ClientFloors::new(3);
        floors.note(&given_up(1, 8, &[10]), || 10);
        floors.note(&given_up(1, 2, &[12]), || 10);

        let admitted: Vec<_> = (6..14).filter(|number| floors.admit(seen, stamp(1, *number))).collect();
        assert_eq!(admitted, [8, 9, 11, 13]);
        assert!(floors.admit(seen, stamp(2, 7)));
        assert!(!floors.admit(Position::new(2, 99), stamp(2, 7)), "the former leader had the notes");

        floors.note(&given_up(1, 11, &[]), || 10);
        assert_eq!(floors.numbers, 1);
    }

    #[test]
    fn a_write_stays_refused_after_the_eviction_of_its_note() {
        let many: Vec<u64> = (9..9 + GIVEN_UP_MAX as u64).collect();
        for (clients, above_floor) in [(CLIENTS_MAX, &[][..]), (NUMBERS_MAX / GIVEN_UP_MAX, &many)] {
            let mut floors = ClientFloors::new(3);
            let evicted =
                (0..=clients as u64).find(|client| floors.note(&given_up(*client, 8, above_floor), || 50));

            assert_eq!(evicted, Some(clients as u64));
            assert!(floors.by_client.is_empty());
            assert!(!floors.admit(Position::new(3, 50), stamp(1, 7)));
            assert!(floors.admit(Position::new(3, 51), stamp(1, 8)));
        }
    }
}
