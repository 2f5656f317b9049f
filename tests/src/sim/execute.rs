//! Runs an operation on a node: looks the table up by its name, and returns the outcome.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record, Sum, Table, TransactionError, TxError};

use super::client_log::{Reply, What};
use super::large;
use crate::clients::workload::{Count, Event};
use crate::tables::{DiscCount, DiscEvent, DiscOnlyWord, DiscWord, LargeWord, RamCount, RamEvent, RamWord};

/// How long an operation is waited for.
pub(super) const PATIENCE: Duration = Duration::from_millis(3_000);

/// The number of accounts, and the initial balance of each.
pub(crate) const ACCOUNTS: u64 = 4;
pub(crate) const DEPOSIT: u64 = 100;

/// An account; the sum of all balances never changes.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_account", kind = "ordered-set", copy = "disc")]
pub(crate) struct Account {
    #[key]
    pub(crate) number: u64,
    pub(crate) balance: u64,
}

/// One of a series of numbered tickets: each transaction reads the last one and takes the next.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_ticket", kind = "ordered-set", copy = "disc")]
pub(crate) struct Ticket {
    #[key]
    pub(crate) number: u64,
    pub(crate) holder: u64,
}

/// How long a lease lives.
pub(crate) const LEASE_MS: u64 = 2_000;

/// A record that expires.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_lease", kind = "set", copy = "disc", ttl = "2s")]
pub(crate) struct Lease {
    #[key]
    pub(crate) number: u64,
    /// When its writer began to write it, in simulated microseconds.
    pub(crate) began_us: u64,
}

/// A word whose writes are all recorded.
pub(crate) trait Word: Record<Key = String> + Clone {
    fn new(key: &str, value: u64) -> Self;
    fn value(&self) -> u64;
}

macro_rules! words {
    ($($word:ident)*) => {$(
        impl Word for $word {
            fn new(key: &str, value: u64) -> Self {
                $word::new(key, value)
            }

            fn value(&self) -> u64 {
                self.word.parse().unwrap_or(u64::MAX)
            }
        }
    )*};
}

words!(RamWord DiscWord DiscOnlyWord LargeWord);

/// Creates the tables and fills the accounts.
pub(crate) async fn prepare(node: &Node) -> Result<(), String> {
    node.create_table::<RamEvent>().await.map_err(|error| error.to_string())?;
    node.create_table::<RamCount>().await.map_err(|error| error.to_string())?;
    node.create_table::<RamWord>().await.map_err(|error| error.to_string())?;
    node.create_table::<DiscEvent>().await.map_err(|error| error.to_string())?;
    node.create_table::<DiscCount>().await.map_err(|error| error.to_string())?;
    node.create_table::<DiscWord>().await.map_err(|error| error.to_string())?;
    node.create_table::<DiscOnlyWord>().await.map_err(|error| error.to_string())?;
    node.create_table::<Lease>().await.map_err(|error| error.to_string())?;
    node.create_table::<Ticket>().await.map_err(|error| error.to_string())?;
    node.create_table::<Account>().await.map_err(|error| error.to_string())?;
    large::prepare(node).await?;
    deposit(node).await
}

/// Gives every account its initial balance.
pub(crate) async fn deposit(node: &Node) -> Result<(), String> {
    let deposit = node.transaction(|tx| {
        let accounts = tx.table::<Account>()?;
        for number in 0..ACCOUNTS {
            accounts.insert(&Account { number, balance: DEPOSIT })?;
        }
        Ok(())
    });
    deposit.await.map(drop).map_err(|error| error.to_string())
}

/// Runs the operation. `None`: the node has no such table at the moment, and nothing was sent.
pub(crate) async fn perform(node: &Node, table: &str, key: &str, what: &What) -> Option<Reply> {
    match table {
        "ram_word" => word::<RamWord>(node, key, what).await,
        "disc_word" => word::<DiscWord>(node, key, what).await,
        "disc_only_word" => word::<DiscOnlyWord>(node, key, what).await,
        "large_word" => word::<LargeWord>(node, key, what).await,
        "ram_count" => count::<RamCount>(node, key).await,
        "disc_count" => count::<DiscCount>(node, key).await,
        "disc_tome_count" => large::count(node, key).await,
        "ram_event" => add::<RamEvent>(node, key, what).await,
        "disc_event" => add::<DiscEvent>(node, key, what).await,
        "disc_ticket" => Some(take_ticket(node, what).await),
        _ => Some(transfer(node, what).await),
    }
}

