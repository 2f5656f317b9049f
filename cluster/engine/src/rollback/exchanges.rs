//! What this incarnation has sent as a leader, and what leaders have sent to this incarnation.
//!
//! A leader *confirms* a follower's acknowledgement: each of its messages names the last entry that the follower has
//! acknowledged. That position rises only by the follower's answers, so a leader that is cut off after a rollback never
//! catches up with its lost future.

use litemap::LiteMap;
use parking_lot::Mutex;
use tabularaft_schema::NodeId;
use tabularaft_store::{Incarnation, Position};

/// How many peers are remembered in each direction.
const PEERS_MAX: usize = 1_024;

#[derive(Default)]
pub(crate) struct Exchanges(Mutex<State>);

#[derive(Default)]
struct State {
    /// The newest entry of one of this node's own terms that has left this node.
    sent: Option<Position>,
    confirmed_to: LiteMap<NodeId, Position>,
    /// At least each position that was dropped from `confirmed_to`.
    confirmed_to_forgotten: Option<Position>,
    /// The start of each leader that has confirmed an acknowledgement of this node, and the newest such position.
    confirmed_by: LiteMap<NodeId, (u64, Position)>,
}

impl Exchanges {
    /// To be called before a message of this leader of `term` leaves. `last` is the newest entry that the message names.
    pub(crate) fn note_sent(
        &self,
        to: NodeId,
        term: u64,
        last: Option<Position>,
        confirmed: Option<Position>,
    ) {
        let state = &mut *self.0.lock();
        state.sent = state.sent.max(last.filter(|last| last.term == term));

        let Some(confirmed) = confirmed.max(state.confirmed_to(to)) else { return };
        state.confirmed_to.insert(to, confirmed);
        if state.confirmed_to.len() > PEERS_MAX
            && let Some((&follower, &oldest)) = state.confirmed_to.iter().min_by_key(|(_, at)| **at)
        {
            state.confirmed_to.remove(&follower);
            state.confirmed_to_forgotten = state.confirmed_to_forgotten.max(Some(oldest));
        }
    }

    pub(crate) fn note_received(&self, leader: Incarnation, confirmed: Option<Position>) {
        let Some(confirmed) = confirmed else { return };
        let leaders = &mut self.0.lock().confirmed_by;

        let newest = leaders.entry(leader.node).or_insert((leader.start, confirmed));
        *newest = (leader.start, confirmed).max(*newest);
        if leaders.len() > PEERS_MAX
            && let Some((&oldest, _)) = leaders.first()
        {
            leaders.remove(&oldest);
        }
    }

    /// The newest acknowledgement of this node that this incarnation of a leader has confirmed.
    pub(super) fn confirmed_by(&self, leader: Incarnation) -> Option<Position> {
        let (start, confirmed) = *self.0.lock().confirmed_by.get(&leader.node)?;
        (start == leader.start).then_some(confirmed)
    }

    /// At least the newest acknowledgement that this node has confirmed to the follower.
    pub(super) fn confirmed_to(&self, follower: NodeId) -> Option<Position> {
        self.0.lock().confirmed_to(follower)
    }

    /// The newest entry of one of this node's own terms that has left this node.
    pub(crate) fn last_sent(&self) -> Option<Position> {
        self.0.lock().sent
    }
}

impl State {
    fn confirmed_to(&self, follower: NodeId) -> Option<Position> {
        self.confirmed_to.get(&follower).copied().or(self.confirmed_to_forgotten)
    }
}

/// Whether only this node can have written the entry, and has never sent the entry.
pub(crate) fn is_unsent(entry: Position, last_sent: Option<Position>) -> bool {
    last_sent.is_some_and(|sent| entry.term == sent.term && entry.index > sent.index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_follower_seems_to_know_more_after_the_leader_has_forgotten_that_follower() {
        let exchanges = Exchanges::default();
        let position = |follower| Some(Position::new(1, follower));
        let followers = 1..=2 * PEERS_MAX as u64;
        for follower in followers.clone() {
            exchanges.note_sent(follower, 1, None, position(follower));
        }
        exchanges.note_sent(9, 1, None, position(1));

        assert_eq!(exchanges.0.lock().confirmed_to.len(), PEERS_MAX);
        assert!(followers.into_iter().all(|follower| exchanges.confirmed_to(follower) >= position(follower)));
    }

    #[test]
    fn an_entry_of_an_earlier_leader_does_not_count_as_an_own_entry() {
        let exchanges = Exchanges::default();
        exchanges.note_sent(2, 5, Some(Position::new(4, 7)), None);
        assert!(!is_unsent(Position::new(4, 8), exchanges.last_sent()));

        exchanges.note_sent(2, 5, Some(Position::new(5, 9)), None);
        assert!(is_unsent(Position::new(5, 10), exchanges.last_sent()));
        assert!(!is_unsent(Position::new(5, 9), exchanges.last_sent()));
        assert!(!is_unsent(Position::new(6, 10), exchanges.last_sent()));
    }
}
