//! Why an index cannot be kept.

use thiserror::Error;

use crate::name::TableName;

/// A secondary index whose values this program cannot find.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum IndexError {
    /// The indexed field is none of the table's, or no list where one is needed.
    #[error(
        "table `{table}`: secondary index `{index}` is on the field `{field}`, which does not exist or has \
         an unsuitable type; fields are {known}"
    )]
    NoSuchField {
        /// The table.
        table: TableName,
        /// The index.
        index: String,
        /// The field.
        field: String,
        /// The table's fields, separated by commas.
        known: String,
    },
    /// The function that finds the values is not part of this program.
    #[error(
        "table `{table}`: secondary index `{index}` needs the function `{function}`, which is not linked into this program; register it with register_index_function!"
    )]
    NoSuchFunction {
        /// The table.
        table: TableName,
        /// The index.
        index: String,
        /// The function.
        function: String,
    },
    /// The function takes records of a type that cannot read the table's.
    #[error(
        "table `{table}`: the function of secondary index `{index}` takes a record type that differs from \
         the table's: {why}"
    )]
    #[non_exhaustive]
    OtherRecords {
        /// The table.
        table: TableName,
        /// The index.
        index: String,
        /// In what they differ.
        why: String,
    },
    /// The record type of the function panics when it is asked for its fields and their defaults.
    #[error("table `{table}`: the record type of the function of secondary index `{index}` panicked")]
    #[non_exhaustive]
    Panicked {
        /// The table.
        table: TableName,
        /// The index.
        index: String,
    },
}
