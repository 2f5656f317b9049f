//! Keeps the files of records that a join has discarded, and deletes those files when their retention ends.

use std::sync::Weak;
use std::time::Duration;

use tabularaft_engine::base::runtime;
use tabularaft_engine::error::StartError;
use tabularaft_engine::replica::{Replica, waiting};
use tabularaft_store::{DataDir, Retired};

use super::shared::NodeShared;
use super::storage::NodeStorage;

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// A volume can fill within seconds.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

impl NodeStorage {
    /// As [`NodeStorage::discard`], for data with records that no other node has.
    pub(crate) fn discard_records(&self, retired: Option<&Retired>) -> Result<(), StartError> {
        let Some((dir, retired)) = self.dir().zip(retired) else { return Ok(()) };

        dir.discard_keeping_files(retired, runtime::unix_ms())?;
        self.sweep_discarded();
        Ok(())
    }

    /// Deletes the folders that have expired, and further folders while the volume is short of room, the oldest first.
    pub(crate) fn sweep_discarded(&self) {
        let Some(dir) = self.dir() else { return };
        let Ok(mut folders) = dir.discarded() else { return };
        let keep_ms = u64::from(self.config.keep_discarded_days) * DAY_MS;

        folders.retain(|unix_ms, folder| {
            let has_expired = runtime::unix_ms().saturating_sub(*unix_ms) >= keep_ms;
            let is_deleted = (has_expired || self.is_short_of_room(&dir)) && dir.files().remove_dir_all(folder).is_ok();
            if is_deleted && !has_expired {
                tracing::warn!(folder = %folder.display(), "the volume is short of room, so discarded records were deleted early");
            }
            !is_deleted
        });

        let never_deleted = dir.old_files().unwrap_or_default().into_values();
        self.discarded_folders.send_replace(folders.into_values().chain(never_deleted).collect());
    }

    /// True somewhat before the tables on disk refuse writes.
    fn is_short_of_room(&self, dir: &DataDir) -> bool {
        dir.files().free_bytes(dir.path()).is_ok_and(|free| free < 2 * self.working_space().bytes)
    }
}

/// A task of the node. It sleeps as long as there is no folder.
pub(crate) async fn expire(node: Weak<NodeShared>) {
    let Some(mut folders) = node.upgrade().map(|node| node.storage.discarded_folders.subscribe()) else {
        return;
    };

    while folders.wait_for(|folders| !folders.is_empty()).await.is_ok() {
        runtime::sleep(SWEEP_EVERY).await;
        let Some(node) = node.upgrade() else { return };
        let is_in_the_way = node.replica().is_some_and(|replica| awaits_room(&replica));

        let sweep = move || {
            if is_in_the_way {
                node.storage.make_room();
            }
            node.storage.sweep_discarded();
        };
        let _ = runtime::blocking(sweep).await;
    }
}

/// Whether a snapshot or the copy of a table does not fit on the volume.
fn awaits_room(replica: &Replica) -> bool {
    replica.raft().is_some_and(|raft| raft.why_no_snapshot().is_some())
        || !waiting::without_room(replica).is_empty()
}
