//! When the manual allows a table to lose records.
//!
//! A table is safe while a majority of the voters has it in memory, or a majority has it on disk. Otherwise it is
//! *exposed*, and keeps only what has reached the disk of some member.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft::CopyMode;
use tabularaft::schema::{Table, TableId};
use tabularaft::store::View;

use crate::sim::fleet_state::FleetState;
use crate::sim::machine::Machine;
use crate::sim::network::Host;

#[derive(Default)]
pub(super) struct Exposure {
    /// The newest that any node has shown, for the times at which none runs.
    known: Known,
    on_disk: BTreeMap<(TableId, Host), OnDisk>,
    /// A copy that is further behind cannot be continued from every log.
    purged: u64,
}

#[derive(Default)]
struct Known {
    /// The term and the index of the last applied entry.
    at: (u64, u64),
    tables: Vec<Arc<Table>>,
    members: BTreeSet<Host>,
    voters: BTreeSet<Host>,
}

/// A disc copy.
struct OnDisk {
    /// The index at which it was first seen loaded. Each later checkpoint has it.
    loaded_at: u64,
    checkpointed: Option<u64>,
}

impl Exposure {
    /// The names of the tables that are exposed now, each with the log index up to which it is safe.
    pub(super) fn look(&mut self, stage: &FleetState) -> Vec<(String, u64)> {
        self.learn(stage);
        let mut in_memory = BTreeMap::<TableId, usize>::new();
        for machine in stage.world.machines() {
            let view =
                self.look_at(machine, stage.cluster).filter(|_| self.known.voters.contains(&machine.number));
            let Some(view) = view else { continue };
            // A table that it does not know yet reaches it by the log.
            let has = |id| {
                view.schema().table_by_id(id).is_none() || view.table(id).is_some_and(|it| it.is_ready())
            };
            for table in self.known.tables.iter().filter(|table| has(table.id)) {
                *in_memory.entry(table.id).or_default() += 1;
            }
        }
        let half = self.known.voters.len() / 2;
        let exposed = |table: &Arc<Table>| {
            let disks = self.on_disk.range((table.id, 0)..=(table.id, Host::MAX));
            let saved = disks.filter_map(|((_, host), copy)| Some((host, copy.checkpointed?)));
            let on_voters = saved.clone().filter(|(host, _)| self.known.voters.contains(host)).count();
            let is_safe = in_memory.get(&table.id) > Some(&half) || on_voters > half;
            (!is_safe).then(|| (table.def.name.to_string(), saved.map(|(_, index)| index).max().unwrap_or(0)))
        };
        self.known.tables.iter().filter_map(exposed).collect()
    }

    fn learn(&mut self, stage: &FleetState) {
        let Some(view) = stage.newest().and_then(|node| node.store_view()) else { return };
        let at = view.applied().map_or((0, 0), |at| (at.term, at.index));
        if at > self.known.at {
            let hosts = 0..stage.world.machines().len();
            let members =
                hosts.filter(|host| view.system().member_named(&stage.name(*host)).is_some()).collect();
            self.known = Known {
                at,
                tables: view.schema().tables().cloned().collect(),
                members,
                voters: stage.voters(),
            };
        }
    }

    /// Notes what the machine has on disk. Returns its view, if it can follow any leader by the log.
    fn look_at(&mut self, machine: &Machine, cluster: u128) -> Option<Arc<View>> {
        let running = machine.any_node().and_then(|node| node.standing().zip(node.store_view()));
        let running = running.filter(|(standing, _)| standing.cluster == cluster);
        let has_disk = !machine.is_diskless && self.known.members.contains(&machine.number);
        for table in &self.known.tables {
            let key = (table.id, machine.number);
            if !has_disk || table.mode_on(&machine.name).is_none_or(|mode| mode == CopyMode::Ram) {
                self.on_disk.remove(&key);
            } else if let Some((standing, view)) = &running
                && view.table(table.id).is_some_and(|copy| copy.is_ready() && copy.mode() != CopyMode::Ram)
            {
                let copy = self
                    .on_disk
                    .entry(key)
                    .or_insert(OnDisk { loaded_at: standing.applied, checkpointed: None });
                copy.checkpointed = (standing.checkpointed > copy.loaded_at).then_some(standing.checkpointed);
            }
        }
        let (standing, view) = running?;
        self.purged = self.purged.max(standing.purged);
        (standing.last >= self.purged).then_some(view)
    }
}
