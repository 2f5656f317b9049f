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
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::tables::{FilterRoute, InFlight, Queued, Session, Subscription};

/// False if the sessions have never gone back in time. A founding from a backup and a recovery raise the epoch. A restore gives
/// `in_flight` a higher id than that of `route_filter`, which a new cluster creates later and no restore replaces.
pub(crate) fn may_be_restored(node: &Node) -> Result<bool, ReadError> {
    let view = node.view()?;
    Ok(node.epoch()? > 0 || view.table::<InFlight>()?.id() > view.table::<FilterRoute>()?.id())
}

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

    /// A number that changes with each restore of these tables and each recovery, and is never 0. Another cluster may use the
    /// same table ids, but has another cluster id. The epoch would not do: the import of any table raises it.
    pub(crate) fn generation(self, node: &Node) -> Result<u64, ReadError> {
        let Self([.., in_flight]) = self;
        Ok(xxh3_64_with_seed(&node.cluster_id()?.to_le_bytes(), in_flight.0).max(1))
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
