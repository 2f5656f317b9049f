//! Declares the program's record types again after a restore has replaced their tables, and after `cluster upgrade`.

use std::sync::{Arc, Weak};

use futures::future::BoxFuture;

use super::declare::{ensure, is_refusal, view_of};
use super::transform::transform;
use super::wanted::{Attempt, Wanted};
use crate::engine::error::TableError;
use crate::engine::replica::Replica;
use crate::engine::replica::reconcile::{Next, Reconcile};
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
        let migrates = was_usable && wanted.awaits_migration(&*view_of(node)?);
        let updating = async {
            if let Some(own) = wanted.own.filter(|_| migrates) {
                let transformed =
                    transform(node, table, Arc::clone(&own.declared), Some(own), Arc::new(|_| {})).await;
                // Otherwise another member has been faster.
                if wanted.awaits_migration(&*view_of(node)?) {
                    transformed?;
                }
            }
            ensure(node, wanted).await
        };
        let outcome = updating.await;
        let attempt = match &outcome {
            Ok(attempt) => attempt.clone(),
            Err(error) if is_refusal(error) => {
                tracing::error!(%table, %error, "a table is not as its program declares");
                began.refused(error.to_string())
            }
            Err(_) => return outcome.map(drop),
        };
        if let Some(own) = wanted.own.filter(|own| node.record_types.is_declared(table, own)) {
            node.record_types.note(table, own, attempt);
        }
        outcome.map(drop)
    })
}
