//! Decides whether a restore makes versions jump, so that none repeats a version of the backup's cluster.

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_store::BackupHeader;

use super::destination::Destination;
use super::options::RestoreSettings;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum EpochStep {
    /// The cluster's versions are above the backup's already.
    Keep,
    /// The epoch becomes at least this, and versions jump above the time of the backup.
    Raise(u16),
}

impl EpochStep {
    pub(super) fn plan(header: &BackupHeader, destination: &Destination, settings: &RestoreSettings) -> Self {
        let own = destination.survey.epoch;
        let has_id = destination.survey.cluster_id == header.cluster_id;
        let saved = header.recoveries.max(settings.highest_backup_epoch);
        let needed = match header.cluster_id {
            // A text dump does not name its cluster, which may be this one. Within the epoch, the time lifts the versions.
            0 => Some(saved),
            // The cluster's own history is below its versions, unless another survivor's recovery has reached a higher epoch.
            _ if (has_id && saved == own) || (destination.is_origin && saved < own) => None,
            _ => Some(saved.saturating_add(1)),
        };
        match needed.max(settings.epoch) {
            Some(epoch) if !simulation::has(Mutation::VersionsRepeated) => Self::Raise(epoch),
            _ => Self::Keep,
        }
    }
}
