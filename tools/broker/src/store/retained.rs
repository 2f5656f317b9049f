//! Retained messages. Each names the turn in which it is handed to subscribers, so the next one can wait for that.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft::{Node, NodeName, ReadError, Rejection, TransactionError, Tx, TxError, WriteError};

use super::messages::fence;
use super::tables::{Channel, Retained};
use crate::clock;
use crate::mqtt::message::{Message, from_extended_field, to_extended_field};

/// The time from the commit of retained messages until their subscribers have them. Persistent: it follows the message
/// in its field.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Turn {
    pub(crate) node: NodeName,
    pub(crate) number: u64,
}

/// Commits all messages or none; with a `holder`, only while that has its client id. Returns the turns of those that
/// they replace.
pub(crate) async fn commit(
    node: &Node,
    holder: Option<&Channel>,
    messages: &[Arc<Message>],
    turn: &Turn,
) -> Result<Vec<Turn>, TransactionError> {
    let run = |turn| {
        node.transaction(move |tx| {
            holder.map_or(Ok(()), |holder| fence(tx, &holder.client, Some(holder.connection)))?;
            messages.iter().filter_map(|message| put(tx, message, turn).transpose()).collect()
        })
    };
    match run(Some(turn)).await {
        // Without a turn a deletion needs no room.
        Err(TransactionError::Write(WriteError::Rejected(Rejection::TableFull { .. }))) => run(None).await,
        outcome => outcome,
    }
}

/// Returns the turn of the message that it replaces.
pub(super) fn put(tx: &Tx, message: &Message, turn: Option<&Turn>) -> Result<Option<Turn>, TxError> {
    let (table, topic) = (tx.table::<Retained>()?, message.topic.clone());
    let replaced = table.get_for_update(&topic)?;
    if !message.payload.is_empty() {
        let expires_at_ms = message.expires_at_ms;
        table.insert(&Retained { topic, message: to_extended_field(message, turn), expires_at_ms })?;
    } else if turn.is_some() {
        // A deletion has a turn too. It leaves a message that has expired, which the sweeper deletes.
        let expired = Message { expires_at_ms: Some(0), ..Message::default() };
        let message = to_extended_field(&expired, turn);
        table.insert(&Retained { topic, message, expires_at_ms: Some(clock::unix_ms()) })?;
    } else {
        table.delete(&topic)?;
    }
    Ok(replaced.and_then(|row| from_extended_field::<Message, Turn>(&row.message)?.1))
}

pub(crate) fn first(node: &Node, from: &str, to: &str) -> Result<Option<Retained>, ReadError> {
    node.view()?.table::<Retained>()?.scan().range(from..=to).first()
}
