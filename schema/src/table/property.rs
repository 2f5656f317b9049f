//! The names of the properties of a definition, as a `Difference` and a `Fingerprint` carry them. Persistent: never change.

use std::fmt;

/// One property of a table's definition. It is displayed as its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Property<'a> {
    /// The table's kind.
    Kind,
    /// The default copy mode.
    Copy,
    /// The fields of the key.
    Key,
    /// The record version.
    RecordVersion,
    /// The option of this name.
    Option(&'a str),
    /// The field of this name.
    Field(&'a str),
    /// The secondary index of this name.
    Index(&'a str),
}

impl<'a> Property<'a> {
    /// `None` if a definition has no such property.
    #[must_use]
    pub fn named(name: &'a str) -> Option<Self> {
        Some(match name.split_once(' ').unwrap_or((name, "")) {
            ("kind", "") => Self::Kind,
            ("copy", "") => Self::Copy,
            ("key", "") => Self::Key,
            ("record", "version") => Self::RecordVersion,
            ("option", option) => Self::Option(option),
            ("field", field) => Self::Field(field),
            ("index", index) => Self::Index(index),
            _ => return None,
        })
    }
}

impl fmt::Display for Property<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kind => f.write_str("kind"),
            Self::Copy => f.write_str("copy"),
            Self::Key => f.write_str("key"),
            Self::RecordVersion => f.write_str("record version"),
            Self::Option(option) => write!(f, "option {option}"),
            Self::Field(field) => write!(f, "field {field}"),
            Self::Index(index) => write!(f, "index {index}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Property::{self, *};

    #[test]
    fn each_property_is_found_by_its_name() {
        for property in [Kind, Copy, Key, RecordVersion, Option("owned"), Field("key"), Index("copy")] {
            assert_eq!(Property::named(&property.to_string()), Some(property));
        }
        assert_eq!(Property::named("record type"), None);
    }
}
