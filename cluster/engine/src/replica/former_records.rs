//! A new incarnation waits a moment until the leader has deleted the owned records of ended incarnations.

use std::time::{Duration, Instant};

use tabularaft_schema::TableId;
use tabularaft_store::{Incarnation, StoreError, SystemState, TableView};

use super::Replica;
use super::sliced_scan::SlicedScan;
use crate::base::runtime::{self, Boxed};

/// How long a caller waits for the cleanup.
const CLEANUP_PATIENCE: Duration = Duration::from_secs(3);

/// A record whose owner has ended.
struct Orphan {
    storage_key: Vec<u8>,
    version: u64,
}

impl Replica {
    /// Waits for the cleanup of the owned tables among these; an empty list means all tables. It never fails.
    pub fn await_owner_cleanup<'a>(&'a self, tables: &'a [&'a str], deadline: Instant) -> Boxed<'a, ()> {
        runtime::boxed(async move {
            let give_up_at = runtime::after(CLEANUP_PATIENCE);
            for table in self.tables_to_clean(tables) {
                let cleaned = runtime::until(give_up_at.min(deadline), self.until_cleaned(table)).await;
                if cleaned.is_none() && deadline < give_up_at {
                    // A later caller may have more time.
                    return;
                }
                self.awaited_cleanups.lock().insert(table);
            }
        })
    }

    fn tables_to_clean(&self, names: &[&str]) -> Vec<TableId> {
        let view = self.store.view();
        let awaited = self.awaited_cleanups.lock();

        // The holders of names and locks are checked where they are used.
        let owned = view.tables().filter(|copy| copy.def().options.owned && !copy.def().is_system());
        let covered = owned.filter(|copy| names.is_empty() || names.contains(&copy.def().name.as_str()));
        covered.map(|copy| copy.id()).filter(|table| !awaited.contains(table)).collect()
    }

    async fn until_cleaned(&self, table: TableId) {
        let mut under_way: Option<SlicedScan> = None;
        loop {
            let view = self.store.view();
            let Some(copy) = view.table(table).filter(|copy| !copy.is_empty()).cloned() else { return };
            let mut scan = under_way.take().unwrap_or_else(|| SlicedScan::begin(&copy));
            let own = self.incarnation;
            let read = move || next_orphans(&mut scan, &copy, view.system(), own).map(|found| (scan, found));
            let Ok(Ok((scan, orphans))) = runtime::blocking(read).await else { return };

            for orphan in orphans {
                self.wait_until(CLEANUP_PATIENCE, |view| {
                    view.table(table).is_none_or(|it| orphan.is_gone(it))
                })
                .await;
            }
            if scan.is_complete() {
                return;
            }
            under_way = Some(scan);
        }
    }
}

impl Orphan {
    /// Whether the record is deleted, or has been written again.
    fn is_gone(&self, copy: &TableView) -> bool {
        copy.get_with(&self.storage_key, |row| row.version()).ok().flatten() != Some(self.version)
    }
}

fn next_orphans(
    scan: &mut SlicedScan,
    copy: &TableView,
    system: &SystemState,
    own: Incarnation,
) -> Result<Vec<Orphan>, StoreError> {
    let mut orphans = Vec::new();
    scan.read_slice(copy, &mut |key, row| {
        let Some(owner) = row.owner().filter(|owner| *owner != own) else { return };
        // This incarnation may not be announced yet.
        if owner.node == own.node || system.has_ended(owner) {
            orphans.push(Orphan { storage_key: key.to_vec(), version: row.version() });
        }
    })?;
    Ok(orphans)
}
