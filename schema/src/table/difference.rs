//! A property in which two definitions, or two programs, differ.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::lean::sort::LeanSort;
use crate::table::property::Property;

/// One property in which two things differ, with both values as text.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Difference {
    /// The property: `kind`, `field topic`, `option owned`, …
    pub field: String,
    /// Its value on our side; `none` if it is absent.
    pub ours: String,
    /// Its value on the other side; `none` if it is absent.
    pub theirs: String,
}

impl Difference {
    /// Whether it is about a secondary index, so that records of both definitions are the same.
    #[must_use]
    pub fn is_of_index(&self) -> bool {
        matches!(self.property(), Some(Property::Index(_)))
    }

    /// `None` if the difference is not about a table's definition.
    #[doc(hidden)]
    #[must_use]
    pub fn property(&self) -> Option<Property<'_>> {
        Property::named(&self.field)
    }

    /// All differences in words, where *ours* is what `asker` names, and *theirs* an existing table.
    #[doc(hidden)]
    #[must_use]
    pub fn from_table(all: &[Self], asker: &str) -> String {
        let text = |Self { field, ours, theirs }: &Self| {
            format!("{field} is {ours} in {asker} and {theirs} in the table")
        };
        all.iter().map(text).collect::<Vec<_>>().join("; ")
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is {} here and {} there", self.field, self.ours, self.theirs)
    }
}

/// The differences of two sets of named properties, sorted by name.
pub(crate) fn between(ours: &BTreeMap<String, String>, theirs: &BTreeMap<String, String>) -> Vec<Difference> {
    let only_theirs = theirs.keys().filter(|field| !ours.contains_key(*field));
    let mut fields: Vec<_> = ours.keys().chain(only_theirs).collect();
    fields.lean_sort();
    let value = |side: &BTreeMap<String, String>, field| {
        side.get(field).cloned().unwrap_or_else(|| "none".to_owned())
    };
    let differing = fields.into_iter().filter(|field| ours.get(*field) != theirs.get(*field));
    differing
        .map(|field| Difference {
            field: field.clone(),
            ours: value(ours, field),
            theirs: value(theirs, field),
        })
        .collect()
}
