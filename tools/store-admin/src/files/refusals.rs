//! Why a file is not loaded. One run names each kind of fault, so that the user needs only one more.

use std::collections::BTreeMap;
use std::io;

use super::text_file::not_text;
use crate::failure::Failure;
use crate::output;

const NAMED_MAX: usize = 20;

/// A file gets one message for each of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    NotText,
    /// With the place of the name among those of `--skip-column`.
    UnusedSkip(usize),
    /// With the place of the column.
    UnknownColumn(usize),
    RepeatedHeader,
    SecondFile,
    Escapes,
    MissingWord,
    QuotedEmpty,
    DecimalMark,
    /// With the place of the field.
    Hexadecimal(usize),
    /// With the place of the field.
    Value(usize),
    Record,
    RepeatedKey,
}

/// A fault after which the rest of the file cannot be read, or is not worth reading.
#[derive(Debug)]
pub(crate) enum Stop {
    /// With the line.
    NotText(u64),
    /// With the line or the item.
    At(u64, String),
    Unreadable(io::Error),
    /// A temporary file has failed.
    Spool(io::Error),
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Self::Unreadable(error)
    }
}

struct Occurrences {
    first_line: u64,
    count: u64,
    why: String,
}

pub(crate) struct Refusals {
    /// What the places in the file are called: lines, or the items of a JSON array.
    pub(crate) unit: &'static str,
    faults: BTreeMap<Fault, Occurrences>,
    pub(crate) stop: Option<Stop>,
}

impl Refusals {
    pub(crate) const fn new() -> Self {
        Self { unit: "line", faults: BTreeMap::new(), stop: None }
    }

    /// Only the first occurrence of a fault gets a message.
    pub(crate) fn add(&mut self, fault: Fault, line: u64, why: impl FnOnce() -> String) {
        self.add_many(fault, line, 1, why);
    }

    pub(crate) fn add_many(
        &mut self,
        fault: Fault,
        first_line: u64,
        count: u64,
        why: impl FnOnce() -> String,
    ) {
        self.faults.entry(fault).or_insert_with(|| Occurrences { first_line, count: 0, why: why() }).count +=
            count;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.faults.is_empty() && self.stop.is_none()
    }

    /// Whether a flag answers each fault.
    pub(crate) fn has_only_doubts(&self) -> bool {
        !self.faults.keys().any(|fault| matches!(fault, Fault::Value(_) | Fault::Record))
    }

    /// In the order of the file.
    pub(crate) fn messages(&self) -> Vec<String> {
        let mut faults: Vec<_> = self.faults.iter().collect();
        faults.sort_by_key(|(_, occurrences)| occurrences.first_line);

        let unit = self.unit;
        let named = faults.into_iter().take(NAMED_MAX).map(
            |(fault, Occurrences { first_line, count, why })| match (fault, count) {
                (Fault::NotText, _) => not_text(*first_line),
                (_, 1) => format!("{unit} {first_line}: {why}"),
                _ => format!("{unit} {first_line} (and {} more): {why}", output::count(count - 1)),
            },
        );
        let stop = self.stop.iter().map(|stop| match stop {
            Stop::NotText(line) => not_text(*line),
            Stop::At(line, why) => format!("{unit} {line}: {why}"),
            Stop::Unreadable(error) => format!("cannot be read: {error}"),
            Stop::Spool(error) => {
                format!("needs a temporary file for its check: {error}; set TMPDIR to a folder with room for the records")
            }
        });
        named.chain(stop).collect()
    }

    /// Several messages get a line each.
    pub(crate) fn failure(&self, file: &str) -> Failure {
        let messages = self.messages();
        if let [only] = messages.as_slice() {
            return Failure::new(format_args!("{file} {only}; nothing was written"));
        }
        Failure::with_items(format_args!("{file} is refused, and nothing was written:"), &messages)
    }
}
