//! Contracts a table: drops what only former programs needed.

use std::sync::Arc;

use tabularaft_engine::base::progress::OnProgress;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::TableError;
use tabularaft_schema::__private::{Declaration, LayoutChange, Loss};
use tabularaft_schema::{Layout, Record, TableName};

use super::checked::CheckedChange;
use super::plan::{Basis, Plan, Planner, Setback};
use super::trial::own_type;
use super::versions::{self, MemberVersions};
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// # Ending old record versions
impl Node {
    /// Ends a rolling deployment: the table keeps exactly the fields of this type. The other fields are destroyed, the
    /// indexes that only other versions declare are dropped, and programs of former record versions no longer start. A
    /// declared change that can lose records, such as a shorter time to live, takes effect if this type still declares it.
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
    /// struct User { #[key] id: u64, age: Option<u8> }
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
    /// do not answer. It also names a loss that another running build of this version does not declare, and a new `#[expires]`
    /// that would delete records for a default in the past. Else as [`Node::transform`].
    ///
    /// # Cancel safety
    ///
    /// As [`Node::transform`].
    pub async fn contract<R: Record>(&self) -> Result<(), TableError> {
        let own = R::declaration();
        self.inner
            .change_tables(contract(&self.inner, &own.def.name, Target::of_type(own), Arc::new(|_| {})))
            .await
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
        self.inner.change_tables(contract(&self.inner, table, Target::Version(None), Arc::new(|_| {}))).await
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
        yield_if_retryable(async { Ok(versions::of_members(&self.inner, table).await?) }).await
    }
}

/// What a table is contracted to.
pub(crate) enum Target<'a> {
    /// A layout of the table's newest version, with its record type if the caller has one.
    Layout(Arc<Layout>, Option<&'a Declaration>),
    /// The type that a running member has for this record version, by default the table's newest.
    Version(Option<u32>),
}

pub(crate) async fn contract(
    node: &Arc<NodeShared>,
    table: &TableName,
    target: Target<'_>,
    on_progress: Arc<OnProgress<'static>>,
) -> Result<(), TableError> {
    CheckedChange::new(node, table, &target).commit(on_progress).await?;
    Ok(())
}

/// For the record type of a client, which has tried the records itself.
pub(crate) async fn contract_for_client(
    node: &Arc<NodeShared>,
    table: &TableName,
    own: &Declaration,
) -> Result<(), TableError> {
    contract(node, table, Target::of_type(own), Arc::new(|_| {})).await
}

impl Planner for Target<'_> {
    fn is_of_record_type(&self) -> bool {
        matches!(self, Self::Layout(_, Some(_)))
    }

    fn plan(&self, node: &NodeShared, basis: &Basis) -> Result<Option<Plan>, Setback> {
        let to = self.unless_it_breaks_members(basis)?;
        let change = contraction(basis, &to);
        let Some(mut plan) = Plan::of_layout(basis, change.clone())? else { return Ok(None) };
        require_agreement(basis, &to)?;

        let own = match self {
            Self::Layout(_, Some(own)) => Some(*own),
            _ => own_type(node, basis.name(), &to),
        };
        if let Some(trial) = &mut plan.trial {
            trial.default_ends = basis.layout.past_default_ends(change.layout(), runtime::unix_ms());
            trial.next.reader = own.and_then(|own| own.reader);
            trial.elsewhere = own.is_none().then_some(change);
        }
        Ok(Some(plan))
    }
}

impl<'a> Target<'a> {
    fn of_type(own: &'a Declaration) -> Self {
        Self::Layout(Arc::clone(&own.declared), Some(own))
    }

    /// The record version, and its layout if a running program has one.
    fn resolve(&self, basis: &Basis) -> (u32, Option<Arc<Layout>>) {
        match self {
            Self::Layout(layout, _) => (layout.version(), Some(Arc::clone(layout))),
            Self::Version(version) => {
                let version = version.unwrap_or(basis.layout.version());
                let mildest = builds(basis, version).map(|(_, layout)| layout).min_by_key(|layout| {
                    let broken = basis.members.iter().filter(|member| member.is_broken_by(layout)).count();
                    (broken, harm_of(basis, layout).map_or(usize::MAX, |losses| losses.len()))
                });
                (version, mildest.cloned())
            }
        }
    }

