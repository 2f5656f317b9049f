//! The file `advertise`, which tells an address that an operator has chosen from one that follows the listen address.

use super::{DataDir, DataDirError};
use crate::os::atomic_file::SmallFile;

/// Persistent.
const ADVERTISE: &str = "advertise";
const FILE: SmallFile = SmallFile { kind: ADVERTISE, version: 1, way_out: "the next start writes it again" };

#[doc(hidden)]
impl DataDir {
    /// The address that the last start was told to advertise. `None` also if the note is unreadable.
    pub fn noted_advertise(&self) -> Option<String> {
        FILE.read(&self.path.join(ADVERTISE), self.files.as_ref()).ok().flatten()
    }

    /// Notes what a start that has succeeded was told to advertise.
    pub fn note_advertise(&self, given: Option<&str>) -> Result<(), DataDirError> {
        let path = self.path.join(ADVERTISE);
        match given {
            _ if self.noted_advertise().as_deref() == given => Ok(()),
            Some(address) => Ok(FILE.write(&path, &address, self.files.as_ref())?),
            None => self.remove(&path),
        }
    }
}
