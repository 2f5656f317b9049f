//! Retained messages. Each names the broadcast in which it is handed to subscribers, so the next one can wait for that.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft::{
    Node, NodeName, ReadError, ReadTable, ReadView, Rejection, Transacted, TransactionError, Tx, TxError,
    WriteError,
};

use super::messages::{UNTIL_OUTCOME, fence};
use super::tables::{Channel, Retained};
use crate::mqtt::message::{Message, from_extended_field, from_field, to_extended_field};

/// A deletion has a broadcast too, so it leaves a tombstone: an empty message that has this time of expiry.
const TOMBSTONE: u64 = 0;

/// It lasts from the commit of retained messages until their subscribers have them. Persistent: it follows the message
/// in its field.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Broadcast {
    pub(crate) node: NodeName,
    pub(crate) number: u64,
    /// Nobody waits for it after this time.
    pub(crate) until_ms: u64,
}

/// What a message adds to a commit, in key and record.
pub(crate) fn commit_bytes(message: &Message) -> usize {
    message.bytes() + 2 * message.topic.len()
}

/// Commits all messages or none; with a `holder`, only while that has its client id. Returns the broadcasts of those that
/// they replace.
pub(crate) async fn commit(
    node: &Node,
    holder: Option<&Channel>,
    messages: &[Arc<Message>],
    broadcast: &Broadcast,
) -> Result<Transacted<Vec<Broadcast>>, TransactionError> {
    let run = |broadcast| {
        node.transaction_with(UNTIL_OUTCOME, move |tx| {
            holder.map_or(Ok(()), |holder| fence(tx, &holder.client, Some(holder.connection)))?;
            messages.iter().filter_map(|message| put(tx, message, broadcast).transpose()).collect()
        })
    };
    match run(Some(broadcast)).await {
        // Without a broadcast a deletion needs no room.
        Err(TransactionError::Write(WriteError::Rejected(Rejection::TableFull { .. }))) => run(None).await,
        outcome => outcome,
    }
}

/// Returns the broadcast of the message that it replaces.
pub(super) fn put(
    tx: &Tx,
    message: &Message,
    broadcast: Option<&Broadcast>,
) -> Result<Option<Broadcast>, TxError> {
    let (table, topic) = (tx.table::<Retained>()?, message.topic.clone());
    let replaced = table.get_for_update(&topic)?;
    if !message.payload.is_empty() {
        let expires_at_ms = message.expires_at_ms;
        table.insert(&Retained { topic, message: to_extended_field(message, broadcast), expires_at_ms })?;
    } else if broadcast.is_some() {
        let expires_at_ms = Some(TOMBSTONE);
        let publisher = Arc::clone(&message.publisher);
        let message =
            to_extended_field(&Message { expires_at_ms, publisher, ..Message::default() }, broadcast);
        table.insert(&Retained { topic, message, expires_at_ms })?;
    } else {
        table.delete(&topic)?;
    }
    Ok(replaced.as_ref().and_then(broadcast_of))
}

pub(crate) fn is_tombstone(row: &Retained) -> bool {
    row.expires_at_ms == Some(TOMBSTONE)
}

fn broadcast_of(row: &Retained) -> Option<Broadcast> {
    from_extended_field::<Message, Broadcast>(&row.message)?.1
}

/// Whether the topic's retained message is still this message of this broadcast.
pub(super) fn is_stored(
    table: &ReadTable<'_, Retained>,
    message: &Message,
    broadcast: &Broadcast,
) -> Result<bool, ReadError> {
    let stored =
        table.get(&message.topic)?.and_then(|row| from_extended_field::<Message, Broadcast>(&row.message));
    // The sweeper may have removed a deletion's tombstone.
    Ok(stored.map_or(message.payload.is_empty(), |(stored, of)| {
        of.as_ref() == Some(broadcast) && stored.payload == message.payload
    }))
}

/// The topic's retained message, or the empty message that deletes a retained message.
pub(crate) fn message(node: &Node, topic: &str) -> Result<Message, ReadError> {
    let row = node.table::<Retained>()?.get(topic)?.filter(|row| !is_tombstone(row));
    Ok(row.and_then(|row| from_field(&row.message)).unwrap_or_else(|| Message {
        topic: topic.to_owned(),
        retain: true,
        ..Message::default()
    }))
}

/// Whether the client has set the topic's retained message at another broker, after `version`. A stored tombstone may
/// name no client, and then counts for all.
pub(crate) fn is_set_elsewhere(
    node: &Node,
    topic: &str,
    client: &str,
    version: u64,
) -> Result<bool, ReadError> {
    let row = node.table::<Retained>()?.get_versioned(topic)?.filter(|row| row.version > version);
    let stored = row.and_then(|row| from_extended_field::<Message, Broadcast>(&row.record.message));
    Ok(stored.is_some_and(|(message, broadcast)| {
        (*message.publisher == *client || message.publisher.is_empty())
            && broadcast.is_none_or(|broadcast| broadcast.node != *node.name())
    }))
}

pub(crate) fn count(view: &ReadView) -> Result<u64, ReadError> {
    let table = view.table::<Retained>()?;
    Ok(table.count()? - table.index("expires_at_ms").value(TOMBSTONE).count()?)
}

/// Messages that have expired, and tombstones that nobody needs any more: at most `limit` of each.
pub(crate) fn obsolete(view: &ReadView, now_ms: u64, limit: usize) -> Result<Vec<Retained>, ReadError> {
    let table = view.table::<Retained>()?;
    let mut rows = table.index("expires_at_ms").value(TOMBSTONE).limit(limit).records()?;
    rows.retain(|row| broadcast_of(row).is_none_or(|broadcast| broadcast.until_ms < now_ms));
    rows.append(&mut table.index("expires_at_ms").range(TOMBSTONE + 1..now_ms).limit(limit).records()?);
    Ok(rows)
}

pub(crate) fn first(node: &Node, from: &str, to: &str) -> Result<Option<Retained>, ReadError> {
    node.view()?.table::<Retained>()?.scan().range(from..=to).first()
}
