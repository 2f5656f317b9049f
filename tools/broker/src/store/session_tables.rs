//! The tables that together hold the sessions, and how the broker notices that a restore has replaced them.
//!
//! A restore brings back session ids, packet ids and keys of messages. So a write that was decided on the former tables must
//! not reach the restored ones:
//!
//! ```text
//! unsafe: the sweeper finds the queue of an ended session -> a restore brings both back -> the sweeper deletes the queue
//! safe:   ... -> the sweeper's transaction finds other tables than its scan did, and aborts
//! ```

use tabularaft::schema::TableId;
use tabularaft::{Node, ReadError, ReadView, Record, Tx, TxError};

use super::tables::{InFlight, Queued, Session, Subscription};

/// The ids of the tables in one view.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct SessionTables([TableId; 4]);

impl SessionTables {
    /// Makes restores refuse to merge these tables, or to replace only some of them. A merge loads one table after the other,
    /// so the sweeper would delete the queues of the sessions that have not arrived yet.
    pub(crate) fn protect(node: &Node) {
        let defs =
            [Session::table_def(), Subscription::table_def(), Queued::table_def(), InFlight::table_def()];
        node.restore_only_together(&defs.map(|def| def.name));
    }

    pub(crate) fn of(view: &ReadView) -> Result<Self, ReadError> {
        Ok(Self([
            view.table::<Session>()?.id(),
            view.table::<Subscription>()?.id(),
            view.table::<Queued>()?.id(),
            view.table::<InFlight>()?.id(),
        ]))
    }

    /// Whether the node has other tables under these names by now.
    pub(crate) fn are_replaced(self, node: &Node) -> bool {
        node.view().and_then(|view| Self::of(&view)).is_ok_and(|present| present != self)
    }

    /// A number that changes with each restore, and is never 0. Another cluster may use the same table ids, but has another epoch.
    pub(crate) fn generation(self, node: &Node) -> Result<u64, ReadError> {
        let Self([.., in_flight]) = self;
        Ok((u64::from(node.epoch()?) << 48) | in_flight.0)
    }

    /// Aborts a transaction that reads other tables. If the tables are replaced after this check, the leader rejects the
    /// writes to them, and the transaction runs again.
    pub(super) fn fence(self, tx: &Tx) -> Result<(), TxError> {
        let present = Self([
            tx.table::<Session>()?.id(),
            tx.table::<Subscription>()?.id(),
            tx.table::<Queued>()?.id(),
            tx.table::<InFlight>()?.id(),
        ]);
        if present == self { Ok(()) } else { tx.abort("a restore has replaced the sessions") }
    }
}
