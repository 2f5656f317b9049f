//! Ids from a counter that all nodes share.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use tabularaft_schema::Record;

use super::declare::refused;
use crate::data::table::{Sum, Table};
use crate::engine::error::ReadError;
use crate::engine::error::{TableError, WriteError};
use crate::node::handle::Node;

/// An ordinary table, so that backups have the counters beside the records that carry their ids.
// Persistent: the order of the fields is the format.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "tabularaft.sequence", kind = "ordered-set", crate = "tabularaft_schema")]
struct Counter {
    #[key]
    name: String,
    last: u64,
}

/// Ids from 1 upwards. No id is given twice in the cluster, and a later call gets a higher one. A call that fails may leave
/// a gap.
///
/// The counters are the records of the disc table `tabularaft.sequence`. Back it up and restore it together with the
/// tables that hold the ids.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// let orders = node.sequence("order").await?;
/// assert_eq!(orders.next().await?, 1);
/// assert_eq!(orders.reserve(100).await?, 2..102);
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[derive(Clone)]
pub struct Sequence {
    counters: Table<Counter>,
    name: String,
}

/// # Sequences
impl Node {
    /// The sequence of this name. The first call in a cluster creates the table of the counters.
    ///
    /// # Errors
    ///
    /// As [`Node::create_table`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::create_table`].
    pub async fn sequence(&self, name: impl Into<String>) -> Result<Sequence, TableError> {
        self.create_table::<Counter>().await?;
        let counters = self.table().map_err(|error| match error {
            ReadError::Stopped => WriteError::Stopped,
            other => refused(other),
        })?;
        Ok(Sequence { counters, name: name.into() })
    }
}

impl Sequence {
    /// The next id. It costs one write.
    ///
    /// # Errors
    ///
    /// As [`Table::add`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped an id may be skipped.
    pub async fn next(&self) -> Result<u64, WriteError> {
        Ok(self.reserve(1).await?.start)
    }

    /// The next `count` ids, for the cost of one write.
    ///
    /// # Errors
    ///
    /// As [`Table::add`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the ids may be skipped.
    pub async fn reserve(&self, count: u32) -> Result<Range<u64>, WriteError> {
        let first = Counter { name: self.name.clone(), last: 0 };
        match self
            .counters
            .update(self.name.as_str(), Counter::fields().last.plus(i64::from(count)), Some(&first))
            .await?
        {
            Sum::Unsigned(last) if last >= count.into() && last < u64::MAX => {
                Ok(last + 1 - u64::from(count)..last + 1)
            }
            _ => Err(WriteError::Unknown {
                why: "the counter has no ids left, or its value was lost".to_owned(),
            }),
        }
    }
}

impl std::fmt::Debug for Sequence {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sequence").field("name", &self.name).finish_non_exhaustive()
    }
}
