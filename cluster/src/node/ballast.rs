//! The space that a node keeps on its volume: the working space, and a file that holds space for a start on a full volume.

use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::replica::working_space::WorkingSpace;
use tabularaft_store::DataDir;
use tabularaft_store::os::files::Opening;

use super::storage::NodeStorage;

/// Has space for the identity, and for a new segment of the log.
const BALLAST: &str = "ballast";

impl NodeStorage {
    /// The working space of an incarnation that would begin now.
    pub(crate) fn working_space(&self) -> WorkingSpace {
        WorkingSpace::of(&self.config, self.dir().map_or(u64::MAX, |dir| dir.capacity_bytes()))
    }
}

/// Gives the space up if the volume has less than a start needs, and takes it if there is plenty. A node runs without it.
pub(super) fn adjust(dir: &DataDir, config: &NodeConfig) {
    let bytes = WorkingSpace::of(config, dir.capacity_bytes()).segment_bytes + (1 << 20);
    let (files, path) = (dir.files(), dir.path().join(BALLAST));
    let adjusted = match files.free_bytes(dir.path()) {
        Ok(free) if free < bytes => files.remove_file(&path),
        // The largest number is that of a file system that does not say.
        Ok(free) if (3 * bytes..u64::MAX).contains(&free) => {
            files.open(&path, Opening::Kept).and_then(|file| {
                // An earlier start may have had larger segments.
                if file.len()? > bytes { file.set_len(bytes) } else { file.reserve(bytes) }
            })
        }
        other => other.map(drop),
    };
    if let Err(error) = adjusted {
        tracing::debug!(%error, "the ballast was not changed");
    }
}