/// The table, if the node has it.
pub(crate) fn table<R: Record>(node: &Node) -> Option<Table<R>> {
    Some(node.table::<R>().ok()?.with_timeout(PATIENCE))
}

async fn word<W: Word>(node: &Node, key: &str, what: &What) -> Option<Reply> {
    let table = table::<W>(node)?;
    Some(match what {
        What::Write(value) => match table.insert(&W::new(key, *value)).await {
            Ok(version) => Reply::Version(version),
            Err(error) => Reply::error(&error),
        },
        What::Swap { expected, value } => {
            match table.compare_and_swap(*expected, &W::new(key, *value)).await {
                Ok(version) => Reply::Version(version),
                Err(error) => Reply::error(&error),
            }
        }
        _ => match table.linearize().await {
            Ok(_) => read(&table, key),
            Err(error) => Reply::No(error.to_string()),
        },
    })
}

/// Reads the node's own copy, which may be stale.
pub(crate) fn read<W: Word>(table: &Table<W>, key: &str) -> Reply {
    match table.get_versioned(key) {
        Ok(Some(found)) => Reply::Value { version: found.version, value: found.record.value() },
        Ok(None) => Reply::Value { version: 0, value: 0 },
        Err(error) => Reply::No(error.to_string()),
    }
}

async fn count<C: Count>(node: &Node, key: &str) -> Option<Reply> {
    let table = table::<C>(node)?;
    Some(match table.update(key, C::plus_one(), Some(&C::zero(key))).await {
        Ok(Sum::Unsigned(sum)) => Reply::Sum(sum),
        Ok(other) => Reply::No(format!("a sum that cannot be: {other:?}")),
        Err(error) => Reply::error(&error),
    })
}

async fn add<E: Event>(node: &Node, key: &str, what: &What) -> Option<Reply> {
    let table = table::<E>(node)?;
    match *what {
        What::Add(element) => {
            Some(reply_of(table.insert(&E::new(key, element)).await.map_err(TransactionError::from)))
        }
        What::Undo(element) => {
            let found = table.query().filter_fn(move |event| event.number() == element);
            Some(reply_of(found.delete().await.map_err(|error| error.cause)))
        }
        _ => None,
    }
}

/// Takes the ticket after the last one: this reads a range, and a ticket that is taken twice stays visible.
async fn take_ticket(node: &Node, what: &What) -> Reply {
    let What::Add(holder) = *what else { return Reply::No("tickets are only taken".to_owned()) };
    let options = tabularaft::TransactionOptions { attempts_max: None, timeout: Some(PATIENCE) };
    let outcome = node.transaction_with(options, |tx| {
        let tickets = tx.table::<Ticket>()?;
        let last = tickets.last()?.map_or(0, |ticket| ticket.number);
        tickets.insert(&Ticket { number: last + 1, holder })
    });
    reply_of(outcome.await)
}

pub(super) fn reply_of<T>(outcome: Result<T, TransactionError>) -> Reply {
    match outcome {
        Ok(_) => Reply::Done,
        Err(TransactionError::Write(error)) => Reply::error(&error),
        Err(error) => Reply::No(error.to_string()),
    }
}

async fn transfer(node: &Node, what: &What) -> Reply {
    let What::Transfer { from, to, amount } = *what else {
        return Reply::No("accounts are only moved between".to_owned());
    };
    let options = tabularaft::TransactionOptions { attempts_max: None, timeout: Some(PATIENCE) };
    let outcome = node.transaction_with(options, |tx| {
        let accounts = tx.table::<Account>()?;
        // The leader checks reads of ranges in another way than reads by key, so both are used.
        let account = |number| match amount % 2 {
            0 => Ok(accounts.range(number..=number)?.pop()),
            _ => accounts.get(number),
        };
        let balance = |number| match account(number)? {
            Some(Account { balance, .. }) => Ok::<u64, TxError>(balance),
            None => Err(TxError::abort("there is no such account")),
        };
        let Some(left) = balance(from)?.checked_sub(amount) else {
            return Err(TxError::abort("there is too little"));
        };
        let more = balance(to)? + amount;
        accounts.insert(&Account { number: from, balance: left })?;
        accounts.insert(&Account { number: to, balance: more })
    });
    reply_of(outcome.await)
}
