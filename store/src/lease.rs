//! Leases: views for long reads, such as copies and backups.
//!
//! A plain view keeps every page that checkpoints replace, so the file grows for as long as the view is held. A lease reads
//! the same records, and keeps each overwritten row once. If the volume has no room even for that, the lease's reads fail
//! with [`LeaseEnded`](crate::StoreError::LeaseEnded).

use std::sync::{Arc, Mutex, PoisonError};

use crate::checkpoint::LeaseList;
use crate::table::view::{Records, TableView};
use crate::view::View;

/// What a lease can read of a table.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeasedParts {
    Records,
    RecordsAndIndexes,
}

impl View {
    /// No checkpoint of a later state may have been frozen.
    pub(crate) fn leased(
        &self,
        leases: &mut LeaseList,
        parts_of: &dyn Fn(&TableView) -> Option<LeasedParts>,
    ) -> Arc<Self> {
        let mut lease = Self {
            cluster: self.cluster.clone(),
            tables: Default::default(),
            period: Arc::clone(&self.period),
            system_changes: self.system_changes,
        };
        for table in self.tables() {
            if let Some(parts) = parts_of(table) {
                lease.tables.set(table.id, Some(table.leased(leases, parts)));
            }
        }
        Arc::new(lease)
    }
}

impl TableView {
    fn leased(self: &Arc<Self>, leases: &mut LeaseList, parts: LeasedParts) -> Arc<Self> {
        let reads_disk = self.is_read_from_disk() || self.indexes.iter().any(|index| index.is_stored());
        // Local content has a file of its own, which no checkpoint writes.
        if !reads_disk || self.def.options.local_content {
            return Arc::clone(self);
        }
        if parts == LeasedParts::RecordsAndIndexes {
            return self.new_lease(leases, parts);
        }

        let mut shared = self.records_lease.lock().unwrap_or_else(PoisonError::into_inner);
        let lease = shared.upgrade().unwrap_or_else(|| self.new_lease(leases, parts));
        *shared = Arc::downgrade(&lease);
        lease
    }

    fn new_lease(&self, leases: &mut LeaseList, parts: LeasedParts) -> Arc<Self> {
        let records = match &self.records {
            Records::Disk(records) => Records::Disk(records.leased(leases, self.id)),
            Records::Memory(records) => Records::Memory(records.clone()),
        };
        let indexes = self.indexes.iter().map(|index| match parts {
            LeasedParts::Records => index.without_stored_entries(),
            LeasedParts::RecordsAndIndexes => index.leased(leases, self.id),
        });

        Arc::new(Self {
            first_save: self.first_save.clone(),
            def: Arc::clone(&self.def),
            layout: Arc::clone(&self.layout),
            upgrade: self.upgrade.clone(),
            refill: self.refill.clone(),
            records,
            indexes: indexes.collect(),
            records_lease: Mutex::default(),
            ..*self
        })
    }
}
