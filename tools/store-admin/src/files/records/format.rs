//! The formats of files of records, and the names of such files.

use std::path::Path;

use clap::ValueEnum;

use crate::failure::{Failure, Outcome};

/// A program that opens a file by such a name would not read any of our formats.
const FOREIGN_ENDINGS: [&str; 8] = ["tsv", "xls", "xlsx", "ods", "xml", "sql", "gz", "zip"];

/// `--format`
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// One JSON object per line
    Ndjson,
    /// One JSON array of objects
    Json,
    /// A row with the names of the fields, then a row for each record
    Csv,
}

impl Format {
    /// The format of a dump with this name.
    pub(crate) fn of_name(file: &Path) -> Outcome<Self> {
        let ending = file.extension().unwrap_or_default().to_string_lossy().to_lowercase();
        match ending.as_str() {
            "csv" => Ok(Self::Csv),
            "json" => Ok(Self::Json),
            foreign if FOREIGN_ENDINGS.contains(&foreign) => Err(Failure::usage(format_args!(
                "a dump is no .{foreign} file; name the file *.csv, *.json or *.ndjson"
            ))),
            _ => Ok(Self::Ndjson),
        }
    }
}
