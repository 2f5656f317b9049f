//! Writes for a remote table. The node proposes them as its own, so they outlast a change of the leader.

use std::time::Instant;

use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::{Op, Request};
use tabularaft_store::View;

use super::tables::{Origin, table_of};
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
    node.record_types.cautions.note_updates(replica, request);
    Ok(Outcome::Written(node.write(request.clone(), deadline).await?))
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
