//! A part of an index, made from the records for one read.

use std::sync::Arc;

use tabularaft_schema::{IndexDef, IndexKeys, IndexValues};

use super::entry::IndexBounds;
use super::entry_set::EntrySet;
use super::view::{IndexView, ViewedEntries};
use crate::error::StoreError;
use crate::table::view::TableView;

impl IndexView {
    /// The entries within the bounds that an index with these values would have. Reads every record.
    ///
    /// # Errors
    /// A record cannot be read.
    #[doc(hidden)]
    pub fn scanned(
        copy: &TableView,
        def: &IndexDef,
        keys: IndexKeys,
        bounds: &IndexBounds,
    ) -> Result<Self, StoreError> {
        let mut entries = EntrySet::default();
        let mut values = IndexValues::default();
        let mut scratch = Vec::new();
        for stored in copy.rows() {
            let stored = stored?;
            // As in an index, a record whose values cannot be computed has none.
            let _ = keys.values(&copy.def().shape, &copy.record_bytes(&stored)?, &mut values);
            for value in values.iter().filter(|value| bounds.contain(&[*value, stored.key()].concat())) {
                entries.insert(value, stored.key(), &mut scratch);
            }
        }
        let entries = ViewedEntries::Ready(entries);
        Ok(Self {
            def: Arc::new(def.clone()),
            active: false,
            is_rebuilt: false,
            keys: Ok(Arc::new(keys)),
            entries,
        })
    }
}
