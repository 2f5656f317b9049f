//! What holds at each node all the time: its log and its queues are bounded, its data is recent while it says that it
//! is ready, and it has no vote without every table.

use std::collections::BTreeMap;
use std::path::Path;

use tabularaft::Node;
use tabularaft::lifecycle::Metrics;

use super::records::BULK_BYTES_PER_SECOND;
use crate::sim::data_dirs;
use crate::sim::disk::SimDisk;
use crate::sim::fleet_state::FleetState;
use crate::sim::network::Host;

/// For how long a node may be wrong about itself, or over a bound.
const GRACE_MS: u64 = 3_000;
const SEGMENT_BYTES: u64 = 1 << 20;
/// What limits.md plans with the settings of these runs: two segments, and the writes of the time that a purge takes.
const LOG_BYTES_MAX: u64 = 2 * SEGMENT_BYTES + 2 * BULK_BYTES_PER_SECOND;
const HISTORY_BYTES_MAX: u64 = 16 << 20;

pub(super) struct Bounds {
    /// How old the data of a ready node may be.
    age_ms_max: u64,
    /// When which entry, by its term and index, was the newest that a node had applied.
    applied: Vec<(u64, (u64, u64))>,
    broken_since: BTreeMap<Host, u64>,
}

impl Bounds {
    pub(super) fn new(write_timeout_ms: u64) -> Self {
        Self { age_ms_max: write_timeout_ms, applied: Vec::new(), broken_since: BTreeMap::new() }
    }

    pub(super) fn look(&mut self, stage: &FleetState) -> Result<(), String> {
        let now_ms = stage.world.now_ms();
        self.applied.extend(stage.newest().and_then(applied).map(|at| (now_ms, at)));
        // A node that receives a copy keeps a log for tables that it does not have yet.
        let machines = stage.world.machines().iter();
        // The metrics read the clock, which is the simulated one only inside `with_node`.
        let of_nodes = machines.filter_map(|machine| machine.with_node(|node| node.metrics().record_bytes));
        let record_bytes = of_nodes.max().unwrap_or(0);
        for machine in stage.world.machines() {
            let broken = machine.with_node(|node| {
                if node.standing().is_none_or(|standing| standing.cluster != stage.cluster) {
                    return Ok(None);
                }
                let metrics = node.metrics();
                check_always(node, &metrics)?;
                // A purge needs a checkpoint, and so a disk that answers.
                let can_purge = machine.disk_period_ms == 1 && !stage.hung_reads.contains(&machine.number);
                let long_log = why_too_long(&metrics, record_bytes, &machine.disk).filter(|_| can_purge);
                Ok(long_log.or_else(|| self.why_stale(node, now_ms).filter(|_| metrics.ready)))
            });
            let broken = broken.transpose().map_err(|why: String| format!("{}: {why}", machine.name))?;
            let Some(why) = broken.flatten() else {
                self.broken_since.remove(&machine.number);
                continue;
            };
            if now_ms >= *self.broken_since.entry(machine.number).or_insert(now_ms) + GRACE_MS {
                return Err(format!("{}, for {GRACE_MS} ms: {why}", machine.name));
            }
        }
        Ok(())
    }

    fn why_stale(&self, node: &Node, now_ms: u64) -> Option<String> {
        let (at_ms, then) =
            self.applied.iter().rfind(|(at_ms, _)| at_ms + self.age_ms_max + GRACE_MS <= now_ms)?;
        (applied(node)? < *then)
            .then(|| format!("it is ready, and lacks entry {then:?}, which was applied at {at_ms} ms"))
    }
}

fn applied(node: &Node) -> Option<(u64, u64)> {
    node.store_view()?.applied().map(|at| (at.term, at.index))
}

/// A node that has no leader, or whose disk has failed, gets no more entries and purges none.
fn why_too_long(metrics: &Metrics, record_bytes: u64, disk: &SimDisk) -> Option<String> {
    // Limit: a larger batch of entries gets a segment of its own size (copy-rules.md, "Small volumes").
    let largest_file = disk.paths_in(Path::new(data_dirs::LOG)).iter().map(|path| disk.length_of(path)).max();
    let oversize = largest_file.unwrap_or(0).saturating_sub(SEGMENT_BYTES);

    let bound = LOG_BYTES_MAX + oversize + 2 * record_bytes;
    (metrics.has_quorum && metrics.log_bytes > bound)
        .then(|| format!("its log has {} bytes, more than {bound}", metrics.log_bytes))
}

fn check_always(node: &Node, metrics: &Metrics) -> Result<(), String> {
    if metrics.write_queue_bytes > metrics.write_queue_limit_bytes
        || metrics.history_bytes > HISTORY_BYTES_MAX
    {
        return Err(format!("a queue is beyond its limit: {metrics:?}"));
    }
    // Only a leader has applied all that came before the newest change of voters.
    let Some(view) = node.store_view().filter(|_| metrics.is_leader) else { return Ok(()) };
    for voter in node.voters().iter().filter_map(|id| view.system().members.get(id)) {
        if let Some(table) = view.schema().tables().find(|table| table.mode_on(&voter.name).is_none()) {
            return Err(format!("{} votes, and does not hold {}", voter.name, table.def.name));
        }
    }
    Ok(())
}
