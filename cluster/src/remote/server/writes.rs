//! Writes for a remote table. The node proposes them as its own, so they outlast a change of the leader.

use std::time::Instant;

use tabularaft_store::View;

use super::tables::{Origin, table_of};
use crate::data::transaction::conflict::wait_for_version;
use crate::engine::error::WriteError;
use crate::engine::replica::Replica;
use crate::engine::write::{Op, Rejection, Request};
use crate::node::shared::NodeShared;
use crate::remote::failure::Failure;
use crate::remote::message::Outcome;
use crate::remote::shape::Known;

pub(super) async fn write(
    node: &NodeShared,
    replica: &Replica,
    tables: &[Known],
    request: &Request,
    origin: Origin,
    deadline: Instant,
) -> Result<Outcome, Failure> {
    check(&replica.store.read(), tables, request, origin)?;
    // A stopping node waits for the writes of its own program too, and refuses none: shutdown hooks may still write.
    let _accepted = if origin == Origin::ThisNode { node.admin.accept_write() } else { None };
    let outcome = node.write(request.clone(), deadline).await;
    if let Err(WriteError::Rejected(
        Rejection::Conflict { version, .. }
        | Rejection::VersionDiffers { found: version, .. }
        | Rejection::ValueDiffers { version, .. }
        | Rejection::KeyExists { version, .. },
    )) = &outcome
    {
        // So the sender's next read, on any node, finds what was in its way.
        wait_for_version(replica, *version, deadline).await;
    }
    Ok(Outcome::Written(outcome?))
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
        Op::Nothing => true,
        Op::DeleteIfUnchanged { .. } | Op::Rewrite { .. } => false,
        other => tables.iter().any(|known| other.table() == Some(known.id)),
    };
    match request.ops.iter().all(is_allowed) && request.releases.is_none() {
        true => Ok(()),
        false => Err(Failure::invalid("a remote table can only write records")),
    }
}
