//! File operations whose errors name the file.

use std::path::{Path, PathBuf};
use std::{fs, io};

/// The page of the measured figures, which `results` writes, and `chart` and `cost` read.
pub(crate) const RESULTS_PAGE: &str = "benches/RESULTS.md";

pub(crate) fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| describe(path, &error))
}

/// Creates the folders above the file too.
pub(crate) fn write(path: &Path, content: impl AsRef<[u8]>) -> Result<(), String> {
    let folder = path.parent().unwrap_or(path);
    fs::create_dir_all(folder).and_then(|()| fs::write(path, content)).map_err(|error| describe(path, &error))
}

/// Creates the folders above the copy too.
pub(crate) fn copy(from: &Path, to: &Path) -> Result<(), String> {
    write(to, fs::read(from).map_err(|error| describe(from, &error))?)
}

/// Removes a folder with its content, if the folder exists.
pub(crate) fn remove_folder(folder: &Path) -> Result<(), String> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(describe(folder, &error)),
        _ => Ok(()),
    }
}

/// The files in a folder and in all folders below it.
pub(crate) fn below(folder: &Path) -> Result<Vec<PathBuf>, String> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).map_err(|error| describe(folder, &error))? {
        let path = entry.map_err(|error| describe(folder, &error))?.path();
        if path.is_dir() {
            files.extend(below(&path)?);
        } else {
            files.push(path);
        }
    }
    Ok(files)
}

pub(crate) fn describe(path: &Path, error: &io::Error) -> String {
    format!("{}: {error}", path.display())
}
