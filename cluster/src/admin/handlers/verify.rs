//! Comparing the copies of every table, as `store-admin verify` shows it.

use std::sync::Arc;

use tabularaft_schema::CopyMode;
use tabularaft_store::TableDigest;

use super::response::{replica, start_operation};
use crate::admin::AdminError;
use crate::admin::protocol::document::{CopyDigest, TableVerdict, VerifyReport};
use crate::admin::protocol::{AdminReply, Outcome};
use crate::data::ddl::compare;
use crate::engine::rpc::message::DigestOf;
use crate::node::shared::NodeShared;

/// Starts the comparison; with `content` it covers the content of the records and not their versions.
pub(crate) fn start(node: &Arc<NodeShared>, content: bool) -> Result<AdminReply, AdminError> {
    let (phase, of) = match content {
        true => ("comparing contents", DigestOf::Content),
        false => ("comparing copies", DigestOf::Copies),
    };
    start_operation(node, phase, |node, _| async move { all(&node, of).await.map(Outcome::Verified) })
}

async fn all(node: &NodeShared, of: DigestOf) -> Result<VerifyReport, AdminError> {
    replica(node)?;
    let (log_index, members) = compare::collect(node, of).await?;
    let view = replica(node)?.store.view();
    let unreachable =
        members.iter().filter(|member| member.tables.is_none()).map(|member| member.name.clone()).collect();
    let tables = view.schema().tables().filter(|table| !table.def.options.local_content).map(|table| {
        let copies = members.iter().filter_map(|member| {
            let found = member.of(table.id)?;
            let mode = table.mode_on(&member.name).unwrap_or(CopyMode::Ram);
            let node = member.name.clone();
            Some(CopyDigest { node, mode, records: found.records, digest: hex(&found) })
        });
        let copies: Vec<CopyDigest> = copies.collect();
        let equal = copies
            .windows(2)
            .all(|pair| matches!(pair, [a, b] if a.digest == b.digest && a.records == b.records));
        TableVerdict { table: table.def.name.clone(), equal, copies }
    });
    let tables: Vec<_> = tables.collect();
    node.transport.counters.verify_mismatches.add(tables.iter().filter(|table| !table.equal).count() as u64);
    Ok(VerifyReport { log_index, tables, unreachable })
}

/// A digest as operators read it.
pub(crate) fn hex(digest: &TableDigest) -> String {
    format!("{:032x}", digest.sum)
}