    /// The layout that the table is to get.
    fn unless_it_breaks_members(&self, basis: &Basis) -> Result<Arc<Layout>, Setback> {
        let (version, to) = self.resolve(basis);
        let present = &basis.layout;
        let table = basis.name();
        let obstacles =
            joined(basis.members.iter().filter_map(|member| obstacle(member, to.as_deref())), ", ");
        let why = match to {
            _ if !(present.oldest_version()..=present.version()).contains(&version) => {
                format!(
                    "it is expanded for the versions {} to {}",
                    present.oldest_version(),
                    present.version()
                )
            }
            _ if version < present.version() && matches!(self, Self::Layout(..)) => format!(
                "it has version {}; to abandon that with its fields, run `store-admin table contract {table} --to-version {version}`",
                present.version()
            ),
            None if !obstacles.is_empty() && version == present.version() => format!(
                "{obstacles}; run the new program on these members, or name the version to keep with `--to-version`"
            ),
            _ if !obstacles.is_empty() => {
                format!("{obstacles}; run the program of that version on these members, or stop them")
            }
            Some(to) => return Ok(to),
            None => "no running member has a record type for it; start a program that has one".to_owned(),
        };
        Err(not_contracted(basis, version, &why))
    }
}

fn not_contracted(basis: &Basis, version: u32, why: &str) -> Setback {
    Setback::Unauthorized(format!(
        "table {} is not contracted to record version {version}: {why}",
        basis.name()
    ))
}

/// Why the member keeps a table from getting this layout, or any layout.
fn obstacle(member: &MemberVersions, to: Option<&Layout>) -> Option<String> {
    let node = &member.node;
    match member.versions() {
        None => Some(format!("{node} does not answer")),
        Some(versions) if to.map_or(!versions.is_empty(), |to| member.is_broken_by(to)) => {
            Some(format!("{node} uses it with another record type, of version {}", joined(versions, " and ")))
        }
        Some(_) => None,
    }
}

/// The record types that the running members have for a version.
fn builds(basis: &Basis, version: u32) -> impl Iterator<Item = (&MemberVersions, &Arc<Layout>)> {
    let all = basis.members.iter();
    let all = all.flat_map(|member| member.layouts.iter().flatten().map(move |layout| (member, layout)));
    all.filter(move |(_, layout)| layout.version() == version)
}

/// Going back revives no `#[expires]`: records may have passed their ends while the rule was off.
fn contraction(basis: &Basis, to: &Arc<Layout>) -> LayoutChange {
    let revives = to.version() < basis.layout.version() && basis.layout.new_expiry_in(to).is_some();
    let layout = if revives { Arc::new(to.with_expiry(None)) } else { Arc::clone(to) };
    LayoutChange::Contract(basis.name().clone(), layout)
}

/// What a contraction to this layout would lose; `None` if it is impossible.
fn harm_of(basis: &Basis, to: &Arc<Layout>) -> Option<Vec<Loss>> {
    let planned = basis.view.schema().plan(&contraction(basis, to)).ok()?;
    let losses = planned.into_iter().flat_map(|planned| basis.losses(&planned.def, &planned.layout));
    Some(losses.filter(Loss::is_harmful).collect())
}

/// A version number does not identify a declaration, so each running build of the version must imply each loss.
fn require_agreement(basis: &Basis, to: &Arc<Layout>) -> Result<(), Setback> {
    let ours = harm_of(basis, to).unwrap_or_default();
    for (member, build) in builds(basis, to.version()).filter(|(_, build)| *build != to) {
        let Some(theirs) = harm_of(basis, build) else { continue };
        if let Some(loss) = ours.iter().find(|loss| !theirs.contains(loss)) {
            let why = format!(
                "that {}, and {} runs another build of this version, which does not declare that; run one build on \
                 all members",
                loss.what, member.node
            );
            return Err(not_contracted(basis, to.version(), &why));
        }
    }
    Ok(())
}
