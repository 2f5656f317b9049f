//! A layout with less than it knows, for those who cannot or must not use the rest.

use super::history::{History, StoredIndexes};
use super::table_layout::Layout;
use crate::logical::logical_type::LogicalType;
use crate::table::definition::TableDef;

#[doc(hidden)]
impl Layout {
    /// Whether it needs feature level 3: it has marks, tagged enums or a history.
    #[must_use]
    pub fn has_details(&self) -> bool {
        self.history != History::default() || self.root != self.root.without_details()
    }

    /// As feature level 2 knows it. The records have the same bytes.
    #[must_use]
    pub fn without_details(&self) -> Self {
        self.changed(|root| *root = root.without_details()).with_history(History::default())
    }

    /// For those who write JSON to the table. Its key has no default, under which each record would replace the last.
    #[must_use]
    pub fn for_json(&self, def: &TableDef) -> Self {
        let changed =
            self.with_each_field(|field| drop(field.default.take_if(|_| def.key.contains(&field.name))));
        let stored_indexes = StoredIndexes { is_on: self.stores_indexes(), is_declared: false };
        changed.with_history(History { stored_indexes, ..History::default() })
    }

    /// Without the marks of an open expansion.
    pub(crate) fn closed(&self) -> Self {
        self.changed(|root| {
            root.change_all(&|of| {
                if let LogicalType::Struct(all) | LogicalType::Enum(all) = of {
                    all.iter_mut().for_each(|named| named.marks.retain(|mark| !mark.is_of_expansion()));
                }
            });
        })
    }
}
