//! `put`, `get`, `delete`, `scan`, `load`, `dump`

use std::path::PathBuf;
use std::str::FromStr;

use clap::{ArgGroup, Args, ValueEnum};
use tabularaft::admin::protocol::{Comparison, FieldFilter, ReadMode, Relation};
use tabularaft::schema::{IndexOn, TableName};
use tabularaft::{RestoreOptions, RestoreSettings};

use super::backup::{ExistingFlags, IntoArg, RestoreFlags, names};
use super::values::number;
use super::{JsonFlag, YesFlag};
use crate::files::records::{Format, ReadOptions};

#[derive(Debug, Args)]
pub(crate) struct PutArgs {
    pub(crate) table: TableName,
    /// The record as a JSON object, or - to read it from stdin
    #[arg(value_name = "JSON")]
    pub(crate) record: String,
}

#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    pub(crate) table: TableName,
    /// The key: plain text, a number, or a JSON array for a key of several fields
    pub(crate) key: String,
    #[command(flatten)]
    pub(crate) read: ReadFlag,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    pub(crate) table: TableName,
    /// The key, as for get
    #[arg(required_unless_present = "KeyRange", conflicts_with = "KeyRange")]
    pub(crate) key: Option<String>,
    #[command(flatten)]
    pub(crate) range: KeyRange,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

#[derive(Debug, Args)]
pub(crate) struct KeyRange {
    /// First key, included
    #[arg(long, value_name = "KEY")]
    pub(crate) from: Option<String>,
    /// Last key, excluded
    #[arg(long, value_name = "KEY")]
    pub(crate) to: Option<String>,
    /// Only keys that start with this prefix
    #[arg(long, conflicts_with_all = ["from", "to"])]
    pub(crate) prefix: Option<String>,
}

#[derive(Debug, Args)]
pub(crate) struct ScanArgs {
    pub(crate) table: TableName,
    #[command(flatten)]
    pub(crate) range: KeyRange,
    /// Only records with this value in this field, or at a path such as author.city; also with !=, <, <=, >
    /// or >=. each:FIELD=ITEM: with this item in this list; function:NAME=VALUE: for which a function that
    /// the node's program registered for indexes gives this value. If repeated, all conditions must hold
    #[arg(long = "where", value_name = "FIELD=VALUE")]
    pub(crate) filters: Vec<WhereArg>,
    /// Print only these fields or paths, separated by commas
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    pub(crate) fields: Vec<String>,
    /// Print the number of the records instead
    #[arg(long, conflicts_with_all = ["fields", "explain", "format"])]
    pub(crate) count: bool,
    /// How the records are printed [default: ndjson]
    #[arg(long, value_enum, conflicts_with_all = ["json", "explain"])]
    pub(crate) format: Option<Format>,
    /// At most this many records
    #[arg(long, value_name = "N", value_parser = number::<u64>)]
    pub(crate) limit: Option<u64>,
    /// From the last key to the first
    #[arg(long)]
    pub(crate) reverse: bool,
    /// Print the query plan instead of the records
    #[arg(long)]
    pub(crate) explain: bool,
    #[command(flatten)]
    pub(crate) read: ReadFlag,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct LoadArgs {
    /// The table whose records the file holds
    #[arg(required_unless_present = "all")]
    pub(crate) table: Option<TableName>,
    /// The file, or - for stdin
    #[arg(value_name = "FILE", required_unless_present = "all")]
    pub(crate) file: Option<PathBuf>,
    /// The format of the file [default: detected from its first line]
    #[arg(long, value_enum, conflicts_with = "all")]
    pub(crate) format: Option<Format>,
    #[command(flatten)]
    pub(crate) reading: ReadOptions,
    /// Load what `dump --all` wrote, or - for stdin: every table with its definition, atomically when all are
    /// complete, or none at all. Needs room for a backup in the temporary directory
    #[arg(long, value_name = "FILE.ndjson", conflicts_with = "table")]
    pub(crate) all: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) existing: ExistingTables,
}

