//! Creating, expanding, contracting and dropping a table for a client.

use std::sync::Arc;

use tabularaft_engine::error::TableError;
use tabularaft_engine::write::Rejection;
use tabularaft_schema::{Difference, TableName};
use tabularaft_store::View;

use crate::admin::AdminErrorKind;
use crate::admin::handlers::layouts;
use crate::data::ddl::contract::contract_for_client;
use crate::data::ddl::current_schema::catch_up;
use crate::data::ddl::declare::ensure;
use crate::data::ddl::dropping;
use crate::data::ddl::spread::await_members;
use crate::data::ddl::wanted::{Missing, Wanted};
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::Outcome;
use crate::remote::shape::Shape;

/// What a declaration would do to its table.
pub(super) enum DeclarationEffect {
    Nothing,
    Creates,
    /// It makes this change.
    Expands(String),
    /// The table cannot serve the record type, for this reason.
    Fails(String),
}

/// Judges a declaration without carrying it out. If it changes nothing, this warns of what it leaves as it is.
pub(super) fn effect_of(view: &View, name: &TableName, own: &Shape, is_admin: bool) -> DeclarationEffect {
    if let Err(reserved) = name.check_not_reserved() {
        return DeclarationEffect::Fails(reserved.to_string());
    }

    let own = own.declaration();
    let wanted = Wanted::named(name, &own);
    let is_complete = match wanted.missing(view) {
        Err(why) => return DeclarationEffect::Fails(why),
        Ok(Missing::Table) => return DeclarationEffect::Creates,
        Ok(Missing::Nothing) => true,
        // The program can use the table without its ranges.
        Ok(Missing::Ranges) => !is_admin,
        Ok(Missing::Expansion) => false,
    };
    let table = view.schema().table(name.as_str());
    if let Some(table) = table.filter(|_| !is_complete) {
        let differences = view.schema().layout(table).differences(&table.def, &own.layout, &wanted.def);
        let differences = Difference::from_table(&differences, "the program");
        return DeclarationEffect::Expands(format!(
            "expand table {name} to record version {}: {differences}",
            own.layout.version()
        ));
    }
    if let Some(index) = wanted.missing_indexes(view).first() {
        return DeclarationEffect::Expands(format!("add the index {} to table {name}", index.name));
    }

    for why in table.into_iter().flat_map(|table| view.schema().drift(table, &own)) {
        tracing::warn!(table = %name, why, "a table is not as its record type declares");
    }
    DeclarationEffect::Nothing
}

pub(super) async fn declare(
    node: &Arc<NodeShared>,
    name: &TableName,
    own: &Shape,
) -> Result<Outcome, Failure> {
    // This node may not know yet that the table was dropped.
    catch_up(node).await?;
    let is_new =
        node.replica().is_some_and(|replica| replica.store.read().schema().table(name.as_str()).is_none());
    let outcome = changed(ensure(node, &Wanted::named(name, &own.declaration())).await)?;

    // So that a program can use the new table at once, through any node.
    let applied = node.replica().map(|replica| replica.store.view().applied_index());
    if is_new && let Some(applied) = applied {
        await_members(node, applied).await;
    }
    Ok(outcome)
}

pub(super) async fn create(node: &NodeShared, shape: &Shape) -> Result<Outcome, Failure> {
    match layouts::create(node, Box::new((*shape.def).clone()), Arc::clone(&shape.layout), false).await {
        Ok(_) => Ok(Outcome::Done),
        // Creating the same table twice does no harm.
        Err(error) if matches!(error.kind, AdminErrorKind::NotReady | AdminErrorKind::Unknown) => {
            Err(Failure::unavailable(error))
        }
        Err(error) => Err(Failure::Rejected(Rejection::Schema(error.message))),
    }
}

pub(super) async fn contract(
    node: &Arc<NodeShared>,
    name: &TableName,
    own: &Shape,
) -> Result<Outcome, Failure> {
    changed(Box::pin(contract_for_client(node, name, &own.declaration())).await)
}

pub(super) async fn drop_table(node: &Arc<NodeShared>, name: &TableName) -> Result<Outcome, Failure> {
    changed(dropping::drop_table(node, name).await)
}

fn changed<T>(outcome: Result<T, TableError>) -> Result<Outcome, Failure> {
    match outcome {
        Ok(_) => Ok(Outcome::Done),
        Err(TableError::Write(error)) => Err(error.into()),
        Err(other) => Err(Failure::Rejected(Rejection::Schema(other.to_string()))),
    }
}
