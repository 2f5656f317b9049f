//! Writes for a remote table. The node proposes them as its own, with a guard that keeps the order of their client.

use std::time::Instant;

use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::WriteError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::{Guard, Op, Rejection, Request};
use tabularaft_store::View;

use super::tables::{Origin, table_of};
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::{Head, Outcome};
use crate::remote::shape::Known;

pub(super) async fn write(
    node: &NodeShared,
    replica: &Replica,
    head: &Head,
    tables: &[Known],
    request: &Request,
    origin: Origin,
    deadline: Instant,
) -> Result<Outcome, Failure> {
    if origin == Origin::ThisNode
        && replica.has_unsettled_writes()
        && !has_local_content(&replica.store.read(), tables)
    {
        replica.settle(deadline).await?;
    }

    check(&replica.store.read(), tables, request, origin)?;
    // A stopping node waits for the writes of its own program too, and refuses none: shutdown hooks may still write.
    let _accepted = if origin == Origin::ThisNode { node.admin.accept_write() } else { None };

    let mut request = request.clone();
    if let Some((after, stamp)) = head.after.zip(head.stamp)
        && !simulation::has(Mutation::LateClientWritesDecided)
    {
        let seen = after.applied;
        if replica.store.read().applied().is_some_and(|applied| applied.term > seen.term) {
            return Err(too_late());
        }
        request.guards.insert(0, Guard::InOrder { seen, stamp });
    }

    match node.write_lent(&mut request, deadline).await {
        Err(WriteError::Rejected(Rejection::Overtaken)) => {
            // The reply has to bring the client a position that the leader accepts.
            replica.catch_up_within(deadline.saturating_duration_since(runtime::now())).await;
            Err(too_late())
        }
        written => Ok(Outcome::Written(written?)),
    }
}

fn has_local_content(view: &View, tables: &[Known]) -> bool {
    tables
        .iter()
        .filter_map(|known| view.schema().table_by_id(known.id))
        .any(|table| table.def.options.local_content)
}

/// A client repeats a write after this failure, if it still waits for the write.
fn too_late() -> Failure {
    simulation::mark!("client's write that came too late");
    Failure::unavailable("a failover or a later write of this client has overtaken the write")
}

/// Only records of the named tables may be written.
fn check(view: &View, tables: &[Known], request: &Request, origin: Origin) -> Result<(), Failure> {
    for known in tables {
        let def = &table_of(view, *known, origin)?.def;
        if origin == Origin::Elsewhere
            && def.options.owned
            && request.ops.iter().any(|op| op.table() == Some(known.id))
        {
            return Err(Failure::invalid(format!(
                "the records of table {} are owned by nodes, so only a member can write them",
                def.name
            )));
        }
    }

    let is_allowed = |op: &Op| match op {
        Op::DeleteIfUnchanged { .. } | Op::Rewrite { .. } => false,
        other => tables.iter().any(|known| other.table() == Some(known.id)),
    };
    match request.ops.iter().all(is_allowed) && request.releases.is_none() {
        true => Ok(()),
        false => Err(Failure::invalid("a remote table can only write records")),
    }
}
