//! Taking a lease of a store.

use std::sync::Arc;

use tabularaft_schema::TableId;

use crate::lease::LeasedParts;
use crate::store::Store;
use crate::table::view::TableView;
use crate::view::View;

#[doc(hidden)]
impl Store {
    /// A lease of the newest view, without its stored indexes. It does not wait for the writer.
    pub fn lease(&self) -> Arc<View> {
        self.lease_of(|_| true)
    }

    /// As [`lease`](Self::lease), with only the wanted tables.
    pub fn lease_of(&self, is_wanted: impl Fn(&TableView) -> bool) -> Arc<View> {
        self.lease_parts(&|table| is_wanted(table).then_some(LeasedParts::Records))
    }

    /// A lease of one table with its stored indexes.
    pub fn lease_with_indexes(&self, id: TableId) -> Arc<View> {
        self.lease_parts(&|table| (table.id == id).then_some(LeasedParts::RecordsAndIndexes))
    }

    /// With less free space on the volume, the oldest leases end until the others keep less than an eighth of it.
    pub fn guard_leases_below(&self, free_bytes: u64) {
        self.shared().leases.lock().guard_below_bytes = free_bytes;
    }

    fn lease_parts(&self, parts_of: &dyn Fn(&TableView) -> Option<LeasedParts>) -> Arc<View> {
        // The lock comes first, so that no checkpoint of a later state is frozen before the lease is listed.
        let mut leases = self.shared().leases.lock();
        self.view().leased(&mut leases, parts_of)
    }
}
