//! Contracts a table: drops what only former programs needed.

use std::sync::Arc;

use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{Layout, Record, TableName};
use tabularaft_store::Effect;
use tabularaft_store::feature_level::LAYOUTS;

use super::declare::refused;
use super::transform::reshape;
use super::versions::{self, MemberVersions};
use crate::base::progress::OnProgress;
use crate::base::text::joined;
use crate::engine::error::{TableError, WriteError};
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// # Ending old record versions
impl Node {
    /// Ends a rolling deployment: the table keeps exactly the fields of this type. The other fields are destroyed with
    /// their indexes, and programs of former record versions no longer start. [`Node::create_table`] has expanded the
    /// table for the type.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "user", copy = "ram")]
    /// struct UserV1 { #[key] id: u64, fax: String }
    ///
    /// #[derive(Record, Serialize, Deserialize)]
    /// #[record(table = "user", copy = "ram", version = 2)]
    /// struct User { #[key] id: u64, avatar: Option<String> }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// node.create_table::<UserV1>().await?;
    /// let old = node.table::<UserV1>()?;
    /// node.create_table::<User>().await?;
    /// assert!(node.contract::<User>().await.is_err(), "a handle of the former type is in use");
    /// drop(old);
    /// node.contract::<User>().await?;
    /// assert!(node.table::<UserV1>().is_err());
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// [`Rejection::Schema`](crate::Rejection::Schema) names the running members whose programs would break, and those that
    /// do not answer. Else as [`Node::transform`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::transform`].
    pub async fn contract<R: Record>(&self) -> Result<(), TableError> {
        let own = R::declaration();
        contract(&self.inner, &own.def.name, Some(&own.layout), Arc::new(|_| {})).await
    }

    /// As [`Node::contract`], to the record type of the table's newest version that a running member uses.
    ///
    /// # Errors
    ///
    /// As [`Node::contract`]; also if no running member uses that version.
    ///
    /// # Cancel safety
    ///
    /// As [`Node::transform`].
    pub async fn contract_table(&self, table: &TableName) -> Result<(), TableError> {
        contract(&self.inner, table, None, Arc::new(|_| {})).await
    }

    /// The record versions with which the running members use a table.
    ///
    /// # Errors
    ///
    /// [`TableError`] if there is no such table.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn record_versions(&self, table: &TableName) -> Result<Vec<MemberVersions>, TableError> {
        Ok(versions::of_members(&self.inner, table).await?)
    }
}

pub(crate) async fn contract(
    node: &Arc<NodeShared>,
    table: &TableName,
    to: Option<&Arc<Layout>>,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    let members = versions::of_members(node, table).await?;
    let view = node.replica().ok_or(WriteError::Stopped)?.store.view();
    view.system().require_level(LAYOUTS, "contracting a table").map_err(refused)?;
    let version = view.schema().layout(view.schema().require(table)?).version();
    drop(view);
    let newest = || {
        members
            .iter()
            .flat_map(|member| member.layouts.iter().flatten())
            .filter(|layout| layout.version() == version)
    };
    let broken = |layout: &&Arc<Layout>| members.iter().filter(|member| member.is_broken_by(layout)).count();
    let to = to.or_else(|| newest().min_by_key(broken));
    let obstacle = |member: &MemberVersions| match member.versions() {
        None => Some(format!("{} does not answer", member.node)),
        Some(versions) if to.map_or(!versions.is_empty(), |to| member.is_broken_by(to)) => Some(format!(
            "{} uses it with another record type, of version {}",
            member.node,
            joined(versions, " and ")
        )),
        Some(_) => None,
    };
    let obstacles = joined(members.iter().filter_map(obstacle), ", ");
    let not_contracted =
        |why: &str| refused(format!("table {table} is not contracted to record version {version}: {why}"));
    match to {
        _ if !obstacles.is_empty() => {
            Err(not_contracted(&format!("{obstacles}; run the new program on these members, or stop them"))
                .into())
        }
        Some(to) if to.version() == version => {
            reshape(
                node,
                table,
                Effect::Layout(LayoutChange::Contract(table.clone(), Arc::clone(to))),
                on_progress,
            )
            .await
        }
        Some(to) => Err(not_contracted(&format!("the record type has version {}", to.version())).into()),
        None => {
            Err(not_contracted("no running member has a record type for it; start a program that has one")
                .into())
        }
    }
}
