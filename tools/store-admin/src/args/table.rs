//! `table …`

use std::path::PathBuf;
use std::str::FromStr;

use clap::{Args, Subcommand};
use tabularaft::schema::__private::LogicalType;
use tabularaft::schema::{CopyMode, TableKind, TableName, TableOption};

use super::index::IndexArg;
use super::values::number;
use super::{JsonFlag, YesFlag};

#[derive(Debug, Subcommand)]
pub(crate) enum TableCommand {
    /// Prints all tables
    List(JsonFlag),
    /// Prints the definition and the copies of a table
    Info {
        table: TableName,
        /// Print the definition alone, as `table create --from-json` reads it
        #[arg(long, conflicts_with = "json")]
        definition: bool,
        #[command(flatten)]
        output: JsonFlag,
    },
    /// Creates a table; creating an identical one again is no error
    Create(CreateArgs),
    /// Deletes a table and all its copies
    Drop(DestroyArgs),
    /// Deletes all records of a table
    Clear(DestroyArgs),
    /// Gives a table another name
    Rename { table: TableName, to: TableName },
    /// Changes options of a table while it is in use
    Set(SetArgs),
    /// Gives the records of a table another shape; reads return the new shape immediately, and the records
    /// are rewritten in the background
    Transform(TransformArgs),
    /// Removes the fields and indexes that only former record versions have; their programs can no longer use the table
    Contract(ContractArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ContractArgs {
    pub(crate) table: TableName,
    /// The record version to keep; a former one abandons the newer versions [default: the newest]
    #[arg(long, value_name = "N", value_parser = number::<u32>)]
    pub(crate) to_version: Option<u32>,
    /// Print what would be destroyed or changed, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

#[derive(Debug, Args)]
pub(crate) struct DestroyArgs {
    pub(crate) table: TableName,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

#[derive(Debug, Args)]
pub(crate) struct TransformArgs {
    pub(crate) table: TableName,
    #[command(flatten)]
    pub(crate) shape: NewShape,
    /// The record version of the new shape; by default the next one
    #[arg(long, value_name = "N", value_parser = number::<u32>)]
    pub(crate) record_version: Option<u32>,
    /// Wait until all records are rewritten
    #[arg(long)]
    pub(crate) now: bool,
    /// Print what would be destroyed or changed, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

/// Dropped fields, and new ones that may be empty, need nothing else; all others take a migration in the nodes' programs.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct NewShape {
    /// A field of the new shape; repeat for each field, in order
    #[arg(long = "field", value_name = "NAME:TYPE", conflicts_with_all = ["add", "drop"])]
    pub(crate) fields: Vec<FieldArg>,
    /// A field to add after the existing ones
    #[arg(long, value_name = "NAME:TYPE")]
    pub(crate) add: Vec<FieldArg>,
    /// A field to drop
    #[arg(long, value_name = "NAME")]
    pub(crate) drop: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    pub(crate) table: TableName,
    #[command(flatten)]
    pub(crate) to: SetTo,
    /// Apply a new time to live even if it deletes existing records immediately
    #[arg(long)]
    pub(crate) yes: bool,
    /// Print what would be destroyed or changed, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// Options that are not named stay as they are.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct SetTo {
    /// on: writes are refused; off: writes are accepted
    #[arg(long, value_name = "on|off", value_parser = on_or_off)]
    pub(crate) read_only: Option<bool>,
    /// How long after its last write a record is deleted, such as 500ms, 30s, 5m, 12h or 7d; none: never
    #[arg(long, value_name = "TIME|none", value_parser = time_or_none)]
    pub(crate) ttl: Option<OrNone<u64>>,
    /// The most records it may hold
    #[arg(long, value_name = "N|none", value_parser = number_or_none::<u64>)]
    pub(crate) records_max: Option<OrNone<u64>>,
    /// The most bytes that its keys and records may take together
    #[arg(long, value_name = "N|none", value_parser = number_or_none::<u64>)]
    pub(crate) bytes_max: Option<OrNone<u64>>,
    /// The most bytes one record may have; none: as the nodes are configured
    #[arg(long, value_name = "N|none", value_parser = number_or_none::<u32>)]
    pub(crate) record_bytes_max: Option<OrNone<u32>>,
    /// Tables of higher order are loaded earlier when a node starts
    #[arg(long, value_name = "N", value_parser = number::<i32>)]
    pub(crate) load_order: Option<i32>,
    /// How all nodes hold it: ram, disc or disc-only
    #[arg(long, value_name = "MODE")]
    pub(crate) copy: Option<CopyMode>,
}

impl SetTo {
    /// The table options that were named.
    pub(crate) fn options(&self) -> Vec<TableOption> {
        let options = [
            self.read_only.map(TableOption::ReadOnly),
            self.ttl.map(|ms| TableOption::TtlMs(ms.0)),
            self.records_max.map(|records| TableOption::RecordsMax(records.0)),
            self.bytes_max.map(|bytes| TableOption::BytesMax(bytes.0)),
            self.record_bytes_max.map(|bytes| TableOption::RecordBytesMax(bytes.0)),
            self.load_order.map(TableOption::LoadOrder),
        ];
        options.into_iter().flatten().collect()
    }
}

/// A value, or the word `none`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OrNone<T>(pub(crate) Option<T>);

fn on_or_off(text: &str) -> Result<bool, String> {
    match text {
        "on" => Ok(true),
        "off" => Ok(false),
        _ => Err("must be on or off".into()),
    }
}

fn number_or_none<T: FromStr>(text: &str) -> Result<OrNone<T>, String> {
    match text {
        "none" => Ok(OrNone(None)),
        _ => number(text).map(Some).map(OrNone).map_err(|why| format!("{why}, and not none")),
    }
}

/// Milliseconds.
fn time_or_none(text: &str) -> Result<OrNone<u64>, String> {
    if text == "none" {
        return Ok(OrNone(None));
    }
    let ms =
        tabularaft::schema::__private::parse_duration(text).and_then(|time| time.as_millis().try_into().ok());
    let problem = || format!("{text} is neither a duration such as 500ms, 30s, 5m, 12h or 7d, nor `none`");
    ms.map(Some).map(OrNone).ok_or_else(problem)
}

#[derive(Debug, Args)]
pub(crate) struct CreateArgs {
    /// A file with the definition as `table info --definition` prints it, or - for stdin; replaces all other
    /// arguments that define the table
    #[arg(long, value_name = "FILE", conflicts_with = "Definition")]
    pub(crate) from_json: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) definition: Option<Definition>,
}

#[derive(Debug, Args)]
pub(crate) struct Definition {
    pub(crate) table: TableName,
    /// set, ordered-set or bag
    #[arg(long)]
    pub(crate) kind: TableKind,
    /// How nodes hold it: ram, disc or disc-only
    #[arg(long, value_name = "MODE")]
    pub(crate) copy: CopyMode,
    /// A field; repeat for each field, in order. TYPE is string, u64, i64, f64, bool, bytes, TYPE?,
    /// list<TYPE>, map<TYPE>, or another type of docs/reference/records.md, such as u8, uuid, timestamp or
    /// enum<a,b>
    #[arg(long = "field", value_name = "NAME:TYPE", required = true)]
    pub(crate) fields: Vec<FieldArg>,
    /// A field of the key; repeat for each key field, in order
    #[arg(long = "key", value_name = "NAME", required = true)]
    pub(crate) key: Vec<String>,
    /// A field or path with a secondary index, or each:NAME for one over the items of a list; repeat for
    /// several indexes
    #[arg(long = "index", value_name = "NAME")]
    pub(crate) indexes: Vec<IndexArg>,
    /// As --index, and no two records may have the same value
    #[arg(long = "unique-index", value_name = "NAME")]
    pub(crate) unique_indexes: Vec<IndexArg>,
    /// Each record belongs to the node that wrote it, and is deleted when that node is gone
    #[arg(long)]
    pub(crate) owned: bool,
    /// Each node has its own content, which is not replicated
    #[arg(long)]
    pub(crate) local_content: bool,
    /// A field of type timestamp or timestamp? at whose time each record is deleted
    #[arg(long, value_name = "NAME")]
    pub(crate) expires: Option<String>,
}

/// `NAME:TYPE`
#[derive(Clone, Debug)]
pub(crate) struct FieldArg {
    pub(crate) name: String,
    pub(crate) field_type: LogicalType,
}

impl FromStr for FieldArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (name, field_type) =
            text.split_once(':').ok_or_else(|| format!("{text} is not NAME:TYPE, such as {text}:string"))?;
        let field_type = field_type.parse().map_err(|error| format!("{error}"))?;
        Ok(Self { name: name.into(), field_type })
    }
}
