//! Waits for the holders of a table after a change of its copy mode. A holder that stops progressing counts as down: it follows the
//! change when it works again.

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_engine::base::text::joined;
use tabularaft_engine::error::TableError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::copy_report::{CopyReport, ReportedCopy};
use tabularaft_schema::{CopyMode, NodeId};

use super::copy_room::holders_of;
use super::copy_target::{Awaited, CopyTarget, OnPhase, StepFailure};
use super::resolved_table::ResolvedTable;

/// From a holder's mode in the schema to the mode that is awaited; `None` leaves the holder out.
type AwaitedMode<'a> = dyn Fn(CopyMode) -> Option<CopyMode> + Send + Sync + 'a;

/// Returns when each holder that works has the table in the awaited mode, on its disk too.
pub(crate) fn await_holders<'a>(
    replica: &'a Arc<Replica>,
    table: &'a ResolvedTable,
    awaited: &'a AwaitedMode<'a>,
    on_phase: &'a OnPhase<'a>,
) -> Boxed<'a, Result<(), TableError>> {
    runtime::boxed(async move {
        let Ok(known) = table.current(replica) else { return Ok(()) };
        let mut down = BTreeSet::new();
        let mut stalls = Vec::new();

        for holder in holders_of(replica, &known) {
            let Some(mode) = known.mode_on(&holder.name).and_then(awaited) else { continue };
            let target = CopyTarget::new(replica, holder, table, mode, on_phase);
            let holder = &target.member;

            match CopyReport::ask(replica, holder, table.id).await {
                Err(_) => {}
                Ok(report) if report.has_disk_fault => {
                    stalls.push(format!("the disk of {} has failed or hangs", holder.name))
                }
                Ok(_) => match target.wait_until_complete(Awaited::Records).await {
                    Ok(copy) => {
                        on_phase("copied", whole(&copy));
                        continue;
                    }
                    // The copy was given up meanwhile, as by a learner whose `hold_only` list lacks the table.
                    Err(_)
                        if table
                            .current(replica)
                            .is_ok_and(|table| table.mode_on(&holder.name).is_none()) =>
                    {
                        continue;
                    }
                    Err(StepFailure::Passing(why)) => stalls.push(why),
                    Err(StepFailure::Lasting(TableError::Copy(why))) => {
                        return Err(unfinished(replica, table, &why));
                    }
                    Err(StepFailure::Lasting(error)) => return Err(error),
                },
            }

            tracing::warn!(node = %holder.name, "a node follows a change of mode when it is back");
            down.insert(holder.id);
        }

        if stalls.is_empty() || has_majority_without(replica, &down) {
            return Ok(());
        }
        Err(unfinished(
            replica,
            table,
            &format!("no majority of the voters has followed yet: {}", joined(stalls, "; ")),
        ))
    })
}

fn has_majority_without(replica: &Replica, down: &BTreeSet<NodeId>) -> bool {
    let voters = replica.voters();
    voters.is_unknown() || voters.has_majority(|voter| !down.contains(&voter))
}

fn unfinished(replica: &Replica, table: &ResolvedTable, why: &str) -> TableError {
    let name = table.current_name(replica);
    TableError::Copy(format!(
        "the copy mode of table {name} was changed, but {why}; `store-admin table set {name} --copy MODE` sets the former mode again"
    ))
}

pub(super) fn whole(copy: &ReportedCopy) -> Progress {
    let &ReportedCopy { records, held_bytes: bytes, .. } = copy;
    Progress { records, records_total: records, bytes, bytes_total: bytes }
}
