//! Limits a restore to the tables that have lost their records.
//!
//! The status advises such a restore before anybody knows whether a ram table will survive the return of the quorum. In a
//! table that has survived, the restore would bring back what clients have deleted since the backup.

use std::collections::BTreeMap;

use tabularaft_engine::base::runtime;
use tabularaft_schema::TableName;
use tabularaft_store::{BackupHeader, BackupTable};

use super::destination::Destination;
use super::options::RestoreOptions;
use super::plan::{How, Planned};
use crate::admin::protocol::restore_request::TableFacts;
use crate::admin::protocol::{AdminRequest, RestoreRequest};
use crate::admin::{AdminClient, AdminError, AdminErrorKind};

const PATIENCE_MS: u64 = 60_000;
const ASK_AGAIN_MS: u64 = 200;

/// Returns when the node has caught up with a leader, and has loaded the tables. None of them is about to restart then.
pub(super) async fn await_settled(
    client: &AdminClient,
    saved: &[BackupTable],
    options: &RestoreOptions,
) -> Result<(), AdminError> {
    let saved_names = saved.iter().map(|table| &table.def.name);
    let chosen = saved_names.filter(|name| options.selects(name));
    let names: Vec<TableName> = chosen.map(|name| options.into.get(name).unwrap_or(name).clone()).collect();

    let deadline = runtime::after(runtime::ms(PATIENCE_MS));
    runtime::retry_until(deadline, runtime::ms(ASK_AGAIN_MS), may_pass, || check_settled(client, &names))
        .await
}

fn may_pass(error: &AdminError) -> bool {
    matches!(error.kind, AdminErrorKind::NotReady | AdminErrorKind::Unknown)
}

async fn check_settled(client: &AdminClient, names: &[TableName]) -> Result<(), AdminError> {
    // The node answers this request only after it has caught up.
    let request = AdminRequest::Restore(RestoreRequest::Facts(Vec::new()));
    client.ask_for_json::<BTreeMap<TableName, TableFacts>>(&request).await?;

    let tables = client.tables().await?;
    match tables.iter().find(|table| table.records.is_none() && names.contains(&table.name)) {
        None => Ok(()),
        Some(table) => Err(AdminError::not_ready(format!(
            "this node has not loaded table {}, so it cannot tell whether the table has restarted empty; repeat the \
             command at a voter that is ready",
            table.name
        ))),
    }
}

/// Leaves each table as it is that has records, and that no member has seen restart since the backup.
pub(super) fn keep_survivors(planned: &mut [Planned], destination: &Destination, header: &BackupHeader) {
    // The log indexes of another cluster say nothing about this cluster.
    let survey = destination.is_origin.then_some(&destination.survey);

    for planned in planned.iter_mut().filter(|planned| matches!(planned.how, How::Merge { .. })) {
        let name = &planned.def.name;
        let restarted_at = survey.and_then(|survey| survey.restarts.get(name));
        let has_restarted = restarted_at.is_some_and(|index| *index > header.log_index.0);
        let is_empty = destination.tables.get(name).is_some_and(|live| live.records == Some(0));

        if !has_restarted && !is_empty {
            planned.how = How::KeepSurvivor;
        }
    }
}

pub(super) fn warning_of_survivor(planned: &Planned) -> Option<String> {
    let table = &planned.def.name;
    (planned.how == How::KeepSurvivor).then(|| {
        format!(
            "table {table} has records, and no running member has seen the table restart empty since the backup, so the \
             table was left as it is; if the table lacks records, repeat the command without --if-restarted"
        )
    })
}
