//! `put`, `get`, `delete`, `scan`, `load`, `dump`

use std::path::PathBuf;

use clap::{ArgGroup, Args, ValueEnum};
use tabularaft::admin::protocol::ReadMode;
use tabularaft::schema::TableName;
use tabularaft::{RestoreOptions, RestoreSettings};

use super::backup::{ExistingFlags, IntoArg, RestoreFlags, names};
use super::values::number;
use super::{ExtentFlag, JsonFlag, WhereArg, YesFlag};
use crate::failure::Outcome;
use crate::files::records::{Format, ReadOptions, WriteOptions};

#[derive(Debug, Args)]
pub(crate) struct PutArgs {
    /// The table to write to
    pub(crate) table: TableName,
    /// The record as a JSON object, or `-` to read it from stdin.
    ///
    /// In a shell, put the JSON in single quotes.
    #[arg(value_name = "JSON")]
    pub(crate) record: String,
}

#[derive(Debug, Args)]
pub(crate) struct GetArgs {
    /// The table to read
    pub(crate) table: TableName,
    /// The key, as plain text or a number.
    ///
    /// Write a compound key as a JSON array, such as `'["kitchen",7]'`.
    pub(crate) key: String,
    #[command(flatten)]
    pub(crate) read: ReadFlag,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct DeleteArgs {
    /// The table to delete from
    pub(crate) table: TableName,
    /// The key, as plain text or a number.
    ///
    /// Write a compound key as a JSON array, such as `'["kitchen",7]'`.
    #[arg(required_unless_present_any = ["KeyRange", "filters"], conflicts_with_all = ["KeyRange", "filters"])]
    pub(crate) key: Option<String>,
    #[command(flatten)]
    pub(crate) range: KeyRange,
    /// Delete only records that meet this condition; repeat to combine.
    ///
    /// The conditions are those of `scan --where`, so that command shows the records first. `!=` also
    /// matches a record that lacks the value. In a bag, the other records of a key stay.
    #[arg(long = "where", value_name = "FIELD=VALUE")]
    pub(crate) filters: Vec<WhereArg>,
    /// Print how many records would be deleted, and delete none
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

#[derive(Debug, Args)]
pub(crate) struct KeyRange {
    /// The start of the range of keys (inclusive)
    #[arg(long, value_name = "KEY")]
    pub(crate) from: Option<String>,
    /// The end of the range of keys (exclusive)
    #[arg(long, value_name = "KEY")]
    pub(crate) to: Option<String>,
    /// Only keys that begin with this prefix.
    ///
    /// For a compound key, a JSON array such as `'["kitchen"]'` selects the keys whose first fields have
    /// exactly these values. So `'[]'` selects every compound key.
    #[arg(long, conflicts_with_all = ["from", "to"])]
    pub(crate) prefix: Option<String>,
}

impl KeyRange {
    /// What its writer may have meant, if the prefix looks like a JSON array that has lost its quotes to the shell.
    pub(crate) fn hint(&self) -> Option<String> {
        let is_no_json = |prefix: &&String| serde_json::from_str::<serde_json::Value>(prefix).is_err();
        let prefix = self.prefix.as_ref().filter(|prefix| prefix.starts_with('[')).filter(is_no_json)?;
        Some(format!(
            "--prefix has taken {prefix} as text; quote a JSON array for the shell, as in '[\"kitchen\"]'"
        ))
    }
}

#[derive(Debug, Args)]
pub(crate) struct ScanArgs {
    /// The table to read
    pub(crate) table: TableName,
    #[command(flatten)]
    pub(crate) range: KeyRange,
    /// Print only records that meet this condition; repeat to combine.
    ///
    /// Compare a field, or a path such as `author.city`, with `=`, `!=`, `<`, `<=`, `>` or `>=`. Quote a
    /// condition for the shell, as in `--where 'year>=1980'`. A record must meet all conditions. The scan
    /// uses a secondary index if one fits.
    ///
    /// Blanks around the sign and the value do not count. A value in double quotes is a JSON string, as in
    /// `--where 'name=" ann"'`.
    ///
    /// `FIELD=null` finds the records that lack an optional value. Such a record meets no `<`, `<=`, `>` or
    /// `>=`, but meets `!=` with any other value.
    ///
    /// `each:FIELD=ITEM` matches records whose list FIELD contains ITEM. `function:NAME=VALUE` matches
    /// records for which the registered index function NAME returns VALUE.
    #[arg(long = "where", value_name = "FIELD=VALUE")]
    pub(crate) filters: Vec<WhereArg>,
    /// Print only these fields or paths, separated by commas
    #[arg(long, value_name = "FIELD", value_delimiter = ',')]
    pub(crate) fields: Vec<String>,
    /// Print the number of matching records, instead of the records
    #[arg(long, conflicts_with_all = ["fields", "explain", "format"])]
    pub(crate) count: bool,
    /// The output format [default: ndjson]
    #[arg(long, value_enum, conflicts_with_all = ["json", "explain"])]
    pub(crate) format: Option<Format>,
    #[command(flatten)]
    pub(crate) writing: WriteOptions,
    /// Stop after this many records [default: no limit]
    #[arg(long, value_name = "N", value_parser = number::<u64>)]
    pub(crate) limit: Option<u64>,
    /// Sort by these fields, and then by the key.
    ///
    /// Separate several fields or paths by commas. A missing value comes first. The command reads all matching records, and sorts them in its own memory.
    /// With --limit, it holds at most twice that many records.
    #[arg(long, value_name = "FIELD", value_delimiter = ',', conflicts_with = "count")]
    pub(crate) order_by: Vec<String>,
    /// Print the records in descending order
    #[arg(long)]
    pub(crate) reverse: bool,
    /// Print the query plan, instead of the records.
    ///
    /// The plan names the index that the scan would use, and the number of records that it would examine.
    #[arg(long)]
    pub(crate) explain: bool,
    #[command(flatten)]
    pub(crate) read: ReadFlag,
    #[command(flatten)]
    pub(crate) output: JsonFlag,
}

#[derive(Debug, Args)]
pub(crate) struct LoadArgs {
    /// The table to write to
    #[arg(required_unless_present = "all")]
    pub(crate) table: Option<TableName>,
    /// The file to read, or `-` for stdin
    #[arg(value_name = "FILE", required_unless_present = "all")]
    pub(crate) file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) reading: ReadOptions,
    /// Load all tables from this file of `dump --all`, or `-` for stdin.
    ///
    /// The command checks the whole file, and then works like `restore`: the tables appear atomically with
    /// their definitions, or not at all. It is refused if a table already has records, unless you give
    /// --replace, --merge or --into. `TMPDIR` needs room for a backup of the tables.
    ///
    /// The flags --dry-run, --exact-definition, --no-expiry, --skip-ids and --epoch also need --all, and treat
    /// the file as the backup.
    #[arg(long, value_name = "FILE.ndjson", conflicts_with = "table")]
    pub(crate) all: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) existing: ExistingTables,
}

