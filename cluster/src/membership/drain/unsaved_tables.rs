//! Keeps the shutdown of all members from ending a disc table whose first save has not succeeded.

use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_schema::{CopyMode, NodeName, Table};
use tabularaft_store::View;

use crate::membership::roster::details::{self, Reported};
use crate::node::shared::NodeShared;

const ANSWER_MS: u64 = 5_000;
const ASK_AGAIN_MS: u64 = 200;

/// What is known about a holder's copy on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SaveState {
    /// The save may still succeed, or be given up.
    Saving,
    GivenUp,
    Unreported,
    Saved,
}

/// Waits for the first saves that are about to end.
pub(super) async fn check(node: &NodeShared, replica: &Replica) -> Result<(), String> {
    let patience_ms = replica.config.patience_ms(ANSWER_MS);
    let deadline = runtime::now() + runtime::ms(patience_ms);

    // Taken once, so that the holders can catch up with this view while clients write.
    let view = replica.store.view();
    loop {
        let reports = details::of_all(node, replica, patience_ms).await;
        match first_refusal(&view, &reports) {
            None => return Ok(()),
            Some((SaveState::Saving, _)) if runtime::now() < deadline => {}
            Some((_, refusal)) => return Err(refusal),
        }
        runtime::sleep(runtime::ms(ASK_AGAIN_MS)).await;
    }
}

fn first_refusal(view: &View, reports: &[Reported]) -> Option<(SaveState, String)> {
    view.schema().tables().find_map(|table| {
        let holders: Vec<_> = reports.iter().filter_map(|report| holder(view, table, report)).collect();
        let (state, holder) = obstacle(&holders, table.def.options.local_content)?;

        let table = &table.def.name;
        let refusal = match state {
            SaveState::GivenUp => format!(
                "table {table} is on no disk, because the table does not fit on {holder}; free some space there, or back the \
                 table up and change its copy mode to ram"
            ),
            SaveState::Saving => format!("{holder} has not confirmed yet that table {table} is on its disk; try again"),
            _ => format!("{holder} has not reported whether table {table} is on its disk; try again"),
        };
        Some((state, refusal))
    })
}

/// `None` for a member that has no copy to save, is still copying, or has stopped already.
fn holder<'r>(view: &View, table: &Table, report: &'r Reported) -> Option<(SaveState, &'r NodeName)> {
    let name = &report.details.name;
    if report.is_diskless || !table.mode_on(name).is_some_and(CopyMode::is_on_disk) {
        return None;
    }

    if report.details.version.is_none() {
        let (_, member) = view.system().member_named(name)?;
        return member.status.is_active().then_some((SaveState::Unreported, name));
    }

    match &report.standing {
        Some(its) if its.unsaved_tables.contains(&table.id) => Some((SaveState::GivenUp, name)),
        Some(its) if its.saving_tables.contains(&table.id) => Some((SaveState::Saving, name)),
        Some(its) if its.arriving_tables.contains(&table.id) => None,
        // A holder that lags may not know of a new copy mode yet.
        Some(its) if its.applied < view.applied() => Some((SaveState::Saving, name)),
        _ => Some((SaveState::Saved, name)),
    }
}

/// The holder with which records may end. With local content, no other holder has those records.
fn obstacle<Name: Copy>(holders: &[(SaveState, Name)], is_local: bool) -> Option<(SaveState, Name)> {
    if !is_local && holders.iter().any(|(state, _)| *state == SaveState::Saved) {
        return None;
    }
    holders.iter().copied().filter(|(state, _)| *state != SaveState::Saved).min_by_key(|(state, _)| *state)
}

#[cfg(test)]
mod tests {
    use super::SaveState::{GivenUp, Saved, Saving, Unreported};
    use super::*;

    #[test]
    fn only_a_reported_save_protects_a_table() {
        assert_eq!(obstacle(&[(Unreported, 1), (GivenUp, 2)], false), Some((GivenUp, 2)));
        assert_eq!(obstacle(&[(GivenUp, 1), (Saving, 2)], false), Some((Saving, 2)));
        assert_eq!(obstacle(&[(Unreported, 1)], false), Some((Unreported, 1)));
        assert_eq!(obstacle(&[(Unreported, 1), (GivenUp, 2), (Saved, 3)], false), None);
    }

    #[test]
    fn each_holder_has_to_save_its_local_content() {
        assert_eq!(obstacle(&[(Saved, 1), (GivenUp, 2)], true), Some((GivenUp, 2)));
        assert_eq!(obstacle(&[(Saved, 1), (Saved, 2)], true), None);
    }
}
