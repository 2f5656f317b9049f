//! The table option `stored_indexes`.
//!
//! [`TableOptions`](crate::TableOptions) cannot grow, so the option is a part of the layout, which goes wherever a definition
//! goes: into the log, into backups and to other shards.

use super::history::{History, StoredIndexes};
use super::table_layout::Layout;
use crate::table::definition::TableDef;

/// Persistent, as the next two: the serialised form has no field for the option, which is an entry of
/// [`History::unexplained`] there.
const IS_ON: &str = "stored indexes";
const IS_DECLARED: &str = "stored indexes are declared";
/// The layout only stands for a shape. Without the option it would not be stored at all.
const IS_OF_SHAPE: &str = "no record type";

impl Layout {
    /// Whether the table has the option `stored_indexes`: its disc-only copies keep their field indexes and their expiry index
    /// on disk, and not in memory.
    #[must_use]
    pub const fn stores_indexes(&self) -> bool {
        self.history.stored_indexes.is_on
    }

    /// The same with the option `stored_indexes` on or off, for a table that is to be created.
    /// [`TableOption::StoredIndexes`](crate::TableOption::StoredIndexes) changes the option of an existing table.
    #[must_use]
    pub fn with_stored_indexes(&self, is_on: bool) -> Self {
        let mut layout = self.clone();
        layout.history.stored_indexes.is_on = is_on;
        layout
    }

    pub(super) fn check_stored_indexes(&self, def: &TableDef) -> Result<(), String> {
        match self.stores_indexes() && def.options.local_content {
            true => {
                Err("the options local_content and stored_indexes exclude each other: the indexes of local \
                         records are always in memory"
                    .to_owned())
            }
            false => Ok(()),
        }
    }

    /// The history as it is serialised.
    pub(super) fn encoded_history(&self) -> History {
        let mut history = self.history.clone();
        let StoredIndexes { is_on, is_declared } = std::mem::take(&mut history.stored_indexes);
        let entries = [(IS_ON, is_on), (IS_DECLARED, is_declared), (IS_OF_SHAPE, is_on && !self.is_declared)];
        for (entry, _) in entries.into_iter().filter(|(_, applies)| *applies) {
            history.unexplained.insert(entry.to_owned());
        }
        history
    }

    /// This layout, which has no history yet, with one that was serialised.
    pub(super) fn with_encoded_history(self, mut history: History) -> Self {
        let is_on = history.unexplained.remove(IS_ON);
        let is_declared = history.unexplained.remove(IS_DECLARED);
        let claims_shape = history.unexplained.remove(IS_OF_SHAPE);

        // A stored layout may have got a declaration and kept this entry.
        let is_of_shape =
            claims_shape && history == History::default() && self.is_only(&self.shape(self.version));
        history.stored_indexes = StoredIndexes { is_on, is_declared };
        self.with_history(history).with_declared(!is_of_shape)
    }
}
