//! The output of commands: aligned columns for people, one JSON document for programs, and progress on stderr.

mod access;
mod backup;
mod columns;
mod coordination;
pub(crate) mod copies;
mod escape;
mod lossy;
mod members;
mod next_step;
mod progress;
mod question;
pub(crate) mod shards;
mod size;
mod status;
mod tables;
mod verdict;

use std::io::{self, Write};

use serde::Serialize;

use crate::failure::{Failure, Outcome};

pub(crate) use access::{events_text, tokens_text};
pub(crate) use backup::{backup_text, restore_text, stored_text};
pub use columns::Columns;
pub(crate) use coordination::{
    lock_text, locks_text, needs_text, placement_text, providers_text, services_text, singletons_text,
};
pub(crate) use escape::escaped;
pub(crate) use lossy::LossyLines;
pub(crate) use members::{discovery_text, members_text, reachability_text};
pub(crate) use progress::Bar;
pub(crate) use question::{confirm, note, warn};
pub use size::duration;
pub(crate) use size::{bytes, count, records, tables};
pub(crate) use status::status_text;
pub use status::{reason_not_ready, word};
pub(crate) use tables::{
    ListedTable, ShardIndex, ShardedDocument, TableDocument, VersionsInUse, index_text, info_text, list_text,
    sharded_index_text, sharded_info_text,
};
pub(crate) use verdict::verdict_text;

/// Prints lines to stdout, with control characters escaped.
pub fn print(text: &str) -> Outcome {
    let mut stdout = io::stdout().lock();
    stdout
        .write_all(escape::escaped_lines(text).as_bytes())
        .and_then(|()| stdout.flush())
        .map_err(|error| Failure::on_stdout(&error))
}

/// Prints a document to stdout, as JSON or as its text.
pub(crate) fn show<T: Serialize + ?Sized>(
    json: bool,
    document: &T,
    text: impl FnOnce(&T) -> String,
) -> Outcome {
    if json { print_json(&document) } else { print(&text(document)) }
}

/// Prints one JSON document to stdout.
pub fn print_json(document: &impl Serialize) -> Outcome {
    let mut text = serde_json::to_string_pretty(document).map_err(Failure::new)?;
    text.push('\n');
    print(&text)
}