/// What happens to tables that exist and hold records; without a flag the command is refused.
#[derive(Debug, Args)]
#[command(group(
    ArgGroup::new("only_with_all").multiple(true).conflicts_with("table").args(["dry_run", "exact_definition", "no_expiry", "skip_ids", "epoch"])
))]
pub(crate) struct ExistingTables {
    /// With --all: replace an existing table, and lose its records
    #[arg(long, conflicts_with = "table")]
    pub(crate) replace: bool,
    /// With --all: add the records to an existing table.
    ///
    /// A loaded record overwrites the present record with the same key, and the other records stay. A bag
    /// gets the union of both. A merge is not atomic.
    #[arg(long, conflicts_with_all = ["table", "replace"])]
    pub(crate) merge: bool,
    /// With --all: add only the records that an existing table lacks
    #[arg(long, conflicts_with_all = ["table", "replace"])]
    pub(crate) only_absent: bool,
    /// With --all: load only table T, as NEW; repeat for several
    #[arg(long = "into", value_name = "T=NEW", conflicts_with = "table")]
    pub(crate) into: Vec<IntoArg>,
    #[command(flatten)]
    pub(crate) restoring: RestoreFlags,
    /// With --all: print the result as one JSON document
    #[arg(long, conflicts_with = "table")]
    pub(crate) json: bool,
}

impl ExistingTables {
    pub(crate) fn settings(&self) -> Outcome<RestoreSettings> {
        let existing =
            ExistingFlags { replace: self.replace, merge: self.merge, only_absent: self.only_absent };
        let (into, on_existing) = (names(&self.into)?, existing.choice());
        Ok(self.restoring.settings(RestoreOptions { tables: Vec::new(), into, on_existing }))
    }
}

#[derive(Debug, Args)]
pub(crate) struct DumpArgs {
    /// The table to export
    #[arg(required_unless_present = "all")]
    pub(crate) table: Option<TableName>,
    /// The file to write, or `-` for stdout
    #[arg(default_value = "-")]
    pub(crate) file: PathBuf,
    /// The output format [default: by the name of the file].
    ///
    /// A file `*.csv` gets CSV, a file `*.json` gets one JSON array, and other files get JSON lines.
    /// A name that promises another format, such as `*.xlsx`, is refused.
    #[arg(long, value_enum, conflicts_with = "all")]
    pub(crate) format: Option<Format>,
    #[command(flatten)]
    pub(crate) writing: WriteOptions,
    /// Export all tables with their definitions, to this file or stdout.
    ///
    /// The output is one snapshot of all tables, and `load --all` reads it back. `TMPDIR` needs room for a
    /// backup of the tables.
    #[arg(long, value_name = "FILE.ndjson", num_args = 0..=1, default_missing_value = "-")]
    #[arg(conflicts_with_all = ["table", "plain_text"])]
    pub(crate) all: Option<PathBuf>,
    /// Replace the file if it exists
    #[arg(long)]
    pub(crate) overwrite: bool,
    #[command(flatten)]
    pub(crate) extent: ExtentFlag,
    #[command(flatten)]
    pub(crate) read: ReadFlag,
}

/// The flag of commands that read records.
#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct ReadFlag {
    /// The read consistency.
    ///
    /// A table with local content is always read locally.
    #[arg(long = "read", value_enum, default_value_t = ReadChoice::Linearizable)]
    pub(crate) mode: ReadChoice,
}

/// `--read`
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ReadChoice {
    /// What this node has; may be stale, needs no quorum
    Local,
    /// Every write acknowledged so far; needs a quorum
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
