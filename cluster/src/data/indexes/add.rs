//! Adding and dropping an index while its table is in use.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_engine::base::progress::{OnProgress, Progress};
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{ReadError, TableError, WriteError};
use tabularaft_engine::replica::Replica;
use tabularaft_engine::rpc::message::ReportedState;
use tabularaft_engine::write::Rejection;
use tabularaft_engine::write::as_checked::is_redefined;
use tabularaft_schema::{IndexDef, SchemaChange, TableName};
use tabularaft_store::LogIndex;

use super::report;
use crate::data::ddl::current_schema::catch_up;
use crate::data::ddl::resolved_table::ResolvedTable;
use crate::data::ddl::spread::await_members;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

const POLL_MS: u64 = 20;

/// # Adding indexes at run time
impl Node {
    /// Adds a secondary index to a table that is in use, and returns when every live node has built it. Reads and
    /// writes continue meanwhile; the table is neither copied nor locked.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// use serde::{Deserialize, Serialize};
    /// use tabularaft::schema::{IndexDef, IndexOn};
    /// use tabularaft::{Node, Record, TableName};
    ///
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "post", copy = "ram", crate = "tabularaft::schema")]
    /// struct Post { #[key] id: u64, tags: Vec<String> }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// node.create_table::<Post>().await?;
    /// let posts = node.table::<Post>()?;
    /// posts.insert(&Post { id: 1, tags: vec!["raft".into(), "rust".into()] }).await?;
    ///
    /// let by_tag = IndexDef::new("by_tag", IndexOn::Each("tags".into()));
    /// node.add_index(&TableName::new("post").unwrap(), by_tag).await?;
    /// assert_eq!(posts.index("by_tag")?.get("rust")?[0].id, 1);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// The field does not exist, another index has the name, or a node lacks the function ([`TableError::Index`]);
    /// for a unique index also [`Rejection::Duplicates`] with duplicate values and their keys. Then the index is
    /// dropped again.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the index is still built, and the leader activates it some time later.
    pub async fn add_index(&self, table: &TableName, index: IndexDef) -> Result<(), TableError> {
        self.add_index_with(table, index, &|_| {}).await
    }

    /// As [`Node::add_index`], and reports the progress of the node that is furthest behind.
    ///
    /// # Errors
    ///
    /// As [`Node::add_index`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::add_index`].
    pub async fn add_index_with(
        &self,
        table: &TableName,
        index: IndexDef,
        on_progress: &(dyn Fn(Progress) + Send + Sync),
    ) -> Result<(), TableError> {
        self.inner.change_tables(add(&self.inner, table, index, on_progress)).await
    }

    /// Drops a secondary index.
    ///
    /// # Errors
    ///
    /// When there is no such table or index.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the change may or may not be made; if it is made, it is carried out without the
    /// caller.
    pub async fn drop_index(&self, table: &TableName, index: &str) -> Result<LogIndex, TableError> {
        self.inner.change_tables(self.inner.change_schema(drop_change(table.clone(), index))).await
    }

    /// Waits until an index can be read on this node.
    ///
    /// # Errors
    ///
    /// At the deadline: why the index cannot be read. Immediately if there is no such index, or this program
    /// lacks its function.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn wait_for_index(
        &self,
        table: &TableName,
        index: &str,
        timeout: Duration,
    ) -> Result<(), ReadError> {
        yield_if_retryable(async {
            let deadline = runtime::after(timeout);
            let readable = || async { Ok(self.copy_named(table)?.index(index).map(drop)?) };
            runtime::retry_until(deadline, runtime::ms(POLL_MS), ReadError::is_retryable, readable).await
        })
        .await
    }
}

/// Adds an index, waits until all live nodes have built it, and activates it.
pub(crate) fn add<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    index: IndexDef,
    on_progress: &'a OnProgress<'a>,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        let name = index.name.clone();
        let table = &ResolvedTable::named(&*node.replica_to_write()?, table)?;
        let added =
            table.begin_change(node, &|table| SchemaChange::AddIndex { table, index: index.clone() }).await?;
        // Only a node that has the index can report the duplicates in its local content.
        if node.newest_view().is_ok_and(|view| {
            view.schema().table_by_id(table.id).is_some_and(|it| it.def.options.local_content)
        }) {
            await_members(node, added).await;
        }

        loop {
            let replica = node.replica_to_write()?;
            if is_active(&replica, table, &name)? {
                return Ok(());
            }
            if all_have_built(node, &replica, table, &name, on_progress).await? {
                activate(node, &replica, table, &name).await?;
            } else {
                runtime::sleep(runtime::ms(POLL_MS)).await;
            }
        }
    })
}

/// `false` while the index is being built. Fails if the index or its table was dropped.
fn is_active(replica: &Replica, table: &ResolvedTable, index: &str) -> Result<bool, TableError> {
    match replica.store.view().schema().table_by_id(table.id) {
        Some(known) if known.building.contains(index) => Ok(false),
        Some(known) if known.def.index(index).is_some() => Ok(true),
        _ => {
            let why = "it was dropped while it was built".to_owned();
            Err(TableError::Index { table: table.current_name(replica), index: index.to_owned(), why })
        }
    }
}

/// Whether every live member can read through the index. If a member never can, the index is dropped again.
async fn all_have_built(
    node: &Arc<NodeShared>,
    replica: &Arc<Replica>,
    table: &ResolvedTable,
    index: &str,
    on_progress: &OnProgress<'_>,
) -> Result<bool, TableError> {
    let mut furthest_behind: Option<Progress> = None;
    for (member, state) in report::of_members(replica, table.id, index).await {
        match state {
            ReportedState::Ready => {}
            ReportedState::Building(progress) => {
                if furthest_behind.is_none_or(|behind| progress.records < behind.records) {
                    furthest_behind = Some(progress);
                }
            }
            ReportedState::Unavailable { why } => {
                drop_again(node, table, index).await;
                let (table, index) = (table.current_name(replica), index.to_owned());
                return Err(TableError::Index { table, index, why: format!("on {member}: {why}") });
            }
        }
    }
    if let Some(progress) = furthest_behind {
        on_progress(progress);
    }
    Ok(furthest_behind.is_none())
}

/// Activates the index, unless its table has just changed. A unique index for which there are duplicates is dropped instead.
async fn activate(
    node: &NodeShared,
    replica: &Replica,
    table: &ResolvedTable,
    index: &str,
) -> Result<(), WriteError> {
    let activation =
        table.request(replica, &|table| SchemaChange::ActivateIndex { table, index: index.to_owned() })?;
    match replica.write_when_checked(activation).await {
        Err(error) if is_redefined(&error) => catch_up(node).await,
        Err(error @ WriteError::Rejected(Rejection::Duplicates { .. })) => {
            drop_again(node, table, index).await;
            Err(error)
        }
        activated => activated.map(drop),
    }
}

async fn drop_again(node: &NodeShared, table: &ResolvedTable, index: &str) {
    if let Err(error) = table.continue_change(node, &|table| drop_change(table, index)).await {
        tracing::warn!(%error, table = table.id.0, index, "an index that cannot be kept is not dropped yet");
    }
}

fn drop_change(table: TableName, index: &str) -> SchemaChange {
    SchemaChange::DropIndex { table, index: index.to_owned() }
}
