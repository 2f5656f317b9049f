//! What feature level 3 knows about a field or a variant beyond its name, its type and its default.

use serde::{Deserialize, Serialize};

/// One fact about a field or a variant.
// Persistent, by these names: add, never change or reuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Mark {
    /// The field identifies its struct among the items of a list or a set.
    Key,
    /// The variant stands for all that its type does not have: `#[serde(other)]`.
    Other,
    /// Serde writes the variant as the number of its place.
    Numbered,
    /// The field's default differs between calls, so the table cannot supply it.
    Varies,
    /// Serde may leave the field out of the JSON of a tagged enum.
    Omitted,
    /// The field's type reads every JSON value.
    AnyJson,
    /// The record is deleted at the time in this field.
    Expires,
    /// An open expansion has added the field.
    Added,
    /// The newest record version does not have the field.
    Removed,
    /// A sibling has taken a name by which a running program also knows this one.
    AliasTaken,
}

impl Mark {
    /// Whether it holds only until the table is contracted.
    pub(crate) const fn is_of_expansion(self) -> bool {
        matches!(self, Self::Added | Self::Removed | Self::AliasTaken)
    }

    /// Whether the newest program alone decides it.
    pub(crate) const fn is_of_program(self) -> bool {
        !self.is_of_expansion() && !matches!(self, Self::Expires)
    }
}
