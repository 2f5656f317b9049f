//! Turns for transactions that keep losing to writers which are closer to the leader. A pure core.
//!
//! During a turn the leader holds back what other nodes write to the turn's tables. To these nodes that is a
//! slow network, so no guarantee depends on a turn. Here a transaction on node F keeps losing to node N:
//!
//! ```text
//! event                                    the leader
//! F locks the turn's mark of table t       begins the turn, and tells F the last decided version
//! N sends a batch that writes t            holds the batch back
//! N sends a batch that writes table u      holds the batch back too, to keep N's order
//! F applies that version, runs, submits    decides F's request, which ends the turn
//!                                          decides N's batches, and then releases the lock
//! ```

use std::time::{Duration, Instant};

use tabularaft_schema::{NodeId, TableId};

/// How long writes are held back at most. A turn needs about two round trips and one commit.
const TURN_MS_MAX: u64 = 250;
/// After a turn that has run out, its node gets none for this long. So a slow node cannot stall a table.
const REST: Duration = Duration::from_secs(1);

/// `W` is a batch of writes.
pub(super) struct Turns<W> {
    running: Vec<Turn<W>>,
    resting: Vec<(NodeId, Instant)>,
}

struct Turn<W> {
    lock: u64,
    node: NodeId,
    tables: Vec<TableId>,
    until: Instant,
    /// In the order of their arrival, with their senders. Invariant: all batches of a sender are in one turn.
    held_back: Vec<(NodeId, W)>,
}

impl<W> Turns<W> {
    pub(super) fn new() -> Self {
        Self { running: Vec::new(), resting: Vec::new() }
    }

    pub(super) fn begin(&mut self, lock: u64, node: NodeId, tables: Vec<TableId>, now: Instant) {
        self.resting.retain(|(_, until)| now < *until);
        if self.resting.iter().all(|(resting, _)| *resting != node) {
            self.running.push(Turn {
                lock,
                node,
                tables,
                until: now + Duration::from_millis(TURN_MS_MAX),
                held_back: Vec::new(),
            });
        }
    }

    /// Returns the batch, unless it has to wait.
    pub(super) fn admit(
        &mut self,
        from: NodeId,
        batch: W,
        writes: impl Fn(&W, &[TableId]) -> bool,
    ) -> Option<W> {
        // A batch waits behind the earlier batches of its sender, whichever tables the batch writes.
        let holding_sender =
            self.running.iter().position(|turn| turn.held_back.iter().any(|(node, _)| *node == from));

        // Two nodes that have turns would otherwise wait for each other.
        let has_turn = self.running.iter().any(|turn| turn.node == from);
        let disturbed = || self.running.iter().position(|turn| !has_turn && writes(&batch, &turn.tables));
        let Some(turn) = holding_sender.or_else(disturbed).and_then(|place| self.running.get_mut(place))
        else {
            return Some(batch);
        };

        turn.held_back.push((from, batch));
        None
    }

    /// Ends the turn of this lock, if it has one, and returns what was held back.
    pub(super) fn end(&mut self, lock: u64) -> Vec<W> {
        let ended = self.running.extract_if(.., |turn| turn.lock == lock);
        ended.flat_map(|turn| turn.held_back).map(|(_, batch)| batch).collect()
    }

    /// Ends the turns that have run out, and returns what they held back.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<W> {
        let mut held_back = Vec::new();
        for turn in self.running.extract_if(.., |turn| turn.until <= now) {
            self.resting.push((turn.node, now + REST));
            held_back.extend(turn.held_back.into_iter().map(|(_, batch)| batch));
        }
        held_back
    }

    pub(super) fn next_expiry(&self) -> Option<Instant> {
        self.running.first().map(|turn| turn.until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::runtime::now;

    /// A batch is the number of the table that it writes.
    fn passes(turns: &mut Turns<u64>, from: NodeId, table: u64) -> bool {
        turns.admit(from, table, |table, tables| tables.contains(&TableId(*table))).is_some()
    }

    #[test]
    fn only_writes_of_nodes_without_a_turn_wait_and_they_keep_their_order() {
        let mut turns = Turns::new();
        turns.begin(1, 10, vec![TableId(1)], now());
        turns.begin(2, 20, vec![TableId(2)], now());
        assert!(passes(&mut turns, 10, 1) && passes(&mut turns, 20, 1) && passes(&mut turns, 30, 3));
        assert!(!passes(&mut turns, 30, 2) && !passes(&mut turns, 30, 1) && !passes(&mut turns, 30, 3));
        assert!(turns.end(1).is_empty());
        assert_eq!(turns.end(2), [2, 1, 3]);
    }

    #[test]
    fn a_node_whose_turn_runs_out_holds_nothing_back_for_a_while() {
        let mut turns = Turns::new();
        turns.begin(1, 10, vec![TableId(1)], now());
        assert!(!passes(&mut turns, 20, 1));
        let end = turns.next_expiry().unwrap();
        assert_eq!(turns.expire(end), [1]);
        turns.begin(2, 10, vec![TableId(1)], end + REST / 2);
        assert!(passes(&mut turns, 20, 1));
        turns.begin(3, 10, vec![TableId(1)], end + REST);
        assert!(!passes(&mut turns, 20, 1));
    }
}
