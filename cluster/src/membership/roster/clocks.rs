//! The members' clocks: the time that a majority of the voters has, and the members that differ from that time.

use std::time::Duration;

use tabularaft_engine::base::clocks::{CLOCK_TOLERANCE_MS, MajorityTime};
use tabularaft_engine::base::text::duration_text;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::raft::voters_of;
use tabularaft_engine::replica::majority_time;
use tabularaft_schema::__private::LeanSort;
use tabularaft_store::View;

use super::details::Reported;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;

/// # The time of day
impl Node {
    /// The time of day by a majority of the voters' clocks, for deadlines that one wrong clock must not shorten.
    ///
    /// Each call asks all voters. If you need the time often, call this method once a second, and add the elapsed time of an
    /// [`Instant`](std::time::Instant). The time jumps, also backwards, when a majority of the clocks is set. With one voter,
    /// the time is that voter's. With two voters, each clock gives one bound.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// let deadline_ms = node.majority_time().await?.latest_unix_ms + 3_600_000;
    ///
    /// // Later, on any node.
    /// let has_expired = deadline_ms <= node.majority_time().await?.earliest_unix_ms;
    /// assert!(!has_expired);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// [`ReadError::NoLeader`] if no majority of the voters answers.
    /// [`ReadError::Stopped`] while the node restarts, or is in no cluster.
    ///
    /// # Cancel safety
    ///
    /// Cancel-safe: the call changes nothing.
    pub async fn majority_time(&self) -> Result<MajorityTime, ReadError> {
        yield_if_retryable(async {
            let replica = self.inner.replica().ok_or(ReadError::Stopped)?;
            majority_time::read(&replica).await.ok_or(ReadError::NoLeader)
        })
        .await
    }
}

/// One line for each member whose clock differs from the middle clock of the voters that have answered.
pub(crate) fn warnings(view: &View, members: &[Reported]) -> Vec<String> {
    let voters = voters_of(view);
    let of_voters = members.iter().filter(|member| member.of.is_some_and(|of| voters.contains_key(&of.node)));
    let mut offsets_ms: Vec<i64> = of_voters.filter_map(|voter| voter.clock_ahead_ms).collect();
    offsets_ms.lean_sort();

    let Some(&middle_ms) = offsets_ms.get(offsets_ms.len() / 2) else { return Vec::new() };
    let middle = members.iter().find(|member| member.clock_ahead_ms == Some(middle_ms));
    members.iter().filter_map(|member| warning(member, middle?)).collect()
}

fn warning(member: &Reported, middle: &Reported) -> Option<String> {
    let ahead_ms = member.clock_ahead_ms?.saturating_sub(middle.clock_ahead_ms?);
    let direction = if ahead_ms > 0 { "ahead of" } else { "behind" };
    (ahead_ms.unsigned_abs() >= CLOCK_TOLERANCE_MS).then(|| {
        format!(
            "the clock of {} is {} {direction} the clock of {}; check the NTP clients of both machines",
            member.details.name,
            duration_text(Duration::from_millis(ahead_ms.unsigned_abs())),
            middle.details.name
        )
    })
}
