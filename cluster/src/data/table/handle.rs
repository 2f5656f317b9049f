//! The handle of a typed table.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::system::lock_token::FencingToken;
use tabularaft_engine::write::{Durability, Guard};
use tabularaft_schema::{Record, TableName};

use super::lookup::{self, TableLookup};
use super::table_id_cache::TableIdCache;
use crate::data::ddl::record_types::InUse;
use crate::node::example::example;
use crate::node::shared::NodeShared;

/// A record with the version under which it is stored. Versions grow with every write anywhere in the cluster and are
/// never used twice, so an equal version means that nothing was written in between.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Versioned<R> {
    /// The record.
    pub record: R,
    /// Its version, greater than zero.
    pub version: u64,
}

/// A table of records of type `R`.
///
/// Reads are local: they use this node's newest view, need no network, and see this node's own writes. Writes are
/// replicated, and return when they are committed *and* applied on this node. Every write waits for at most the
/// node's write timeout (see [`Table::with_timeout`]).
///
/// # Durability
///
/// A committed write survives the loss of any minority of the voters; in a table with a disc copy also a power loss
/// of all nodes, unless the handle has [another durability](Table::with_durability).
///
/// # Cancel safety
///
/// A write whose future is dropped may or may not happen.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// use serde::{Deserialize, Serialize};
/// use tabularaft::{Node, Record};
///
/// #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
/// #[record(table = "session", kind = "set", copy = "ram", crate = "tabularaft::schema")]
/// struct Session { #[key] client: String, node: String, clean: bool }
///
/// let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// node.create_table::<Session>().await?;
/// let sessions = node.table::<Session>()?;
/// sessions.insert(&Session { client: "c1".into(), node: "n1".into(), clean: true }).await?;
/// assert_eq!(sessions.get("c1")?.unwrap().node, "n1");
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
pub struct Table<R> {
    pub(super) node: Arc<NodeShared>,
    name: TableName,
    /// The record type.
    pub(crate) own: InUse,
    /// The id under which the table was last found; checked at each use, since a dropped table's id is never reused.
    known: Arc<TableIdCache>,
    pub(super) timeout: Duration,
    /// What each write requires.
    pub(crate) guards: Vec<Guard>,
    pub(crate) durability: Durability,
    /// `None`: each bulk operation has its default.
    pub(crate) step_records: Option<usize>,
    record: PhantomData<fn() -> R>,
}

impl_debug!(Table<R>, name);

impl<R> Clone for Table<R> {
    fn clone(&self) -> Self {
        Self {
            node: Arc::clone(&self.node),
            name: self.name.clone(),
            own: Arc::clone(&self.own),
            known: Arc::clone(&self.known),
            timeout: self.timeout,
            guards: self.guards.clone(),
            durability: self.durability,
            step_records: self.step_records,
            record: PhantomData,
        }
    }
}

/// # Options of the handle
impl<R: Record> Table<R> {
    pub(crate) fn open(node: Arc<NodeShared>, name: &TableName) -> Result<Self, ReadError> {
        let (own, known) = lookup::open(&node, name, R::declaration())?;
        let timeout = node.config.write_timeout();
        let (guards, durability) = (Vec::new(), Durability::default());
        Ok(Self {
            node,
            name: name.clone(),
            own,
            known,
            timeout,
            guards,
            durability,
            step_records: None,
            record: PhantomData,
        })
    }

    /// The name under which the table was opened. The handle stays with its table when that is renamed.
    pub fn name(&self) -> &TableName {
        &self.name
    }

    pub(crate) fn node(&self) -> &Arc<NodeShared> {
        &self.node
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.timeout
    }

    /// The same table with another time limit for writes and waiting reads.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { timeout, ..self.clone() }
    }

    /// The same table, whose writes have this durability. A transaction has [its own](crate::Tx::set_durability).
    ///
    #[doc = example!(
        "let fast = users.with_durability(tabularaft::Durability::Written);"
        "fast.delete(1).await?;"
        "assert!(!users.contains(1)?);"
    )]
    #[must_use]
    pub fn with_durability(&self, durability: Durability) -> Self {
        Self { durability, ..self.clone() }
    }

    /// The same table, whose writes the leader rejects with [`Rejection::StaleToken`](crate::Rejection::StaleToken) unless
    /// the token is still valid. The same holds for a transaction that [opens](crate::Tx::open) this handle. The token takes
    /// the place of an earlier token of the same lock.
    #[must_use]
    pub fn with_token(&self, token: &FencingToken) -> Self {
        let mut table = self.clone();
        Guard::require_token(&mut table.guards, token);
        table
    }

    pub(super) fn lookup(&self) -> TableLookup<'_> {
        TableLookup { node: &self.node, name: &self.name, own: &self.own, known: &self.known }
    }
}
