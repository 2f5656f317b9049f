//! Ids from a counter that all nodes share.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{ReadError, TableError, WriteError};
use tabularaft_engine::write::{Combine, Delta, Op, Request, Update};
use tabularaft_schema::{Record, TableDef};

use super::current_schema::refused;
use crate::data::table::write::write_error;
use crate::data::table::{Sum, Table};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// An ordinary table, so that backups have the counters beside the records that carry their ids.
// Persistent: the order of the fields is the format.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "tabularaft.sequence", kind = "ordered-set", crate = "tabularaft_schema")]
pub(crate) struct Counter {
    #[key]
    pub(crate) name: String,
    pub(crate) last: u64,
}

impl Counter {
    /// How many counters one request raises.
    pub(crate) const PER_REQUEST: usize = 500;

    /// Whether a table of this definition has counters as its records, whatever its name.
    pub(crate) fn fits(def: &TableDef) -> bool {
        Self::declaration().def.record_differences(def).is_empty()
    }
}

/// The place of [`Counter::last`] among the fields.
const LAST_FIELD: u32 = 1;

/// Ids from 1 upwards. No id is given twice in the cluster, and a later call gets a higher one. A call that fails may leave
/// a gap.
///
/// The counters are the records of the disc table `tabularaft.sequence`. Back it up together with the tables that hold the
/// ids. A restore raises the counters to those of the backup, and lowers none.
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
            ReadError::Stopped | ReadError::NoCluster { .. } => write_error(error),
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

/// Raises each counter to at least its given value, and then by `skip`. The leader computes both steps, so ids that are handed out
/// meanwhile do not come again.
pub(crate) async fn raise_counters(
    node: &Arc<NodeShared>,
    counters: Vec<Counter>,
    skip: i64,
) -> Result<(), TableError> {
    let handle = Node { inner: Arc::clone(node) };
    handle.create_table::<Counter>().await?;
    let table = node.replica_to_write()?.table_id(&Counter::declaration().def.name)?;
    let copy = handle.table::<Counter>().ok();

    let mut ops = Vec::new();
    for Counter { name, last } in counters {
        // Counters only rise, so this node's copy proves that one is high enough. Their table may be read-only.
        let known = copy.as_ref().and_then(|copy| copy.get(name.as_str()).ok()?).map(|known| known.last);
        if skip == 0 && known >= Some(last) {
            continue;
        }
        let first = Counter { name, last: 0 };
        let key = Bytes::from(first.key().into_bytes());
        let record = Bytes::from(first.encode().map_err(refused)?);

        // A step is a signed number, so a counter above `i64::MAX` takes a second step.
        let floor = i64::try_from(last).unwrap_or(i64::MAX);
        let rest = last.saturating_sub(known.unwrap_or(0).max(floor.unsigned_abs()));
        let rest = i64::try_from(rest).unwrap_or(i64::MAX);
        for (how, number) in [(Combine::Max, floor), (Combine::Add, rest), (Combine::Add, skip)] {
            let number = Delta::Integer(number);
            let change = Update::Combine { field: LAST_FIELD, how, number, otherwise: Some(record.clone()) };
            ops.push(Op::Update { table, key: key.clone(), change });
        }
    }

    if !ops.is_empty() {
        let request = Request::transaction(Vec::new(), ops, None);
        node.write(request, runtime::after(node.config.write_timeout())).await?;
    }
    Ok(())
}
