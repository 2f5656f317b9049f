//! Small requests that change large records: their log entries are far larger than the requests.

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use tabularaft::{Node, Record, Sum, WriteError};

use super::client_log::{Reply, What};
use super::clients::Client;
use super::execute::table;

/// The padding of each record. [`AT_ONCE`] of them are together larger than any entry may be.
const TEXT_BYTES: usize = 60_000;
const AT_ONCE: usize = 24;
/// The largest entry that the clients of a simulation can cause: an entry is closed at 1 MiB, and one more change
/// fits in.
pub(super) const ENTRY_BYTES_MAX: usize = (1 << 20) + TEXT_BYTES + 10_000;
const DRAFTS_MAX: u64 = 4;

/// A counter in a large record.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_tome_count", kind = "set", copy = "disc")]
pub(super) struct Tome {
    #[key]
    pub(super) key: String,
    pub(super) value: u64,
    text: String,
}

/// A large record that is deleted with the process that wrote it, or with its whole folder.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_draft", kind = "bag", copy = "disc", owned)]
struct Draft {
    #[key]
    folder: String,
    number: u64,
    text: String,
}

/// The key of the only counter of its kind.
pub(super) const TOME: &str = "tome";

pub(super) async fn prepare(node: &Node) -> Result<(), String> {
    node.create_table::<Draft>().await.map_err(|error| error.to_string())?;
    node.create_table::<Tome>().await.map_err(|error| error.to_string())?;
    let tomes = node.table::<Tome>().map_err(|error| error.to_string())?;
    let tome = Tome { key: TOME.to_owned(), value: 0, text: "x".repeat(TEXT_BYTES) };
    tomes.insert(&tome).await.map(drop).map_err(|error| error.to_string())
}

/// Adds one to the counter.
pub(super) async fn count(node: &Node, key: &str) -> Option<Reply> {
    let tomes = table::<Tome>(node)?;
    Some(match tomes.update(key, Tome::fields().value.plus(1), None).await {
        Ok(Sum::Unsigned(sum)) => Reply::Sum(sum),
        Ok(other) => Reply::No(format!("a sum that cannot be: {other:?}")),
        Err(error) => Reply::error(&error),
    })
}

impl Client {
    /// Many additions at once, each by a client of its own.
    pub(super) async fn count_at_once(&self) {
        let numbers: Vec<u64> = (0..AT_ONCE).map(|_| self.clients.next()).collect();
        let count = |number| self.perform_as(number, "disc_tome_count", TOME, What::Count);
        join_all(numbers.into_iter().map(count)).await;
    }

    /// Writes a draft, or deletes all once there are many.
    pub(super) async fn draft(&self) -> bool {
        let Some(drafts) = table::<Draft>(&self.node) else { return true };
        let outcome = match drafts.count() {
            Ok(count) if count >= DRAFTS_MAX => drafts.delete("all").await.map(drop),
            Ok(_) => {
                let (folder, text) = ("all".to_owned(), "x".repeat(TEXT_BYTES));
                drafts.insert(&Draft { folder, number: self.clients.next(), text }).await.map(drop)
            }
            Err(_) => Ok(()),
        };
        !matches!(outcome, Err(WriteError::Unknown { .. }))
    }
}
