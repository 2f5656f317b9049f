//! Declares the program's record types again: for the hidden tables of a restore, for tables that have been replaced without
//! that step, and after the feature level has risen, when a table may be able to remember more of a declaration.

use std::sync::{Arc, Weak};

use futures::future::BoxFuture;
use tabularaft_engine::base::progress::OnProgress;
use tabularaft_engine::error::TableError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::reconcile::{Next, Reconcile};
use tabularaft_schema::{TableDef, TableName};

use super::current_schema::view_of;
use super::declare::{ensure, ensure_reserved, is_refusal};
use super::sharded::declared_for;
use super::transform::{transform, transformed};
use super::wanted::{Attempt, Missing, Wanted};
use crate::node::shared::NodeShared;

pub(crate) struct Renewal {
    node: Weak<NodeShared>,
    /// The feature level, the version of the schema and the number of declarations at which nothing was outdated.
    seen: Option<(u8, u64, u64)>,
}

impl Renewal {
    pub(crate) fn new(node: Weak<NodeShared>) -> Self {
        Self { node, seen: None }
    }
}

impl Reconcile for Renewal {
    const PAUSE_MS: u64 = 100;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let Some(node) = self.node.upgrade() else { return Next::OnChange };
        let view = replica.store.view();
        let now = (view.system().feature_level(), view.schema().version(), node.record_types.notes());
        drop(view);
        if self.seen == Some(now) {
            return Next::OnChange;
        }
        node.record_types.forget_dropped(&replica.store);
        if renew(&node).await {
            self.seen = Some(now);
        }
        Next::Soon
    }
}

/// Returns false if something is to be tried again.
pub(crate) async fn renew(node: &Arc<NodeShared>) -> bool {
    let mut is_done = true;
    for (table, own, last) in node.record_types.attempts() {
        if view_of(node).is_ok_and(|view| last.is_outdated_by(&Attempt::at(&view, &table))) {
            let updated = update(node, &Wanted::named(&table, own), last.refusal.is_none()).await;
            is_done &= updated.err().is_none_or(|error| is_refusal(&error));
        }
    }
    is_done
}

/// As [`ensure`], for a caller that cannot tell the program: a refusal goes to the log and the status.
///
/// `was_usable` says that the program could use the table that this one replaces. Its migrations have run on that, so they run
/// on this one too.
pub(super) fn update<'a>(
    node: &'a Arc<NodeShared>,
    wanted: &'a Wanted<'static>,
    was_usable: bool,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        let table = &wanted.def.name;
        let began = Attempt::at(&*view_of(node)?, table);
        let updating = async {
            if was_usable {
                migrate(node, wanted).await?;
            }
            ensure(node, wanted).await
        };
        let outcome = updating.await;
        let attempt = match &outcome {
            Ok(attempt) => attempt.clone(),
            Err(error) if is_refusal(error) => {
                let error = error.without_values();
                tracing::error!(%table, error, "a table is not as its program declares");
                began.refused(error)
            }
            Err(_) => return outcome.map(drop),
        };
        if let Some(own) = wanted.own.filter(|own| node.record_types.is_declared(table, own)) {
            node.record_types.note(table, own, attempt);
        }
        outcome.map(drop)
    })
}

/// Brings the hidden table of a restore up to date for the record type that this program has declared under the name `takes`.
///
/// A refusal means that the program could not use the table. An index that cannot be built is only left out.
pub(crate) fn prepare<'a>(
    node: &'a Arc<NodeShared>,
    hidden: &'a TableName,
    takes: &'a TableName,
    on_progress: &'a OnProgress<'a>,
) -> BoxFuture<'a, Result<(), TableError>> {
    Box::pin(async move {
        let types = &node.record_types;
        let Some(own) = types.in_use(takes).into_iter().find(|own| types.is_declared(takes, own)) else {
            return Ok(());
        };
        let mut wanted = Wanted::named(hidden, own);
        if let Some(table) = view_of(node)?.schema().table(hidden.as_str()) {
            // Only the name that the table takes shows that it is a shard's part.
            let restored = TableDef { name: takes.clone(), ..TableDef::clone(&table.def) };
            wanted.def.kind = declared_for(&own.def, &restored).kind;
        }

        let updating = async {
            migrate(node, &wanted).await?;
            ensure_reserved(node, &wanted).await
        };
        let outcome = updating.await;

        // Also after a refusal: a table gets another name only when all its records have one version.
        transformed(node, hidden, on_progress).await?;

        let is_usable = matches!(wanted.missing(&*view_of(node)?), Ok(Missing::Nothing | Missing::Ranges));
        match outcome {
            Err(error) if is_refusal(&error) && is_usable => Ok(()),
            outcome => outcome.map(drop),
        }
    })
}

/// Runs the migrations that the program has for the table's record version, if any.
async fn migrate(node: &Arc<NodeShared>, wanted: &Wanted<'static>) -> Result<(), TableError> {
    let is_due = wanted.awaits_migration(&*view_of(node)?);
    let Some(own) = wanted.own.filter(|_| is_due) else { return Ok(()) };
    let layout = Arc::clone(&own.declared);
    let migrated = transform(node, &wanted.def.name, layout, Some(own), Arc::new(|_| {})).await;
    // Otherwise another member has been faster.
    if wanted.awaits_migration(&*view_of(node)?) { migrated } else { Ok(()) }
}
