//! Contracts a table: drops what only former programs needed.

use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_schema::__private::{Declaration, LayoutChange};
use tabularaft_schema::{Layout, Record, TableName};
use tabularaft_store::Effect;
use tabularaft_store::feature_level::{DECLARATIONS, LAYOUTS};

use super::declare::{refused, view_of};
use super::transform::reshape;
use super::trial::{own_type, try_elsewhere};
use super::versions::{self, MemberVersions};
use super::wanted::{check_level, has_details, layout_at};
use crate::base::progress::OnProgress;
use crate::base::text::joined;
use crate::engine::error::TableError;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// # Ending old record versions
impl Node {
    /// Ends a rolling deployment: the table keeps exactly the fields of this type. The other fields are destroyed, the
    /// indexes that only other versions declare are dropped, and programs of former record versions no longer start. A
    /// declared change that can lose records, such as a shorter time to live, takes effect.
    ///
    /// A type that is older than the table is refused, so a program that is rolled back destroys nothing.
    /// [`AdminClient::contract_table_to`](crate::admin::AdminClient::contract_table_to) abandons newer versions.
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
        contract(&self.inner, &own.def.name, Target::Type(own), Arc::new(|_| {})).await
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
        contract(&self.inner, table, Target::Version(None), Arc::new(|_| {})).await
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

/// What a table is contracted to.
#[derive(Clone, Copy)]
pub(crate) enum Target<D = &'static Declaration> {
    Type(D),
    /// The type that a running member has for this record version, by default the table's newest.
    Version(Option<u32>),
}

pub(crate) fn contract<'a>(
    node: &'a Arc<NodeShared>,
    table: &'a TableName,
    target: Target,
    on_progress: Arc<OnProgress<'static>>,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        let members = versions::of_members(node, table).await?;
        let change = contraction(node, table, target, &members)?;
        let own = match target {
            Target::Type(own) => Some(own),
            Target::Version(_) => own_type(node, table, change.layout()),
        };
        if own.is_none() {
            try_elsewhere(node, &members, &change).await?;
        }
        reshape(node, table, Effect::Layout(change), own, on_progress).await
    })
}

/// What a contraction would destroy or change, in words.
pub(crate) async fn losses(
    node: &NodeShared,
    table: &TableName,
    target: Target,
) -> Result<Vec<String>, TableError> {
    let change = contraction(node, table, target, &versions::of_members(node, table).await?)?;
    let schema = Arc::clone(view_of(node)?.schema());
    let Some(next) = schema.apply_layout(&change)? else { return Ok(Vec::new()) };
    Ok(schema.losses(schema.require(table)?, &next))
}

/// The change, unless it would break the program of a member.
fn contraction(
    node: &NodeShared,
    table: &TableName,
    target: Target<&Declaration>,
    members: &[MemberVersions],
) -> Result<LayoutChange, TableError> {
    let view = view_of(node)?;
    view.system().require_level(LAYOUTS, "contracting a table").map_err(refused)?;
    let present = view.schema().layout(view.schema().require(table)?);
    let (version, to) = match target {
        Target::Type(own) => {
            check_level(&view, table, &own.layout).map_err(refused)?;
            (own.layout.version(), Some(layout_at(&view, own)))
        }
        Target::Version(version) => {
            let version = version.unwrap_or(present.version());
            // A member that has not applied a raised level yet leaves out what the table must keep.
            let is_it = |layout: &&Arc<Layout>| {
                layout.version() == version && layout.has_details() == has_details(&view)
            };
            let broken =
                |layout: &&Arc<Layout>| members.iter().filter(|member| member.is_broken_by(layout)).count();
            let layouts = members.iter().flat_map(|member| member.layouts.iter().flatten());
            (version, layouts.filter(is_it).min_by_key(broken).cloned())
        }
    };
    if version < present.version() {
        view.system()
            .require_level(DECLARATIONS, "contracting a table to a former record version")
            .map_err(refused)?;
    }
    let obstacle = |member: &MemberVersions| match member.versions() {
        None => Some(format!("{} does not answer", member.node)),
        Some(versions) if to.as_ref().map_or(!versions.is_empty(), |to| member.is_broken_by(to)) => {
            Some(format!(
                "{} uses it with another record type, of version {}",
                member.node,
                joined(versions, " and ")
            ))
        }
        Some(_) => None,
    };
    let obstacles = joined(members.iter().filter_map(obstacle), ", ");
    let why = match to {
        _ if !(present.oldest_version()..=present.version()).contains(&version) => {
            format!("it is expanded for the versions {} to {}", present.oldest_version(), present.version())
        }
        _ if version < present.version() && matches!(target, Target::Type(_)) => format!(
            "it has version {}; to abandon that with its fields, run `store-admin table contract {table} --to-version {version}`",
            present.version()
        ),
        None if !obstacles.is_empty() && version == present.version() => format!(
            "{obstacles}; run the new program on these members, or name the version to keep with `--to-version`"
        ),
        _ if !obstacles.is_empty() => {
            format!("{obstacles}; run the program of that version on these members, or stop them")
        }
        Some(to) => return Ok(LayoutChange::Contract(table.clone(), to)),
        None => "no running member has a record type for it; start a program that has one".to_owned(),
    };
    Err(refused(format!("table {table} is not contracted to record version {version}: {why}")).into())
}

/// For the record type of a client, which has tried the records itself.
pub(crate) async fn contract_for_client(
    node: &Arc<NodeShared>,
    table: &TableName,
    own: &Declaration,
) -> Result<(), TableError> {
    let change = contraction(node, table, Target::Type(own), &versions::of_members(node, table).await?)?;
    reshape(node, table, Effect::Layout(change), None, Arc::new(|_| {})).await
}