/// What happens to tables that exist and hold records; without a flag the command is refused.
#[derive(Debug, Args)]
#[command(group(
    ArgGroup::new("only_with_all").multiple(true).conflicts_with("table").args(["dry_run", "exact_definition", "skip_ids", "epoch"])
))]
pub(crate) struct ExistingTables {
    /// With --all: replace an existing table with the loaded one
    #[arg(long, conflicts_with = "table")]
    pub(crate) replace: bool,
    /// With --all: add the records to a table that exists, overwriting those under the same key; a bag gets the union
    #[arg(long, conflicts_with_all = ["table", "replace"])]
    pub(crate) merge: bool,
    /// With --all: load table T of the file under the name NEW; repeat for several tables
    #[arg(long = "into", value_name = "T=NEW", conflicts_with = "table")]
    pub(crate) into: Vec<IntoArg>,
    #[command(flatten)]
    pub(crate) restoring: RestoreFlags,
    /// With --all: print one JSON document
    #[arg(long, conflicts_with = "table")]
    pub(crate) json: bool,
}

impl ExistingTables {
    pub(crate) fn settings(&self) -> RestoreSettings {
        let existing = ExistingFlags { replace: self.replace, merge: self.merge };
        let (into, on_existing) = (names(&self.into), existing.choice());
        self.restoring.settings(RestoreOptions { tables: Vec::new(), into, on_existing })
    }
}

#[derive(Debug, Args)]
pub(crate) struct DumpArgs {
    /// The table
    #[arg(required_unless_present = "all")]
    pub(crate) table: Option<TableName>,
    /// The file, or - for stdout
    #[arg(default_value = "-")]
    pub(crate) file: PathBuf,
    /// The format of the file [default: ndjson]
    #[arg(long, value_enum, conflicts_with = "all")]
    pub(crate) format: Option<Format>,
    /// Write all tables, with their definitions, as they are at one log index, to this file or to stdout; needs room for
    /// a backup in the temporary directory
    #[arg(long, value_name = "FILE.ndjson", num_args = 0..=1, default_missing_value = "-")]
    #[arg(conflicts_with = "table")]
    pub(crate) all: Option<PathBuf>,
    /// Replace the file if there is one
    #[arg(long)]
    pub(crate) overwrite: bool,
    #[command(flatten)]
    pub(crate) read: ReadFlag,
}

/// The flag of commands that read records.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct ReadFlag {
    /// How fresh the answer must be
    #[arg(long = "read", value_enum, default_value_t = ReadChoice::Local)]
    pub(crate) mode: ReadChoice,
}

/// `--read`
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ReadChoice {
    /// What the node has applied
    Local,
    /// Everything acknowledged anywhere before
    Linearizable,
}

impl From<ReadChoice> for ReadMode {
    fn from(choice: ReadChoice) -> Self {
        match choice {
            ReadChoice::Local => Self::Local,
            ReadChoice::Linearizable => Self::Linearizable,
        }
    }
}

/// A field, a comparison and a value; the value may contain further signs.
#[derive(Clone, Debug)]
pub(crate) enum WhereArg {
    Equal(FieldFilter),
    Compared(Comparison),
}

/// Longer signs come before those with which they begin.
const COMPARISONS: [(&str, Relation); 5] = [
    ("!=", Relation::Unequal),
    ("<=", Relation::AtMost),
    (">=", Relation::AtLeast),
    ("<", Relation::Less),
    (">", Relation::Greater),
];

impl FromStr for WhereArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let malformed = || {
            format!(
                "{text:?} is not FIELD=VALUE, or the same with !=, <, <=, > or >= in quotes for the shell"
            )
        };
        let (what, rest) =
            text.split_at(text.find(['=', '!', '<', '>']).filter(|at| *at > 0).ok_or_else(malformed)?);
        if what.contains(char::is_whitespace) {
            return Err("write FIELD=VALUE without spaces around the =".into());
        }
        let on = match what.split_once(':') {
            None => IndexOn::Field(what.into()),
            Some(("each", field)) => IndexOn::Each(field.into()),
            Some(("function", function)) => IndexOn::Function(function.into()),
            Some(_) => return Err(format!("{what} is neither FIELD nor each:FIELD nor function:NAME")),
        };
        if let Some(value) = rest.strip_prefix('=') {
            return Ok(Self::Equal(FieldFilter { on, equals: value.into() }));
        }
        let comparison =
            COMPARISONS.iter().find_map(|(sign, relation)| Some((*relation, rest.strip_prefix(sign)?)));
        match (on, comparison.ok_or_else(malformed)?) {
            (IndexOn::Field(field), (relation, value)) => {
                Ok(Self::Compared(Comparison::new(field, relation, value)))
            }
            _ => Err(format!("{what} can only be compared with =")),
        }
    }
}
