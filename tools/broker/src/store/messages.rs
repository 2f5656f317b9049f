//! Queues and packets in flight.

use std::time::Duration;

use tabularaft::{Node, ReadError, ReadView, TransactionError, TransactionOptions, Tx, TxError};

use super::session_tables::{SessionTables, may_be_restored};
use super::tables::{Channel, InFlight, Queued, Subscription};
use crate::chunks::transactions;
use crate::mqtt::message::Delivery;
use crate::mqtt::stamp::QueuedStamp;

/// For a transaction that waits out the loss of a quorum. If its outcome were unknown, nobody would send what it has stored.
pub(super) const UNTIL_OUTCOME: TransactionOptions =
    TransactionOptions { attempts_max: None, timeout: Some(Duration::from_secs(86_400)) };

/// A change that is committed before a client learns of it.
pub(crate) enum Write {
    Subscribe(Subscription),
    Unsubscribe((String, u64, Option<String>)),
    Enqueue { session: u64, serial: u64, delivery: Delivery, stamp: Option<QueuedStamp> },
    Dequeue((u64, u64, u64)),
    Track(InFlight),
    Untrack((u64, bool, u16)),
}

/// Commits all writes or none; with a `holder`, only while that has its client id, and with `tables`, only to those.
pub(crate) async fn commit(
    node: &Node,
    holder: Option<&Channel>,
    tables: Option<SessionTables>,
    writes: &[Write],
) -> Result<(), TransactionError> {
    node.transaction(|tx| {
        tables.map_or(Ok(()), |tables| tables.fence(tx))?;
        holder.map_or(Ok(()), |holder| fence(tx, &holder.client, Some(holder.connection)))?;
        writes.iter().try_for_each(|write| apply(tx, write))
    })
    .await
}

/// Commits in order, and waits out the loss of a quorum.
pub(crate) async fn commit_until_outcome(node: &Node, writes: &[Write]) -> Result<(), TransactionError> {
    for chunk in transactions(writes) {
        node.transaction_with(UNTIL_OUTCOME, |tx| chunk.iter().try_for_each(|write| apply(tx, write)))
            .await?;
    }
    Ok(())
}

/// Commits writes that move messages out of a session: only if these are still there, in these `tables`, and the client
/// of `holder` still has that connection, or none.
pub(crate) async fn commit_moves(
    node: &Node,
    holder: Option<(&str, Option<u64>)>,
    tables: Option<SessionTables>,
    writes: &[Write],
) -> Result<(), TransactionError> {
    node.transaction(|tx| {
        tables.map_or(Ok(()), |tables| tables.fence(tx))?;
        holder.map_or(Ok(()), |(client, connection)| fence(tx, client, connection))?;
        writes.iter().try_for_each(|write| {
            let is_there = match write {
                Write::Dequeue(key) => tx.table::<Queued>()?.contains(key)?,
                Write::Untrack(key) => tx.table::<InFlight>()?.contains(key)?,
                _ => true,
            };
            if is_there { apply(tx, write) } else { tx.abort("the message has moved") }
        })
    })
    .await
}

/// The leader checks this read when it commits, so a connection of an older epoch can change nothing.
pub(super) fn fence(tx: &Tx, client: &str, holder: Option<u64>) -> Result<(), TxError> {
    let current = tx.table::<Channel>()?.get(client)?.map(|channel| channel.connection);
    if current == holder { Ok(()) } else { tx.abort("the client id has another holder") }
}

pub(super) fn apply(tx: &Tx, write: &Write) -> Result<(), TxError> {
    match write {
        Write::Subscribe(subscription) => tx.table()?.insert(subscription),
        Write::Unsubscribe(key) => tx.table::<Subscription>()?.delete(key),
        // The key needs no counter in the table, so publishers never conflict. A log index would begin again in a
        // restored cluster, and new messages would overtake the restored ones.
        &Write::Enqueue { session, serial, ref delivery, stamp } => tx.table()?.insert(&Queued {
            session,
            index: tx.logical_time(),
            serial,
            delivery: delivery.to_queued_field(stamp),
        }),
        Write::Dequeue(key) => tx.table::<Queued>()?.delete(key),
        Write::Track(packet) => tx.table()?.insert(packet),
        Write::Untrack(key) => tx.table::<InFlight>()?.delete(key),
    }
}

/// The oldest messages of a queue: at most `limit`, and about as many as reach `bytes`.
pub(crate) fn queued(
    view: &ReadView,
    session: u64,
    limit: usize,
    bytes: u64,
) -> Result<Vec<Queued>, ReadError> {
    let table = view.table::<Queued>()?;
    let oldest = |limit| table.scan().leading(session..=session).limit(limit);
    let (count, size) = oldest(limit).size()?;
    oldest(limit.min((count * bytes / size.max(1)) as usize + 1)).records()
}

/// In messages and in bytes.
pub(crate) fn queue_size(node: &Node, session: u64) -> Result<(u64, u64), ReadError> {
    node.view()?.table::<Queued>()?.scan().leading(session..=session).size()
}

/// The packet ids that all sessions have in use. Only a table that may have marks is scanned.
pub(crate) fn count_in_flight(node: &Node) -> Result<u64, ReadError> {
    let view = node.view()?;
    let table = view.table::<InFlight>()?;
    if may_be_restored(node)? {
        table.scan().fold(0, |count, packet| count + u64::from(!packet.is_mark()))
    } else {
        table.count()
    }
}

pub(crate) fn count_in_flight_of(view: &ReadView, session: u64) -> Result<u64, ReadError> {
    let table = view.table::<InFlight>()?;
    table.scan().leading(session..=session).fold(0, |count, packet| count + u64::from(!packet.is_mark()))
}

pub(crate) fn has_queued(view: &ReadView, session: u64) -> Result<bool, ReadError> {
    Ok(view.table::<Queued>()?.scan().leading(session..=session).limit(1).count()? > 0)
}

/// Visits the first messages of a queue, each with its key.
pub(crate) fn each_queued(
    view: &ReadView,
    session: u64,
    limit: usize,
    mut visit: impl FnMut((u64, u64, u64), Delivery),
) -> Result<(), ReadError> {
    view.table::<Queued>()?.scan().leading(session..=session).limit(limit).fold((), |(), row| {
        if let Some(delivery) = Delivery::from_field(&row.delivery) {
            visit((session, row.index, row.serial), delivery);
        }
    })
}
