//! `index …`

use std::str::FromStr;

use clap::{Args, Subcommand};
use tabularaft::schema::{IndexDef, IndexOn, TableName};

use super::JsonFlag;

#[derive(Debug, Subcommand)]
pub(crate) enum IndexCommand {
    /// Adds a secondary index to a table that is in use.
    ///
    /// `index add user email` indexes the field `email`, and names the index after the field. Reads and
    /// writes continue while the index is built. The command returns when every running node has built the
    /// index.
    ///
    /// Each node holds its indexes in memory, and rebuilds them when it starts. A disc-only table can keep its
    /// indexes on disk instead: see `table set --stored-indexes`.
    Add(AddIndexArgs),
    /// Drops a secondary index.
    ///
    /// The records stay. Programs can no longer read through the index, and a unique index no longer prevents
    /// duplicates.
    Drop {
        /// The table that has the index
        table: TableName,
        /// The name of the index, as `index list` shows it
        name: String,
    },
    /// Lists the secondary indexes of a table.
    ///
    /// The output shows what each index covers, its size, and whether the node at --node can read through it
    /// yet. BYTES is the size in memory.
    ///
    /// For a stored index, BYTES is only the changes since the last checkpoint. STATE has the estimated size
    /// on disk, such as `ready: on disk, 1.5 GiB`.
    List {
        /// The table whose indexes are listed
        table: TableName,
        #[command(flatten)]
        output: JsonFlag,
    },
}

#[derive(Debug, Args)]
pub(crate) struct AddIndexArgs {
    /// The table to index
    pub(crate) table: TableName,
    /// The name of the index.
    ///
    /// Without --on, --each or --function, the name is also the field to index.
    pub(crate) name: String,
    /// The field to index, or a path such as `address.city`.
    ///
    /// For a compound index, give up to four fields, separated by commas.
    #[arg(long, value_name = "FIELD", value_delimiter = ',', conflicts_with_all = ["each", "function"])]
    pub(crate) on: Vec<String>,
    /// Index each item of this list field
    #[arg(long, value_name = "FIELD", conflicts_with = "function")]
    pub(crate) each: Option<String>,
    /// Index the result of this function.
    ///
    /// The program of every node must have registered the function.
    #[arg(long, value_name = "NAME")]
    pub(crate) function: Option<String>,
    /// Reject a write that would give two records the same value.
    ///
    /// If the table already has duplicates, the command fails and names them, and no index is added.
    #[arg(long)]
    pub(crate) unique: bool,
    /// Never count a record that lacks a field as a duplicate, as in SQL
    #[arg(long, requires = "unique")]
    pub(crate) nulls_distinct: bool,
}

impl AddIndexArgs {
    pub(crate) fn definition(&self) -> IndexDef {
        let on = match (self.on.as_slice(), &self.each, &self.function) {
            ([field], _, _) => IndexOn::Field(field.clone()),
            ([_, ..], _, _) => IndexOn::Fields(self.on.clone()),
            (_, Some(field), _) => IndexOn::Each(field.clone()),
            (_, _, Some(function)) => IndexOn::Function(function.clone()),
            _ => IndexOn::Field(self.name.clone()),
        };
        IndexDef {
            unique: self.unique,
            nulls_distinct: self.nulls_distinct && self.on.len() > 1,
            ..IndexDef::new(self.name.clone(), on)
        }
    }
}

/// An index on a name with a dot that is no field is one over a path.
pub(crate) fn over_path(index: IndexDef, is_field: impl Fn(&str) -> bool) -> IndexDef {
    match index.on {
        IndexOn::Field(path) if path.contains('.') && !is_field(&path) => {
            IndexDef { on: IndexOn::Fields(vec![path]), ..index }
        }
        _ => index,
    }
}

/// `FIELD`, or `each:FIELD`
#[derive(Clone, Debug)]
pub(crate) struct IndexArg(pub(crate) IndexDef);

impl FromStr for IndexArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.contains(',') {
            return Err(format!(
                "the flag takes one field; repeat the flag for several indexes, or create the table and then add a \
                 compound index with `store-admin index add TABLE NAME --on {text}`"
            ));
        }

        match text.split_once(':') {
            None => Ok(Self(IndexDef::on_field(text))),
            Some(("each", field)) => Ok(Self(IndexDef::new(field, IndexOn::Each(field.to_owned())))),
            Some(_) => Err(format!("{text} is neither FIELD nor each:FIELD")),
        }
    }
}
