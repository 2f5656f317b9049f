//! The time of day by the clocks of a majority of the voters.

use std::time::Instant;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tabularaft_schema::__private::LeanSort;

use super::Replica;
use crate::base::runtime::{self, Boxed};
use crate::raft::voters_of;
use crate::rpc::message::{Answer, Call};

const ANSWER_MS: u64 = 1_000;
/// How long the other voters get once a majority has answered. They matter if a clock of that majority is behind.
const STRAGGLERS_MS: u64 = 150;

/// The time of day by the voters' clocks, in milliseconds since 1970.
///
/// The true time lies between the two bounds, unless most of the voters' clocks are wrong. The bounds usually differ by a round
/// trip. They are far apart if the clocks that have answered do not decide the time: for example, one of three voters is down, and
/// the other two disagree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct MajorityTime {
    /// A majority of the clocks has passed this time. Compare a deadline with this bound.
    pub earliest_unix_ms: u64,
    /// A majority of the clocks has not passed this time. Compute a deadline from this bound.
    pub latest_unix_ms: u64,
}

/// A clock has shown `unix_ms` between two moments.
struct ClockReading {
    unix_ms: u64,
    asked_at: Instant,
    answered_at: Instant,
}

impl ClockReading {
    fn continued(&self, from: Instant, now: Instant) -> u64 {
        self.unix_ms.saturating_add((now - from).as_millis() as u64)
    }
}

/// `None` if no majority of the voters answers.
pub fn read(replica: &Replica) -> Boxed<'_, Option<MajorityTime>> {
    runtime::boxed(async move {
        let voters = voters_of(&replica.store.view());
        let majority = voters.len() / 2 + 1;
        let mut asking: FuturesUnordered<_> =
            voters.into_keys().map(|voter| read_clock(replica, voter)).collect();

        let mut readings = Vec::new();
        while readings.len() < majority {
            readings.extend(asking.next().await?);
        }
        let deadline = runtime::after(runtime::ms(STRAGGLERS_MS));
        while let Some(Some(reading)) = runtime::until(deadline, asking.next()).await {
            readings.extend(reading);
        }

        let now = runtime::now();
        let mut at_least: Vec<_> =
            readings.iter().map(|clock| clock.continued(clock.answered_at, now)).collect();
        let mut at_most: Vec<_> = readings.iter().map(|clock| clock.continued(clock.asked_at, now)).collect();
        at_least.lean_sort();
        at_most.lean_sort();
        Some(MajorityTime {
            earliest_unix_ms: *at_least.get(readings.len() - majority)?,
            latest_unix_ms: *at_most.get(majority - 1)?,
        })
    })
}

async fn read_clock(replica: &Replica, voter: u64) -> Option<ClockReading> {
    let asked_at = runtime::now();
    let unix_ms = time_of(replica, voter).await?;
    Some(ClockReading { unix_ms, asked_at, answered_at: runtime::now() })
}

async fn time_of(replica: &Replica, voter: u64) -> Option<u64> {
    if voter == replica.node() {
        return Some(runtime::unix_ms());
    }
    let address = replica.peers.address_of(voter)?;
    match replica.peers.call_within(&address, &Call::Time, replica.config.patience_ms(ANSWER_MS)).await {
        Ok(Answer::Time { node, unix_ms }) if node == voter => Some(unix_ms),
        _ => None,
    }
}
