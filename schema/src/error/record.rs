//! What is wrong with records.

use thiserror::Error;

use super::shortened;

/// A record that does not fit its table. Messages name the field and what was expected, never the content.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum RecordError {
    /// A field is not given and not optional.
    #[error("field `{field}` is missing: expected {expected}")]
    MissingField {
        /// The field.
        field: String,
        /// Its type.
        expected: String,
    },
    /// A field is given that the table does not have.
    #[error("field `{field}` is unknown: the {} fields are {known}", if field.contains('.') { "struct's" } else { "table's" })]
    UnknownField {
        /// The field as given.
        field: String,
        /// The table's fields, separated by commas.
        known: String,
    },
    /// A field's value is of another type or out of range.
    #[error("field `{field}`: expected {expected}, found {found}")]
    Mistyped {
        /// The field; inside lists and maps with the place, as in `tags[3]`.
        field: String,
        /// Its type.
        expected: String,
        /// What was given, in words.
        found: String,
    },
    /// A floating-point value that is no finite number; no record holds one.
    #[error("field `{field}`: {found} cannot be stored, floating-point fields hold finite numbers")]
    NotFinite {
        /// The field.
        field: String,
        /// `NaN`, `inf` or `-inf`.
        found: String,
    },
    /// An integer that no floating-point number is equal to.
    #[error(
        "field `{field}`: f64 cannot hold {found} exactly; give the field the type u64 or i64, or write {nearest}"
    )]
    Inexact {
        /// The field.
        field: String,
        /// The integer.
        found: String,
        /// The nearest number that the field can hold.
        nearest: String,
    },
    /// The number of values is not the number of fields.
    #[error("expected {expected} values, one for each field, found {found}")]
    ValueCount {
        /// The number of fields.
        expected: usize,
        /// The number of values.
        found: usize,
    },
    /// The JSON given is no object.
    #[error("expected a JSON object with the fields {known}, found {found}")]
    NotAnObject {
        /// The table's fields, separated by commas.
        known: String,
        /// What was given, in words.
        found: &'static str,
    },
    /// Stored or received bytes are no record of this shape.
    #[error("field `{field}`: the bytes are not a valid {expected}: {problem}")]
    Malformed {
        /// The field at which reading stopped.
        field: String,
        /// Its type.
        expected: String,
        /// What is wrong there.
        problem: &'static str,
    },
    /// Stored or received bytes continue after the last field.
    #[error("{bytes} bytes follow the last field: the record has a different shape")]
    TrailingBytes {
        /// How many.
        bytes: usize,
    },
    /// The record is larger than the table allows.
    #[error("the record has {bytes} bytes, the table allows {bytes_max} (option record_bytes_max)")]
    TooLarge {
        /// The record's size.
        bytes: usize,
        /// The table's limit.
        bytes_max: usize,
    },
    /// The Rust type of a field refuses a value.
    #[error("field `{field}`: {problem}")]
    #[non_exhaustive]
    Refused {
        /// The field.
        field: String,
        /// What serde said.
        problem: String,
    },
    /// The Rust type's own `Serialize` failed, or has written something else than its definition says.
    #[error("a record of table `{table}` cannot be encoded: {problem}")]
    Encode {
        /// The table.
        table: &'static str,
        /// What serde said.
        problem: String,
    },
    /// The Rust type cannot hold a stored record.
    #[error("a record of table `{table}` cannot be decoded into its Rust type: {problem}")]
    Decode {
        /// The table.
        table: &'static str,
        /// The record's key, the field, and what is wrong with it.
        problem: String,
    },
}

impl RecordError {
    /// The same error with `segment` put before the field's path. The path is built only while an error propagates,
    /// so reading a valid record costs nothing for it.
    #[must_use]
    pub fn within(mut self, segment: &str) -> Self {
        if let Some(field) = self.path() {
            field.insert_str(0, segment);
        }
        self
    }

    /// The error of a whole record, whose path has no dot before it.
    pub(crate) fn at_top(mut self) -> Self {
        if let Some(field) = self.path().filter(|field| field.starts_with('.')) {
            field.remove(0);
        }
        self
    }

    fn path(&mut self) -> Option<&mut String> {
        match self {
            Self::MissingField { field, .. }
            | Self::UnknownField { field, .. }
            | Self::Mistyped { field, .. }
            | Self::NotFinite { field, .. }
            | Self::Inexact { field, .. }
            | Self::Refused { field, .. }
            | Self::Malformed { field, .. } => Some(field),
            _ => None,
        }
    }

    /// The error of a list's item.
    pub(crate) fn within_item(self, place: impl std::fmt::Display) -> Self {
        self.within(&format!("[{place}]"))
    }

    /// The error of a map's item.
    pub(crate) fn within_name(self, name: &str) -> Self {
        self.within(&format!(".{}", shortened(name)))
    }
}
