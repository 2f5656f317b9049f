//! How far a client is from each voter, so that it reads at a near voter. It does no I/O: the watcher drives it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use litemap::LiteMap;

/// A voter is near if it answers within twice the time of the nearest voter, and this much more. Reads are spread over
/// the near voters, which the noise of a measurement must not prevent.
const NOISE: Duration = Duration::from_millis(5);
const REMEASURE_AFTER: Duration = Duration::from_secs(600);
/// A program is often busy while it starts, so a first measurement that shows a distance is repeated soon.
const CONFIRM_AFTER: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct VoterDistances(LiteMap<Arc<str>, Distance>);

struct Distance {
    round_trip: Option<Duration>,
    due_at: Instant,
    is_being_measured: bool,
}

impl VoterDistances {
    /// Those of the serving voters that are to be measured now. A voter that has been away is measured again.
    pub(super) fn begin_measuring(&mut self, mut voters: Vec<Arc<str>>, now: Instant) -> Vec<Arc<str>> {
        self.0.retain(|address, _| voters.contains(address));
        if voters.len() < 2 {
            return Vec::new();
        }

        voters.retain(|voter| self.0.get(voter).is_none_or(|known| now >= known.due_at));
        for voter in &voters {
            let round_trip = self.round_trip(voter);
            self.0.insert(
                Arc::clone(voter),
                Distance { round_trip, due_at: now + REMEASURE_AFTER, is_being_measured: true },
            );
        }
        voters
    }

    pub(super) fn note(&mut self, voter: &str, round_trip: Duration, now: Instant) {
        if let Some(distance) = self.0.get_mut(voter) {
            if distance.round_trip.replace(round_trip).is_none() && round_trip > NOISE {
                distance.due_at = now + CONFIRM_AFTER;
            }
            distance.is_being_measured = false;
        }
    }

    pub(super) fn is_being_measured(&self, voter: &str) -> bool {
        self.0.get(voter).is_some_and(|distance| distance.is_being_measured)
    }

    /// False until the voter is measured.
    pub(super) fn is_far(&self, voter: &str) -> bool {
        let nearest = self.0.values().filter_map(|distance| distance.round_trip).min();
        self.round_trip(voter).zip(nearest).is_some_and(|(own, nearest)| own > 2 * nearest + NOISE)
    }

    fn round_trip(&self, voter: &str) -> Option<Duration> {
        self.0.get(voter)?.round_trip
    }
}
