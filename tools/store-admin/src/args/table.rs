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
    /// Lists all tables with their kind, copy mode and size.
    ///
    /// At the home of shards, the list ends with the sharded tables and their sizes over all shards.
    List(JsonFlag),
    /// Shows the definition and the copies of a table.
    ///
    /// The output has the table's fields, key, indexes and options, the state of its copy on each node, and
    /// the record version that each member's program uses. For a sharded table, it has these for each shard.
    Info {
        /// The table to show
        table: TableName,
        /// Print only the definition, as JSON for `table create --from-json`
        #[arg(long, conflicts_with = "json")]
        definition: bool,
        #[command(flatten)]
        output: JsonFlag,
    },
    /// Creates a table in the whole cluster.
    ///
    /// Give the table's name, a --field for each field, and the --key. Alternatively, give only
    /// --from-json.
    ///
    /// If the table exists with the same definition, the command succeeds and changes nothing, so a script
    /// may repeat it. If the table exists with another definition, the command fails. A table that has stored
    /// indexes keeps them, even if you leave out --stored-indexes.
    Create(CreateArgs),
    /// Deletes a table and all its records, on every node.
    ///
    /// Only a backup can bring the table back. To keep the definition, use `table clear`. A read-only table is
    /// refused. Write a sharded table as `NAME.sharded`.
    ///
    /// A restore also brings back the table's unchanged expiry rules, which can delete the restored records at
    /// once. `restore --help` has the details.
    Drop(DestroyArgs),
    /// Deletes all records of a table, and keeps the table.
    ///
    /// The definition, the indexes and the options stay. Only a backup can bring the records back. Write a
    /// sharded table as `NAME.sharded`.
    Clear(DestroyArgs),
    /// Renames a table.
    ///
    /// The records stay, and the new name must be free. A program that has already opened the table keeps
    /// using it, but can no longer open the table by its old name. A sharded table cannot be renamed.
    Rename {
        /// The table's present name
        table: TableName,
        /// The table's new name
        to: TableName,
    },
    /// Changes the time to live, limits or storage of a table.
    ///
    /// The table stays in use, and options that you do not name stay as they are. A shorter --ttl deletes
    /// records, and `--copy ram` gives up the copies on disk; --dry-run shows such losses first.
    Set(SetArgs),
    /// Adds or drops fields of a table (schema migration).
    ///
    /// Use --add and --drop for single fields, or list the complete new record with --field. Reads return the
    /// new fields immediately, and the stored records are rewritten in the background.
    ///
    /// You can drop a field, or add an optional field, a list or a map. A change that needs a conversion,
    /// such as a new required field, works only if the nodes' programs have registered a migration.
    ///
    /// A transformation cannot be undone. The values of a dropped field are lost, and programs with the old
    /// record type can get errors. Try --dry-run first.
    Transform(TransformArgs),
    /// Finishes a schema change after a rolling deployment.
    ///
    /// A program with a newer record version expands its table, so that the old and the new program both
    /// work. Contract the table when you no longer want to go back. The command drops the fields and indexes
    /// that only older versions have, and applies the new version's stricter settings, such as a shorter time
    /// to live.
    ///
    /// The dropped values are lost, and the old program can no longer use the table. The command is refused
    /// while a member runs the old program or does not answer. Try --dry-run first.
    Contract(ContractArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ContractArgs {
    /// The table to contract
    pub(crate) table: TableName,
    /// The record version to keep [default: the newest].
    ///
    /// Give an older version to roll a deployment back for good. The fields that only newer versions have are
    /// then dropped.
    #[arg(long, value_name = "N", value_parser = number::<u32>)]
    pub(crate) to_version: Option<u32>,
    /// Print what would be lost or changed, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

#[derive(Debug, Args)]
pub(crate) struct DestroyArgs {
    /// The table whose records are deleted
    pub(crate) table: TableName,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

#[derive(Debug, Args)]
pub(crate) struct TransformArgs {
    /// The table to change
    pub(crate) table: TableName,
    #[command(flatten)]
    pub(crate) shape: NewShape,
    /// The new record version [default: the present version plus 1]
    #[arg(long, value_name = "N", value_parser = number::<u32>)]
    pub(crate) record_version: Option<u32>,
    /// Wait until all stored records are rewritten
    #[arg(long)]
    pub(crate) now: bool,
    /// Print what would be lost or changed, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
}

/// Dropped fields, and new ones that may be empty, need nothing else; all others take a migration in the nodes' programs.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct NewShape {
    /// A field of the new record; repeat for every field, in order.
    ///
    /// A present field that you do not list is dropped. `table create --help` lists the types. A field gets the
    /// type that you give: for example, `n:u64` widens a `u32` field.
    #[arg(long = "field", value_name = "NAME:TYPE", conflicts_with_all = ["add", "drop"])]
    pub(crate) fields: Vec<FieldArg>,
    /// Add this field after the present fields; repeat for several.
    ///
    /// For example, `--add 'note:string?'` adds an optional text. `table create --help` lists the types.
    #[arg(long, value_name = "NAME:TYPE")]
    pub(crate) add: Vec<FieldArg>,
    /// Drop this field with its values; repeat for several
    #[arg(long, value_name = "NAME")]
    pub(crate) drop: Vec<String>,
}

#[derive(Debug, Args)]
pub(crate) struct SetArgs {
    /// The table to change
    pub(crate) table: TableName,
    #[command(flatten)]
    pub(crate) to: SetTo,
    #[command(flatten)]
    pub(crate) confirmed: YesFlag,
    /// Print what would be lost or changed, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// Options that are not named stay as they are.
#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(crate) struct SetTo {
    /// Refuse all writes (on), or accept writes again (off).
    ///
    /// Records still expire in a read-only table.
    #[arg(long, value_name = "on|off", value_parser = on_or_off)]
    pub(crate) read_only: Option<bool>,
    /// The time to live: delete each record this long after its last write.
    ///
    /// Give a duration such as 500ms, 30s, 5m, 12h or 7d. `none` removes the time to live.
    #[arg(long, value_name = "TIME|none", value_parser = time_or_none)]
    pub(crate) ttl: Option<OrNone<u64>>,
    /// The largest number of records in the table, or `none` for no limit.
    ///
    /// A write beyond the limit is rejected; no record is evicted.
    #[arg(long, value_name = "N|none", value_parser = number_or_none::<u64>)]
    pub(crate) records_max: Option<OrNone<u64>>,
    /// The largest total size of keys and records, or `none` for no limit.
    ///
    /// The size is in bytes. A write beyond the limit is rejected; no record is evicted.
    #[arg(long, value_name = "N|none", value_parser = number_or_none::<u64>)]
    pub(crate) bytes_max: Option<OrNone<u64>>,
    /// The largest size of one record with its key, in bytes.
    ///
    /// With `none`, the nodes' setting `record_bytes_max` applies, which is 1 MiB by default.
    #[arg(long, value_name = "N|none", value_parser = number_or_none::<u32>)]
    pub(crate) record_bytes_max: Option<OrNone<u32>>,
    /// The load priority: a starting node loads higher numbers first.
    ///
    /// A new table has the priority 0.
    #[arg(long, value_name = "N", value_parser = number::<i32>)]
    pub(crate) load_order: Option<i32>,
    /// The copy mode on all nodes: ram, disc or disc-only.
    ///
    /// This also overrides the modes that `copy-table` has set for single nodes. With `ram`, the records no
    /// longer survive a restart of all nodes.
    #[arg(long, value_name = "MODE")]
    pub(crate) copy: Option<CopyMode>,
    /// Keep the indexes of disc-only copies on disk (on), or in memory (off).
    ///
    /// Stored indexes need little memory and no rebuild at a start, but multiply the disk writes. Function
    /// indexes stay in memory. The nodes move the indexes in the background, and `index list` shows the
    /// progress. Before `off`, check that the indexes fit into the memory of every node.
    #[arg(long, value_name = "on|off", value_parser = on_or_off)]
    pub(crate) stored_indexes: Option<bool>,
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
            self.stored_indexes.map(TableOption::StoredIndexes),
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
    /// Read the whole definition from this file, or `-` for stdin.
    ///
    /// `table info --definition` prints such a file. The file includes the table's name, so give no other
    /// argument.
    #[arg(long, value_name = "FILE", conflicts_with = "Definition")]
    pub(crate) from_json: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) definition: Option<Definition>,
}

#[derive(Debug, Args)]
pub(crate) struct Definition {
    /// The name of the new table
    pub(crate) table: TableName,
    /// The kind of table: set, ordered-set or bag.
    ///
    /// A `set` has one record per key. An `ordered-set` also keeps its keys sorted, for fast range scans and
    /// pagination. A `bag` has any number of different records per key.
    #[arg(long, default_value = "set")]
    pub(crate) kind: TableKind,
    /// The copy mode, or how nodes store the table: ram, disc or disc-only.
    ///
    /// `disc` keeps the records in memory and on disk, and suits most tables. `ram` keeps them only in
    /// memory, so the table is empty after all nodes have stopped. `disc-only` keeps them only on disk, for
    /// tables that are larger than memory.
    #[arg(long, value_name = "MODE", default_value = "disc")]
    pub(crate) copy: CopyMode,
    /// A field, such as `name:string`; repeat for every field, in order.
    ///
    /// Common types are `string`, `u64`, `i64`, `f64`, `bool`, `bytes`, `uuid` and `timestamp`. `TYPE?` is
    /// optional, and `list<TYPE>`, `map<TYPE>` and `enum<a,b>` are a list, a map with string keys, and an
    /// enumeration. Quote these forms for the shell. docs/reference/records.md lists all types.
    #[arg(long = "field", value_name = "NAME:TYPE", required = true)]
    pub(crate) fields: Vec<FieldArg>,
    /// The field that is the primary key.
    ///
    /// For a compound key, repeat the flag for each key field, in order.
    #[arg(long = "key", value_name = "NAME", required = true)]
    pub(crate) key: Vec<String>,
    /// Add a secondary index on this field; repeat for several indexes.
    ///
    /// Give a field, a path such as `address.city`, or `each:FIELD` to index each item of a list. For a
    /// compound index, run `index add --on` afterwards.
    #[arg(long = "index", value_name = "NAME")]
    pub(crate) indexes: Vec<IndexArg>,
    /// Add a unique index on this field; repeat for several indexes.
    ///
    /// The flag takes the same values as --index. A write that would give two records the same value is
    /// rejected.
    #[arg(long = "unique-index", value_name = "NAME")]
    pub(crate) unique_indexes: Vec<IndexArg>,
    /// Keep the indexes of disc-only copies on disk instead of in memory.
    ///
    /// Use this flag if the indexes would not fit into memory. Stored indexes multiply the disk writes.
    /// `table set --stored-indexes` changes the option later. The option has no effect on ram and disc
    /// copies, or on a diskless node.
    #[arg(long, conflicts_with = "local_content")]
    pub(crate) stored_indexes: bool,
    /// Delete each record when the node that wrote it is gone.
    ///
    /// Use an owned table for ephemeral data, such as sessions or routes. A node's records are deleted when
    /// the node stops, restarts or is removed, or stays unreachable for `owner_grace_ms`.
    #[arg(long)]
    pub(crate) owned: bool,
    /// Do not replicate the records: each node has its own content
    #[arg(long)]
    pub(crate) local_content: bool,
    /// Delete each record at the time in this field (per-record expiry).
    ///
    /// The field has the type `timestamp` or `timestamp?`. A record without a value in the field does not
    /// expire. For one time to live for all records, see --ttl.
    #[arg(long, value_name = "NAME")]
    pub(crate) expires: Option<String>,
    /// The time to live: delete each record this long after its last write.
    ///
    /// Give a duration such as 500ms, 30s, 5m, 12h or 7d. `table set --ttl` changes the time later.
    #[arg(long, value_name = "TIME", value_parser = time_or_none, conflicts_with = "local_content")]
    pub(crate) ttl: Option<OrNone<u64>>,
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
