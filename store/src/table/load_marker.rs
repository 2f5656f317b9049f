//! The empty file `loading-<table id>`, which exists while a large table is read from disk into memory, or is indexed there.
//!
//! A marker that a start finds was left by a process that died during the load, perhaps for lack of memory:
//!
//! ```text
//! unsafe: killed -> the operator sets disc-only -> the start loads the table before it hears of that -> killed
//! safe:   ... -> the start reads the table from disk -> the node catches up -> it loads the table only if the mode says so
//! ```
//!
//! The marker is not synced, since only the process dies. A marker that is lost costs one more attempt.

use std::collections::BTreeSet;
use std::path::PathBuf;

use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::TableId;

use crate::error::StoreError;
use crate::options::StoreOptions;
use crate::os::files::Opening;

/// Persistent: add, never change or reuse.
const NAME_BEGINNING: &str = "loading-";

/// Removes the file when the load ends.
pub(crate) struct LoadMarker<'a> {
    options: &'a StoreOptions,
    table: TableId,
}

impl<'a> LoadMarker<'a> {
    /// A small table gets no marker, and a load goes on without one.
    pub(crate) fn set(options: &'a StoreOptions, table: TableId, table_bytes: u64) -> Option<Self> {
        let path = path_of(options, table).filter(|_| table_bytes > options.slice_bytes() as u64)?;
        options.files.open(&path, Opening::Kept).ok()?;
        Some(Self { options, table })
    }

    /// The tables that have a marker.
    pub(crate) fn found(options: &StoreOptions) -> Result<BTreeSet<TableId>, StoreError> {
        let Some(dir) = &options.dir else { return Ok(BTreeSet::new()) };
        let names = options.files.names(dir).map_err(|error| StoreError::io("listing", dir, error))?;

        let ids = names.iter().filter_map(|name| name.to_str()?.strip_prefix(NAME_BEGINNING)?.parse().ok());
        Ok(ids.map(TableId).lean_collect())
    }

    /// A marker that stays only delays one load.
    pub(crate) fn remove(options: &StoreOptions, table: TableId) {
        if let Some(path) = path_of(options, table) {
            let _ = options.files.remove_file(&path);
        }
    }
}

impl Drop for LoadMarker<'_> {
    fn drop(&mut self) {
        Self::remove(self.options, self.table);
    }
}

pub(crate) fn is_load_marker(name: &std::ffi::OsStr) -> bool {
    name.to_string_lossy().starts_with(NAME_BEGINNING)
}

fn path_of(options: &StoreOptions, table: TableId) -> Option<PathBuf> {
    Some(options.dir.as_ref()?.join(format!("{NAME_BEGINNING}{}", table.0)))
}
