//! What becomes of an index when the layout of its table changes.

use super::table_layout::Layout;
use crate::index::definition::{IndexDef, IndexOn};

impl IndexOn {
    /// The same in another version of the layout, where fields may have other names; `None` if one is gone.
    #[doc(hidden)]
    #[must_use]
    pub fn renamed(&self, layout: &Layout, next: &Layout) -> Option<Self> {
        let renamed = |path: &String| Some(layout.path_in(&layout.path(path).ok()?, next)?.name().to_owned());
        Some(match self {
            Self::Field(field) => Self::Field(renamed(field)?),
            Self::Each(field) => Self::Each(renamed(field)?),
            Self::Function(_) => self.clone(),
            Self::Fields(paths) => Self::Fields(paths.iter().map(renamed).collect::<Option<_>>()?),
        })
    }

    /// Whether records that are converted to the next layout without a migration keep their entries in the index.
    #[doc(hidden)]
    #[must_use]
    pub fn keeps_entries(&self, layout: &Layout, next: &Layout) -> bool {
        let is_kept = |path: &String| {
            let ours = layout.path(path).ok()?;
            let theirs = layout.path_in(&ours, next)?;
            let (ours, theirs) =
                (ours.of().item().unwrap_or(ours.of()), theirs.of().item().unwrap_or(theirs.of()));
            ours.has_keys_of(theirs).then_some(())
        };
        match self {
            // A function reads the fields of its own type, which an expansion leaves as they are.
            Self::Function(_) => next.oldest_version() <= layout.version(),
            _ => self.paths().iter().all(|path| is_kept(path).is_some()),
        }
    }
}

/// Persistent: between the declared name of an index and the record version, while a former index has that name.
const INTERIM: &str = ".v";

#[doc(hidden)]
impl IndexDef {
    /// As [`IndexOn::renamed`].
    #[must_use]
    pub fn renamed(&self, layout: &Layout, next: &Layout) -> Option<Self> {
        Some(Self { on: self.on.renamed(layout, next)?, ..self.clone() })
    }

    /// The same under the name that it has until the contraction.
    #[must_use]
    pub fn interim(&self, version: u32) -> Self {
        Self { name: format!("{}{INTERIM}{version}", self.name), ..self.clone() }
    }

    /// Whether this index of a table is the declared one, or a stricter form of it.
    #[must_use]
    pub fn stands_for(&self, declared: &Self) -> bool {
        let is_version =
            |rest: &str| rest.strip_prefix(INTERIM).is_some_and(|version| version.parse::<u32>().is_ok());
        let has_name =
            self.name.strip_prefix(&declared.name).is_some_and(|rest| rest.is_empty() || is_version(rest));
        has_name && self.on == declared.on && self.strictness() >= declared.strictness()
    }
}
