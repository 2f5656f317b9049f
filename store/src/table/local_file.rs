//! Which file holds the tables with local content, and whether that file is still there.
//!
//! The checkpoint names the file before the first local write. No peer can replace the file, so an operator who
//! accepts its loss says so with a file `NAME.lost` in its place.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::checkpoint::{StoreFailure, SuspectMarker, TablesFile, layout};
use crate::data_dir::LOCAL;
use crate::error::StoreError;
use crate::options::StoreOptions;
use crate::os::atomic_file::{rename_durably, unfinished};
use crate::os::files::FileSystem;
use crate::replicated::membership::SystemState;

/// The file of this cluster, or the one from before it recovered from the loss of its majority, under a former id.
pub(super) fn path_in(folder: &Path, system: &SystemState, files: &dyn FileSystem) -> io::Result<PathBuf> {
    let file = |id: u128| folder.join(format!("{id:032x}.redb"));
    let own = file(system.cluster.as_ref().map_or(0, |cluster| cluster.id));
    let former = system.recoveries.iter().rev().map(|recovery| file(recovery.former_id));
    for path in std::iter::once(own.clone()).chain(former) {
        if files.exists(&path)? {
            return Ok(path);
        }
    }
    Ok(own)
}

/// Fails if the file that the checkpoint names is missing, or was found damaged. This cannot wait until a table needs
/// the file: the log may create that table only after the node has begun to vote.
pub(crate) fn check(
    checkpoint: &TablesFile,
    options: &StoreOptions,
    failure: &Arc<StoreFailure>,
) -> Result<(), StoreError> {
    let Some(name) = layout::local_file(checkpoint)? else { return Ok(()) };
    let path = checkpoint.path().with_file_name(LOCAL).join(name);
    let lost = unfinished(&path, ".lost");
    let files = &options.files;

    let is_given_up = exists(&lost, files.as_ref())?;
    let is_missing = !exists(&path, files.as_ref())?;
    if is_missing && !is_given_up {
        return Err(StoreError::MissingLocalTables { file: path });
    }

    if is_given_up || SuspectMarker::of(&path, files).is_set()? {
        TablesFile::open(path.clone(), files, options.cache_bytes, failure)?.close();
    }
    // Only once the new file exists; and under its old name, the operator's file would excuse the next loss too.
    if is_given_up {
        if is_missing {
            tracing::warn!(file = %path.display(), "the former content of the local tables is given up");
        }
        let renamed = rename_durably(&lost, &unfinished(&path, ".discarded"), files.as_ref());
        renamed.map_err(|error| StoreError::io("renaming", &lost, error))?;
    }
    Ok(())
}

fn exists(path: &Path, files: &dyn FileSystem) -> Result<bool, StoreError> {
    files.exists(path).map_err(|error| StoreError::io("looking for", path, error))
}
