//! Local records, and what becomes of them when their node joins a cluster.

use std::error::Error;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tabularaft_schema::TableName;
use tabularaft_store::os::files::FileSystem;
use tabularaft_store::{BackupFile, TableView, View};

/// What happens to records that a node has when it joins a cluster. Records of `owned` tables are always discarded.
///
/// Persistent: add, never change or reuse.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LocalData {
    /// The join is refused and names the tables with their counts.
    #[default]
    Refuse,
    /// They are written to NDJSON files in `exports` of the data directory, for `store-admin load`. Each has the
    /// definition of its table beside it, for `store-admin table create --from-json`.
    Export,
    /// They are discarded. Their files stay for [some days](crate::NodeBuilder::keep_discarded_days).
    Discard,
}

/// The tables whose records a join would discard, with their counts.
pub(crate) fn holdings(view: &View) -> Vec<(TableName, u64)> {
    view.tables().filter(|copy| has_data(copy)).map(|copy| (copy.def().name.clone(), copy.len())).collect()
}

/// Owned records end with the incarnation of their node anyway.
fn has_data(copy: &TableView) -> bool {
    !copy.is_empty() && !copy.def().is_system() && !copy.def().options.owned
}

/// Writes every table of [`holdings`], and its definition, to files of their own. Only their owner can read them, and
/// they are synced before this returns.
pub(crate) fn write(
    view: &View,
    dir: &Path,
    disk: &Arc<dyn FileSystem>,
) -> Result<Vec<PathBuf>, (PathBuf, String)> {
    let failed = |path: &Path, error: &dyn std::fmt::Display| (path.to_owned(), error.to_string());
    disk.ensure_dir(dir).map_err(|error| failed(dir, &error))?;
    let mut files = Vec::new();
    for copy in view.tables().filter(|copy| has_data(copy)) {
        let [definition, records] =
            free_paths(dir, copy.def().name.as_str()).map_err(|error| failed(dir, &error))?;
        let json = serde_json::to_string_pretty(&copy.layout().with_definition(copy.def()))
            .map_err(|error| failed(&definition, &error))?;
        write_file(&definition, disk, |out| Ok(writeln!(out, "{json}")?))?;
        write_file(&records, disk, |out| write_records(copy, out))?;
        files.extend([definition, records]);
    }
    Ok(files)
}

fn write_records(copy: &TableView, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    for record in copy.rows() {
        let record = record?;
        let bytes = copy.record_bytes(&record)?;
        writeln!(out, "{}", copy.layout().to_json(&bytes)?)?;
    }
    Ok(())
}

fn write_file(
    path: &Path,
    disk: &Arc<dyn FileSystem>,
    write: impl FnOnce(&mut BackupFile) -> Result<(), Box<dyn Error>>,
) -> Result<(), (PathBuf, String)> {
    let written = || -> Result<(), Box<dyn Error>> {
        let mut out = BackupFile::create_on(path, Arc::clone(disk))?;
        write(&mut out)?;
        Ok(out.finish()?)
    };
    written().map_err(|why| (path.to_owned(), why.to_string()))
}

/// Names for a definition and its records that no earlier export has: exports are never overwritten.
fn free_paths(dir: &Path, table: &str) -> std::io::Result<[PathBuf; 2]> {
    let mut number = 0_u64;
    loop {
        let stem = if number == 0 { table.to_owned() } else { format!("{table}.{number}") };
        let [definition, records] = ["table.json", "ndjson"].map(|end| dir.join(format!("{stem}.{end}")));
        if !definition.try_exists()? && !records.try_exists()? {
            return Ok([definition, records]);
        }
        number += 1;
    }
}
