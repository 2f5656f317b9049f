//! After any writes, changes of modes and checkpoints, a lease reads what a plain view has read at the lease's beginning.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::Node;
use tabularaft::internal::store::{TableDigest, View};
use tokio::task::JoinHandle;

use crate::sim::fleet_state::FleetState;
use crate::sim::network::Host;

const LEASE_TIME: Duration = Duration::from_secs(3);

/// Each lease is held by a task of its node, so that it ends with the node's process.
#[derive(Default)]
pub(super) struct LeaseOracle {
    comparisons: BTreeMap<Host, JoinHandle<Result<u64, String>>>,
}

impl LeaseOracle {
    /// Returns how many records of leases it has compared.
    pub(super) fn look(&mut self, stage: &FleetState) -> Result<u64, String> {
        let mut records = 0;
        for machine in stage.world.machines() {
            if self.comparisons.get(&machine.number).is_some_and(|task| !task.is_finished()) {
                continue;
            }

            let ended = self.comparisons.remove(&machine.number).and_then(|task| task.now_or_never()?.ok());
            records += ended.unwrap_or(Ok(0))?;
            self.comparisons.extend(machine.spawn(compare).map(|task| (machine.number, task)));
        }
        Ok(records)
    }
}

async fn compare(node: Node) -> Result<u64, String> {
    let Some(expected) = node.store_view().map(|view| digests(&view)) else { return Ok(0) };
    let Some(lease) = node.store_lease() else { return Ok(0) };
    let name = node.name().clone();
    drop(node);
    tokio::time::sleep(LEASE_TIME).await;

    let mut records = 0;
    for (table, found) in digests(&lease) {
        if expected.get(&table).is_some_and(|expected| *expected != found) {
            return Err(format!(
                "{name}: the lease of table {table} at index {} has changed",
                lease.applied_index()
            ));
        }
        records += found.records;
    }
    Ok(records)
}

/// A read fails after a fault of the disk, and once the store has restarted.
fn digests(view: &View) -> BTreeMap<String, TableDigest> {
    let on_disk = view.tables().filter(|copy| copy.is_read_from_disk());
    on_disk.filter_map(|copy| Some((copy.def().name.to_string(), copy.digest().ok()?))).collect()
}
