//! What becomes of an index when the layout of its table changes.

use super::table_layout::Layout;
use crate::index::definition::IndexOn;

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
