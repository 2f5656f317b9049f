//! Proposed entries whose outcome is not known yet, in the order of their decisions: a core without Raft.
//!
//! ```text
//! unsafe: entry 7 is under way, 8 is refused -> 7 is taken off in place of 8 -> its requests are decided again on a state
//!         that lacks it, one is rejected -> 7 is committed: what was rejected has happened
//! safe:   entry 7 is under way, 8 is refused -> nothing is decided until 7 is applied or gone -> its callers hear which
//! ```

use std::collections::VecDeque;
use std::task::{Context, Poll};

use crate::base::simulation;
use crate::raft::ProposalOutcome;

/// The queue of entries in flight.
#[derive(Debug)]
pub(super) struct InFlight<E> {
    entries: VecDeque<(E, Option<ProposalOutcome>)>,
}

/// What the queue's owner does next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next<E> {
    /// The oldest entry is resolved, and no longer in the queue.
    Resolved(E, ProposalOutcome),
    /// An entry after the oldest one is lost: nothing more may be decided before the queue is empty.
    Lost,
}

impl<E> Default for InFlight<E> {
    fn default() -> Self {
        Self { entries: VecDeque::new() }
    }
}

impl<E> InFlight<E> {
    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(super) fn push(&mut self, entry: E) {
        self.entries.push_back((entry, None));
    }

    /// The newest entry.
    pub(super) fn newest(&mut self) -> Option<&mut E> {
        self.entries.back_mut().map(|(entry, _)| entry)
    }

    /// Polls the outcomes that are not known yet.
    pub(super) fn ask(
        &mut self,
        context: &mut Context<'_>,
        mut outcome: impl FnMut(&mut E, &mut Context<'_>) -> Poll<ProposalOutcome>,
    ) {
        for (entry, known) in self.entries.iter_mut().filter(|(_, known)| known.is_none()) {
            if let Poll::Ready(outcome) = outcome(entry, context) {
                *known = Some(outcome);
            }
        }
    }

    /// What to do while entries are proposed; `None`: wait.
    pub(super) fn next(&mut self) -> Option<Next<E>> {
        let has_lost = self.entries.iter().any(|(_, known)| *known == Some(ProposalOutcome::Lost));
        match self.pop_resolved() {
            Some((entry, outcome)) => Some(Next::Resolved(entry, outcome)),
            None if has_lost => {
                simulation::mark!("entry lost behind one under way");
                Some(Next::Lost)
            }
            None => None,
        }
    }

    /// Takes the oldest entry if it is resolved.
    pub(super) fn pop_resolved(&mut self) -> Option<(E, ProposalOutcome)> {
        let (_, known) = self.entries.front()?;
        let outcome = (*known)?;
        self.entries.pop_front().map(|(entry, _)| (entry, outcome))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tabularaft_store::LogIndex;

    use super::*;

    const APPLIED: ProposalOutcome = ProposalOutcome::Applied(LogIndex(5));
    const LOST: ProposalOutcome = ProposalOutcome::Lost;

    fn queue(entries: std::ops::RangeInclusive<u32>) -> InFlight<u32> {
        let mut queue = InFlight::default();
        entries.for_each(|entry| queue.push(entry));
        queue
    }

    fn resolve(queue: &mut InFlight<u32>, resolved: u32, outcome: ProposalOutcome) {
        let waker = futures::task::noop_waker();
        queue.ask(&mut Context::from_waker(&waker), |entry, _| match *entry == resolved {
            true => Poll::Ready(outcome),
            false => Poll::Pending,
        });
    }

    #[test]
    fn a_lost_entry_leaves_those_before_it_in_flight_until_they_are_resolved() {
        let mut queue = queue(7..=9);
        resolve(&mut queue, 8, LOST);
        assert_eq!(queue.next(), Some(Next::Lost), "7 may be in the log");
        assert_eq!((queue.pop_resolved(), queue.entries.len()), (None, 3));
        resolve(&mut queue, 7, APPLIED);
        assert_eq!(queue.pop_resolved(), Some((7, APPLIED)), "its callers hear that it is committed");
        assert_eq!(queue.pop_resolved(), Some((8, LOST)));
        assert_eq!(queue.pop_resolved(), None, "9 may be in the log, and is dropped when it is applied");
        resolve(&mut queue, 9, LOST);
        assert_eq!(queue.pop_resolved(), Some((9, LOST)));
        assert!(queue.is_empty());
    }

    #[test]
    fn entries_resolve_in_the_order_of_their_decisions() {
        let mut queue = queue(1..=2);
        resolve(&mut queue, 2, APPLIED);
        assert_eq!(queue.next(), None, "1 comes first");
        resolve(&mut queue, 1, APPLIED);
        assert_eq!(queue.next(), Some(Next::Resolved(1, APPLIED)));
        assert_eq!(queue.next(), Some(Next::Resolved(2, APPLIED)));
        assert_eq!(queue.next(), None);
    }

    proptest! {
        #[test]
        fn every_entry_leaves_once_in_order_and_with_its_own_outcome(
            outcomes in prop::collection::vec(any::<bool>(), 1..12),
            order in prop::collection::vec(any::<prop::sample::Index>(), 40),
        ) {
            let count = outcomes.len() as u32;
            let outcome = |entry: u32| if outcomes[entry as usize] { APPLIED } else { LOST };
            let mut queue = queue(0..=count - 1);
            let (mut left, mut is_over) = (Vec::new(), false);
            let all: Vec<u32> = order.iter().map(|index| index.index(count as usize) as u32).chain(0..count).collect();
            for entry in all {
                resolve(&mut queue, entry, outcome(entry));
                loop {
                    let taken = match is_over {
                        true => queue.pop_resolved().map(|(e, o)| Next::Resolved(e, o)),
                        false => queue.next(),
                    };
                    match taken {
                        Some(Next::Resolved(entry, known)) => left.push((entry, known)),
                        Some(Next::Lost) => is_over = true,
                        None => break,
                    }
                }
            }
            let expected: Vec<_> = (0..count).map(|entry| (entry, outcome(entry))).collect();
            prop_assert_eq!(left, expected);
        }
    }
}
