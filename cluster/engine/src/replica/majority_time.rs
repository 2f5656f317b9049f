//! The time of day by the clocks of a majority of the voters.

use std::cmp::Reverse;
use std::time::Instant;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use litemap::LiteMap;
use tabularaft_schema::NodeId;

use super::Replica;
use crate::base::clocks::MajorityTime;
use crate::base::runtime::{self, Boxed};
use crate::rpc::message::{Answer, Call};
use crate::voters::Voters;

const ANSWER_MS: u64 = 1_000;
/// How long the other voters get once a majority has answered. They matter if a clock of that majority is behind.
const STRAGGLERS_MS: u64 = 150;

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
        let voters = Voters::applied_in(&replica.store.view());
        let mut asking: FuturesUnordered<_> =
            voters.all().into_iter().map(|voter| read_clock(replica, voter)).collect();

        let mut readings = LiteMap::<NodeId, ClockReading>::new();
        while !voters.has_majority(|voter| readings.contains_key(&voter)) {
            readings.extend(asking.next().await?);
        }
        let deadline = runtime::after(runtime::ms(STRAGGLERS_MS));
        while let Some(Some(reading)) = runtime::until(deadline, asking.next()).await {
            readings.extend(reading);
        }

        let now = runtime::now();
        let at_least = |voter| readings.get(&voter).map(|clock| clock.continued(clock.answered_at, now));
        let at_most = |voter| readings.get(&voter).map(|clock| Reverse(clock.continued(clock.asked_at, now)));
        Some(MajorityTime {
            earliest_unix_ms: voters.reached_by_majority(at_least)?,
            latest_unix_ms: voters.reached_by_majority(at_most)?.0,
        })
    })
}

async fn read_clock(replica: &Replica, voter: NodeId) -> Option<(NodeId, ClockReading)> {
    let asked_at = runtime::now();
    let unix_ms = time_of(replica, voter).await?;
    Some((voter, ClockReading { unix_ms, asked_at, answered_at: runtime::now() }))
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
