//! A schedule for backups that a node knows before it starts, and the guard that keeps it from forming an empty cluster.

use std::sync::{Arc, OnceLock};

use tabularaft_engine::error::StartError;

use crate::admin::backup::BackupFailure;
use crate::admin::backup::scheduled::{BackupLocation, BackupSchedule};
use crate::membership::formation::restraint::WAYS_TO_FORM;
use crate::node::handle::Node;
use crate::node::shared::NodeShared;

/// Schedules the backups, and sets the guard. Comes before the node can form a cluster.
pub(super) fn schedule(node: &Arc<NodeShared>, mut schedule: BackupSchedule) -> Result<(), StartError> {
    let guard = Arc::new(BackupGuard {
        location: BackupLocation::open(&schedule.to, schedule.instance_credentials).map_err(refused)?,
        name: schedule.to.clone(),
        cluster: node.config.cluster_name.clone(),
        needs_folder: std::mem::take(&mut schedule.guard_forming),
        seen: OnceLock::new(),
    });
    let restraint = &node.membership.formation.restraint;
    restraint.guard.get_or_init(|| Arc::new(move || Box::pin(Arc::clone(&guard).check())));

    Node { inner: Arc::clone(node) }.schedule_backups(schedule).map_err(refused)
}

fn refused(failure: BackupFailure) -> StartError {
    StartError::Configuration(failure.to_string())
}

struct BackupGuard {
    location: BackupLocation,
    name: String,
    cluster: String,
    /// Whether a missing folder counts as one that is not mounted yet, and not as a new one.
    needs_folder: bool,
    /// A backup that was found. It still counts if the location vanishes afterwards.
    seen: OnceLock<String>,
}

impl BackupGuard {
    async fn check(self: Arc<Self>) -> Result<(), String> {
        let Self { location, name, cluster, needs_folder, seen } = &*self;
        let found = match seen.get() {
            Some(file) => Ok(Some(file.clone())),
            None if !needs_folder && location.is_missing_folder().await => Ok(None),
            None => location.any_backup_of(cluster).await,
        };

        match found {
            Ok(None) => Ok(()),
            Ok(Some(file)) => {
                let file = seen.get_or_init(|| file);
                Err(format!("{name} has backups of the cluster {cluster}, such as {file}; {WAYS_TO_FORM}"))
            }
            Err(failure) => Err(format!(
                "{name} may have backups: {failure}; this node waits until it can list that location, so mount it, or create \
                 it empty for a first deployment; {WAYS_TO_FORM}"
            )),
        }
    }
}
