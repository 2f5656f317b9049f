//! `index …`

use std::str::FromStr;

use clap::{Args, Subcommand};
use tabularaft::schema::{IndexDef, IndexOn, TableName};

use super::JsonFlag;

#[derive(Debug, Subcommand)]
pub(crate) enum IndexCommand {
    /// Adds a secondary index to a table, while it is read and written
    Add(AddIndexArgs),
    /// Drops a secondary index
    Drop { table: TableName, name: String },
    /// Prints the secondary indexes of a table and whether the node can read through them
    List {
        table: TableName,
        #[command(flatten)]
        output: JsonFlag,
    },
}

#[derive(Debug, Args)]
pub(crate) struct AddIndexArgs {
    pub(crate) table: TableName,
    /// The name of the index; by default the name of the field
    pub(crate) name: String,
    /// Index the value of this field or path, or of several, separated by commas
    #[arg(long, value_name = "FIELD", value_delimiter = ',', conflicts_with_all = ["each", "function"])]
    pub(crate) on: Vec<String>,
    /// Index each item of this list
    #[arg(long, value_name = "FIELD", conflicts_with = "function")]
    pub(crate) each: Option<String>,
    /// Index the result of this function, which the nodes' program must have registered
    #[arg(long, value_name = "NAME")]
    pub(crate) function: Option<String>,
    /// No two records may have the same value
    #[arg(long)]
    pub(crate) unique: bool,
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
        IndexDef { unique: self.unique, ..IndexDef::new(self.name.clone(), on) }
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
        match text.split_once(':') {
            None => Ok(Self(IndexDef::on_field(text))),
            Some(("each", field)) => Ok(Self(IndexDef::new(field, IndexOn::Each(field.to_owned())))),
            Some(_) => Err(format!("{text} is neither FIELD nor each:FIELD")),
        }
    }
}
