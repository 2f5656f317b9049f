//! When the manual allows a table to lose its records: comparison.md, "What an acknowledged write survives".
//!
//! A table is safe while a majority of the voters has it in memory, or any member has it on disk. Otherwise it is
//! *exposed*.

use std::collections::BTreeMap;
use std::sync::Arc;

use tabularaft::CopyMode;
use tabularaft::internal::Standing;
use tabularaft::internal::store::View;
use tabularaft::schema::{Table, TableId};

use crate::sim::fleet_state::FleetState;
use crate::sim::machine::Machine;
use crate::sim::network::Host;

/// How long a sound disk takes at most to write a new disc copy.
const SAVING_MS: u64 = 1_000;

#[derive(Default)]
pub(super) struct Exposure {
    disc_copies: BTreeMap<(TableId, Host), DiscCopy>,
    /// A copy that is further behind cannot be continued from every log.
    purged: u64,
    /// No table counts as exposed before this time.
    begins_ms: u64,
}

/// A copy that the schema puts on a disk.
struct DiscCopy {
    /// A node that has applied this index knows that.
    ordered_at: u64,
    loaded_since_ms: Option<u64>,
    is_saved: bool,
}

impl Exposure {
    /// A recovery stops all nodes, and yet may lose only what its advice has warned of.
    pub(super) fn during_recovery() -> Self {
        Self { begins_ms: u64::MAX, ..Self::default() }
    }

    /// The recovered cluster has another log, and its disc copies do not count as saved yet.
    pub(super) fn after_recovery(now_ms: u64) -> Self {
        Self { begins_ms: now_ms + 2 * SAVING_MS, ..Self::default() }
    }

    /// The tables that are exposed now.
    pub(super) fn look(&mut self, stage: &FleetState) -> Vec<Arc<Table>> {
        let mut voters: Vec<Arc<View>> = Vec::new();
        for machine in stage.world.machines() {
            let running = machine.any_node().and_then(|node| node.standing().zip(node.store_view()));
            let running = running.filter(|(standing, _)| standing.cluster == stage.cluster);
            self.look_at_disk(stage, machine, running.as_ref());
            let Some((standing, view)) = running else { continue };
            self.purged = self.purged.max(standing.purged);
            if standing.last >= self.purged && stage.known.voters.contains(&machine.number) {
                voters.push(view);
            }
        }
        if stage.world.now_ms() < self.begins_ms {
            return Vec::new();
        }

        let is_safe = |id: TableId| {
            // A table that a voter does not know yet reaches it by the log.
            let has_it = |view: &&Arc<View>| {
                view.schema().table_by_id(id).is_none() || view.table(id).is_some_and(|copy| copy.is_ready())
            };
            let is_on_disk = self.disc_copies.range((id, 0)..=(id, Host::MAX)).any(|(_, copy)| copy.is_saved);
            is_on_disk || voters.iter().filter(has_it).count() > stage.known.voters.len() / 2
        };
        stage.known.tables.iter().filter(|table| !is_safe(table.id)).cloned().collect()
    }

    fn look_at_disk(
        &mut self,
        stage: &FleetState,
        machine: &Machine,
        running: Option<&(Standing, Arc<View>)>,
    ) {
        let now_ms = stage.world.now_ms();
        let has_disk = !machine.is_diskless && stage.known.members.contains(&machine.number);
        let saving_ms = SAVING_MS.max(machine.disk_period_ms.saturating_mul(3));
        for table in &stage.known.tables {
            let key = (table.id, machine.number);
            if !has_disk || table.mode_on(&machine.name).is_none_or(|mode| mode == CopyMode::Ram) {
                self.disc_copies.remove(&key);
                continue;
            }
            let new = DiscCopy { ordered_at: stage.known.at.1, loaded_since_ms: None, is_saved: false };
            let copy = self.disc_copies.entry(key).or_insert(new);
            let is_loaded = running.is_some_and(|(standing, view)| {
                let works = !standing.disk_failed && !machine.is_stopped();
                works
                    && standing.applied >= copy.ordered_at
                    && view.table(table.id).is_some_and(|it| it.is_ready())
            });
            copy.loaded_since_ms = is_loaded.then(|| copy.loaded_since_ms.unwrap_or(now_ms));
            copy.is_saved |= copy.loaded_since_ms.is_some_and(|since_ms| now_ms - since_ms >= saving_ms);
        }
    }
}
