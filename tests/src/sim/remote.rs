//! The operations of [`execute`](super::execute) through remote tables: of a member, or of a client.

use tabularaft::remote::Client;
use tabularaft::{Node, Sum, TxError, Versioned, WriteError};

use super::client_log::{Reply, What};
use super::execute::{Account, PATIENCE, Ticket, Word, reply_of};
use crate::clients::workload::{Count, Event};
use crate::tables::{DiscCount, DiscEvent, DiscOnlyWord, DiscWord, LargeWord, RamCount, RamEvent, RamWord};

/// A client that is no member, of the cluster that the node is in now. Its watcher runs, and dies, with the node's process.
pub(super) fn outside(node: &Node) -> Option<Client> {
    let view = node.store_view()?;
    let seeds: Vec<_> = view.system().members.values().map(|member| member.address.clone()).collect();
    node.client().beside(&seeds, Some(view.system().cluster.as_ref()?.id)).ok()
}

/// `None`: the table was not opened, and nothing was sent.
pub(super) async fn perform(client: &Client, table: &str, key: &str, what: &What) -> Option<Reply> {
    let client = &client.with_timeout(PATIENCE);
    match (table, what) {
        ("ram_word", _) => word::<RamWord>(client, key, what).await,
        ("disc_word", _) => word::<DiscWord>(client, key, what).await,
        ("disc_only_word", _) => word::<DiscOnlyWord>(client, key, what).await,
        ("large_word", _) => word::<LargeWord>(client, key, what).await,
        ("ram_count", _) => count::<RamCount>(client, key).await,
        ("disc_count", _) => count::<DiscCount>(client, key).await,
        ("ram_event", What::Add(element)) => add::<RamEvent>(client, key, *element).await,
        ("disc_event", What::Add(element)) => add::<DiscEvent>(client, key, *element).await,
        ("ram_event", What::Undo(element)) => undo::<RamEvent>(client, key, *element).await,
        ("disc_event", What::Undo(element)) => undo::<DiscEvent>(client, key, *element).await,
        ("disc_ticket", What::Add(holder)) => take_ticket(client, *holder).await,
        (_, &What::Transfer { from, to, amount }) => transfer(client, from, to, amount).await,
        _ => None,
    }
}

pub(super) async fn versioned<W: Word>(client: &Client, key: &str) -> Option<Option<Versioned<W>>> {
    client.with_timeout(PATIENCE).table::<W>().await.ok()?.get_versioned(key).await.ok()
}

fn written(outcome: Result<Reply, WriteError>) -> Option<Reply> {
    Some(outcome.unwrap_or_else(|error| Reply::error(&error)))
}

async fn word<W: Word>(client: &Client, key: &str, what: &What) -> Option<Reply> {
    let table = client.table::<W>().await.ok()?;
    match *what {
        What::Write(value) => written(table.insert(&W::new(key, value)).await.map(Reply::Version)),
        What::Swap { expected, value } => {
            written(table.compare_and_swap(expected, &W::new(key, value)).await.map(Reply::Version))
        }
        _ => {
            // The two requests go to different nodes.
            table.linearize().await.ok()?;
            let (version, value) = table
                .get_versioned(key)
                .await
                .ok()?
                .map_or((0, 0), |found| (found.version, found.record.value()));
            Some(Reply::Value { version, value })
        }
    }
}

async fn count<C: Count>(client: &Client, key: &str) -> Option<Reply> {
    let sum = client.table::<C>().await.ok()?.update(key, C::plus_one(), Some(&C::zero(key))).await;
    written(sum.map(|sum| {
        if let Sum::Unsigned(sum) = sum { Reply::Sum(sum) } else { Reply::No(format!("{sum:?}")) }
    }))
}

async fn add<E: Event>(client: &Client, key: &str, element: u64) -> Option<Reply> {
    written(client.table::<E>().await.ok()?.insert(&E::new(key, element)).await.map(|_| Reply::Done))
}

/// Looks for the element in a transaction, or after `linearize`.
async fn undo<E: Event>(client: &Client, key: &str, element: u64) -> Option<Reply> {
    let events = client.table::<E>().await.ok()?;
    let is_among = |events: Vec<E>| events.iter().any(|event| event.number() == element);
    if element.is_multiple_of(2) {
        let undone = client.transaction(async |tx| {
            let events = tx.open(&events)?;
            if is_among(events.get_all(key).await?) {
                events.delete_object(&E::new(key, element)).await
            } else {
                Ok(())
            }
        });
        return Some(reply_of(undone.await));
    }

    events.linearize().await.ok()?;
    if !is_among(events.get_all(key).await.ok()?) {
        return Some(Reply::Done);
    }
    written(events.delete_object(&E::new(key, element)).await.map(|_| Reply::Done))
}

async fn take_ticket(client: &Client, holder: u64) -> Option<Reply> {
    let tickets = client.table::<Ticket>().await.ok()?;
    let taken = client.transaction(async |tx| {
        let tickets = tx.open(&tickets)?;
        let last = tickets.query().reverse().first().await?.map_or(0, |ticket| ticket.number);
        tickets.insert(&Ticket { number: last + 1, holder }).await
    });
    Some(reply_of(taken.await))
}

async fn transfer(client: &Client, from: u64, to: u64, amount: u64) -> Option<Reply> {
    let accounts = client.table::<Account>().await.ok()?;
    let moved = client.transaction(async |tx| {
        let accounts = tx.open(&accounts)?;
        let both = accounts.get(from).await?.zip(accounts.range(to..=to).first().await?);
        let (payer, payee) = both
            .filter(|(payer, _)| payer.balance >= amount)
            .ok_or_else(|| TxError::abort("there is too little"))?;
        accounts.insert(&Account { number: from, balance: payer.balance - amount }).await?;
        accounts.insert(&Account { number: to, balance: payee.balance + amount }).await
    });
    Some(reply_of(moved.await))
}
