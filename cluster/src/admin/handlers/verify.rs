//! Comparing the copies of every table, and the stored indexes with their tables, as `store-admin verify` shows it.

use std::sync::Arc;

use tabularaft_engine::base::text::joined;
use tabularaft_engine::rpc::message::DigestOf;
use tabularaft_schema::{CopyMode, NodeName};

use super::response::{replica, start_operation};
use crate::admin::AdminError;
use crate::admin::protocol::document::{CopyDigest, TableVerdict, VerifyReport};
use crate::admin::protocol::{AdminReply, Outcome};
use crate::data::ddl::compare;
use crate::data::ddl::compare::hex;
use crate::data::ddl::compare_indexes::{self, MemberIndexes, WrongIndex};
use crate::node::shared::NodeShared;

/// Starts the comparison; with `content` it covers the content of the records and not their versions.
pub(crate) fn start(node: &Arc<NodeShared>, content: bool) -> Result<AdminReply, AdminError> {
    let (phase, of) = match content {
        true => ("comparing contents", DigestOf::Content),
        false => ("comparing copies", DigestOf::Copies),
    };
    start_operation(node, phase, |node, reporter| async move {
        let report = copies(&node, of).await?;

        reporter.phase("comparing stored indexes");
        let members = compare_indexes::collect(&replica(&node)?, &report.unreachable).await;
        let wrong = members.iter().flat_map(|member| member.wrong.iter().flatten());
        node.transport.counters.verify_mismatches.add(wrong.count() as u64);
        with_indexes(report, members).map(Outcome::Verified)
    })
}

/// A wrong index fails the operation, so that no client overlooks it.
fn with_indexes(mut report: VerifyReport, members: Vec<MemberIndexes>) -> Result<VerifyReport, AdminError> {
    let mut faults = Vec::new();
    for MemberIndexes { name, wrong } in members {
        match wrong {
            Some(wrong) => faults.extend(wrong.iter().map(|index| fault_text(&name, index))),
            None => report.unreachable.push(name),
        }
    }
    if faults.is_empty() {
        return Ok(report);
    }

    let different = report.tables.iter().filter(|table| !table.equal);
    faults.extend(different.map(|table| format!("the copies of {} differ", table.table)));
    faults
        .extend(report.unreachable.iter().map(|node| format!("the copies on {node} could not be compared")));
    Err(AdminError::refused(joined(faults, "; ")))
}

fn fault_text(node: &NodeName, wrong: &WrongIndex) -> String {
    let WrongIndex { table, index, entries, entries_expected } = wrong;
    format!(
        "the stored index {index} of table {table} on {node} differs from the table's records ({entries} entries, and the \
         records give {entries_expected}); the node rebuilds the index now, so run `verify` again when `index list` \
         there shows no rebuild"
    )
}

async fn copies(node: &NodeShared, of: DigestOf) -> Result<VerifyReport, AdminError> {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, wrong: Option<Vec<WrongIndex>>) -> MemberIndexes {
        MemberIndexes { name: name.parse().unwrap(), wrong }
    }

    fn report(equal: bool) -> VerifyReport {
        let verdict = TableVerdict { table: "user".parse().unwrap(), equal, copies: Vec::new() };
        VerifyReport { log_index: 7, tables: vec![verdict], unreachable: Vec::new() }
    }

    #[test]
    fn a_member_that_has_not_compared_its_indexes_counts_as_unreachable() {
        let members = vec![member("n1@h", Some(Vec::new())), member("n2@h", None)];
        let unreachable = with_indexes(report(true), members).unwrap().unreachable;
        assert_eq!(joined(unreachable, " "), "n2@h");
    }

    #[test]
    fn a_wrong_index_fails_the_comparison_and_hides_no_other_fault() {
        let table = "user".parse().unwrap();
        let wrong = WrongIndex { table, index: "mail".to_owned(), entries: 4, entries_expected: 5 };
        let members = vec![member("n1@h", Some(vec![wrong])), member("n2@h", None)];
        let message = with_indexes(report(false), members).unwrap_err().message;
        for part in ["index mail of table user on n1@h differs", "copies of user differ", "on n2@h could not"]
        {
            assert!(message.contains(part), "{message}");
        }
    }
}
