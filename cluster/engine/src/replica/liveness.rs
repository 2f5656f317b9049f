//! Which members the leader considers down, because it has not heard from them for the grace period.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use litemap::LiteMap;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeId;

/// A leader that has not checked for this long was paused itself, so the grace period of the other members starts
/// again.
const OWN_ABSENCE: Duration = Duration::from_secs(5);

/// A pure core: the times of last contact go in, unreachable members come out.
#[derive(Debug, Default)]
pub struct Liveness {
    watch: Option<Watch>,
}

/// An unbroken period in which this node has led and checked.
#[derive(Debug, Clone, Copy)]
struct Watch {
    term: u64,
    since: Instant,
    looked: Instant,
}

impl Liveness {
    /// This node does not lead, or no majority follows it: it knows nothing about the others.
    pub fn not_leading(&mut self) {
        self.watch = None;
    }

    /// This node leads in `term`, and last heard from the other members at these times (`None`: never in this
    /// term). Returns the members that it has not heard from for `grace`; none until it has led and checked for
    /// that long itself.
    pub fn observe(
        &mut self,
        now: Instant,
        term: u64,
        heard: &LiteMap<NodeId, Option<Instant>>,
        grace: Duration,
    ) -> BTreeSet<NodeId> {
        let unbroken = |watch: &Watch| watch.term == term && now.duration_since(watch.looked) < OWN_ABSENCE;
        let since = self.watch.filter(unbroken).map_or(now, |watch| watch.since);
        self.watch = Some(Watch { term, since, looked: now });
        let unreachable = |at: &Option<Instant>| {
            let last = at.map_or(since, |at| at.max(since));
            now.duration_since(last) >= grace
        };
        heard.iter().filter(|(_, at)| unreachable(at)).map(|(node, _)| *node).lean_collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::runtime;

    const GRACE: Duration = Duration::from_secs(60);

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// A leader that has checked each second from `from` to `to`, and has never heard from node 2, always from
    /// node 3.
    fn looked(liveness: &mut Liveness, began: Instant, from: u64, to: u64, term: u64) -> BTreeSet<NodeId> {
        let mut unreachable = BTreeSet::new();
        for second in from..=to {
            let now = began + seconds(second);
            let heard = LiteMap::from_iter([(2, None), (3, Some(now))]);
            unreachable = liveness.observe(now, term, &heard, GRACE);
        }
        unreachable
    }

    #[test]
    fn a_member_is_silent_once_the_leader_has_not_heard_of_it_for_the_grace_period() {
        let (mut liveness, began) = (Liveness::default(), runtime::now());
        assert!(looked(&mut liveness, began, 0, 59, 1).is_empty());
        assert_eq!(looked(&mut liveness, began, 60, 60, 1), BTreeSet::from([2]));
        let now = began + seconds(61);
        let back = LiteMap::from_iter([(2, Some(now)), (3, Some(now))]);
        assert!(liveness.observe(now, 1, &back, GRACE).is_empty());
    }

    #[test]
    fn a_new_leader_waits_for_the_whole_period_itself() {
        let (mut liveness, began) = (Liveness::default(), runtime::now());
        looked(&mut liveness, began, 0, 100, 1);
        assert!(looked(&mut liveness, began, 101, 160, 2).is_empty(), "another term");
        liveness.not_leading();
        assert!(looked(&mut liveness, began, 161, 220, 2).is_empty(), "it did not lead meanwhile");
        assert_eq!(looked(&mut liveness, began, 221, 221, 2), BTreeSet::from([2]));
    }

    #[test]
    fn a_leader_that_was_stopped_itself_takes_nobody_for_silent() {
        let (mut liveness, began) = (Liveness::default(), runtime::now());
        let heard = LiteMap::from_iter([(2, Some(began))]);
        liveness.observe(began, 1, &heard, GRACE);
        assert!(liveness.observe(began + seconds(500), 1, &heard, GRACE).is_empty());
    }
}
