//! The texts of errors for logs and for the status, which get no key and no value of a record.

use super::{TableError, WriteError};
use crate::write::Rejection;

impl WriteError {
    /// The text without what it quotes of records, and without what the application's code has said of them.
    #[doc(hidden)]
    pub fn without_values(&self) -> String {
        match self {
            Self::Rejected(Rejection::UniqueViolation { table, index, .. }) => {
                format!("table {table}: a value of the unique index {index} is taken")
            }
            Self::Rejected(Rejection::Duplicates { table, index, values, .. }) => format!(
                "table {table}: index {index} cannot be unique, {values} values have more than one record; `store-admin \
                 index add --unique` lists them"
            ),
            Self::Rejected(Rejection::Migration { table, .. }) => format!(
                "table {table}: a record cannot be transformed, and the table is unchanged; `Node::transform` names the record"
            ),
            Self::Rejected(Rejection::RecordVersion { table, written, present, .. }) => {
                format!(
                    "table {table} has record version {present}, and does not take this write of version {written}"
                )
            }
            Self::Rejected(Rejection::Function { function, .. }) => {
                format!("function {function} has refused")
            }
            Self::Record(_) => "a record does not fit its table".to_owned(),
            Self::Unknown { .. } => "the outcome is unknown".to_owned(),
            other => other.to_string(),
        }
    }
}

impl TableError {
    /// As [`WriteError::without_values`].
    #[doc(hidden)]
    pub fn without_values(&self) -> String {
        match self {
            Self::Write(error) => error.without_values(),
            Self::Index { table, index, .. } => {
                format!(
                    "secondary index {index} of table {table} was not added; `store-admin index add` names the cause"
                )
            }
            other => other.to_string(),
        }
    }
}
