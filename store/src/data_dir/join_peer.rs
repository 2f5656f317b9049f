//! The file `join-peer`, which tells a leftover `--join` from a new one.

use super::{DataDir, DataDirError};
use crate::os::atomic_file::SmallFile;

/// Persistent.
const JOIN_PEER: &str = "join-peer";
const FILE: SmallFile = SmallFile { kind: JOIN_PEER, version: 1, way_out: "the next start writes it again" };

#[doc(hidden)]
impl DataDir {
    /// The last peer of a start that succeeded, which is empty if no start had one. `None`: no start has noted its
    /// peer, or the note is unreadable.
    pub fn noted_join_peer(&self) -> Option<String> {
        FILE.read(&self.path.join(JOIN_PEER), self.files.as_ref()).ok().flatten()
    }

    /// Notes the peer of a start that has succeeded.
    pub fn note_join_peer(&self, peer: &str) -> Result<(), DataDirError> {
        // A flag that returns after a start without it is still a leftover.
        if self.noted_join_peer().is_some_and(|noted| noted == peer || peer.is_empty()) {
            return Ok(());
        }

        // The former note goes first. If it outlasted a failed write, an unchanged peer would look like a new one.
        let path = self.path.join(JOIN_PEER);
        self.remove(&path)?;
        Ok(FILE.write(&path, &peer, self.files.as_ref())?)
    }
}
