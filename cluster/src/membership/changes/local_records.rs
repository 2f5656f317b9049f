//! Refuses or exports the records that a join would discard.

use std::path::PathBuf;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::JoinError;
use tabularaft_schema::TableName;

use super::export_tables::{self, LocalData};
use crate::node::lifecycle::Lifecycle;
use crate::node::shared::NodeShared;

#[derive(Default)]
pub(super) struct GivenUp {
    pub(super) exported: Vec<PathBuf>,
    pub(super) has_records_on_disk: bool,
}

/// The tables that have records now, unless `local_data` cannot give those records up.
pub(super) fn check(node: &NodeShared, local_data: LocalData) -> Result<Vec<(TableName, u64)>, JoinError> {
    let tables =
        node.replica().map(|replica| export_tables::holdings(&replica.store.view())).unwrap_or_default();

    match local_data {
        _ if tables.is_empty() => Ok(tables),
        LocalData::Refuse => Err(JoinError::WouldDiscardData { tables }),
        LocalData::Export if node.storage.is_diskless() => Err(JoinError::Export {
            path: PathBuf::from("exports"),
            why: "this node has no data directory to export to; dump the tables with `store-admin dump`, and join \
                  with `discard`"
                .to_owned(),
        }),
        LocalData::Export | LocalData::Discard => Ok(tables),
    }
}

/// Ends the writes of the replica, and then does with its records what `local_data` says. The caller stops the replica
/// afterwards, also after an error.
pub(super) async fn give_up(node: &NodeShared, local_data: LocalData) -> Result<GivenUp, JoinError> {
    let Some(replica) = node.replica() else { return Ok(GivenUp::default()) };

    // The pause comes before the look, so that no acknowledged write escapes. A stop would close the disc-only tables.
    replica.pause().await;
    let tables = check(node, local_data)?;
    // If this join fails, the other cluster may list the node, although the node has lost no data.
    node.storage.forget_unasked_founding();
    let view = replica.store.view();
    let has_records_on_disk = tables
        .iter()
        .filter_map(|(name, _)| view.table_named(name))
        .any(|copy| copy.effective_mode().is_on_disk());

    let mut exported = Vec::new();
    if let Some(dir) =
        node.storage.exports_dir().filter(|_| local_data == LocalData::Export && !tables.is_empty())
    {
        let disk = node.storage.seams.disk.clone();
        exported = runtime::blocking(move || export_tables::write(&view, &dir, &disk))
            .await
            .unwrap_or_else(|error| Err((PathBuf::new(), error.to_string())))
            .map_err(|(path, why)| JoinError::Export { path, why })?;
        node.lifecycle.emit(Lifecycle::Exported(exported.clone()));
    }
    Ok(GivenUp { exported, has_records_on_disk })
}
