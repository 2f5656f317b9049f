//! A file that holds space for a start on a full volume: for the identity, and for a new segment of the log.

use tabularaft_engine::config::node::NodeConfig;
use tabularaft_store::DataDir;
use tabularaft_store::os::files::Opening;

const BALLAST: &str = "ballast";

/// Gives the space up if the volume has less than a start needs, and takes it if there is plenty. A node runs without it.
pub(super) fn adjust(dir: &DataDir, config: &NodeConfig) {
    let (files, path, bytes) = (dir.files(), dir.path().join(BALLAST), config.segment_bytes() + (1 << 20));
    let adjusted = match files.free_bytes(dir.path()) {
        Ok(free) if free < bytes => files.remove_file(&path),
        // The largest number is that of a file system that does not say.
        Ok(free) if (3 * bytes..u64::MAX).contains(&free) => {
            files.open(&path, Opening::Kept).and_then(|file| file.reserve(bytes))
        }
        other => other.map(drop),
    };
    if let Err(error) = adjusted {
        tracing::debug!(%error, "the ballast was not changed");
    }
}
