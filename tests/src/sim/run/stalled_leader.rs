//! The phase of a run in which one fault stalls the leader of a sound cluster, and stays.

use std::time::Duration;

use tabularaft::Node;

use super::Run;
use crate::sim::driver::Simulation as _;
use crate::sim::fault::Fault;
use crate::sim::operator::probe;
use crate::sim::random::Random;

/// How long writes may stop.
const OUTAGE_MS_MAX: u64 = 20_000;
/// How long the leader must have been the same before the fault.
const SETTLE_MS: u64 = 2_000;
const PAUSE_MS: u64 = 100;
/// More than the entries that a leader proposes without having applied any.
const WRITES_IN_A_ROW: u32 = 12;
/// More than one packet holds.
const LARGE_BYTES: u64 = 4_000;

impl Run {
    /// The other voters must take writes again while the fault lasts. The caller heals the cluster.
    pub(super) fn stall_the_leader(&mut self) -> Result<(), String> {
        let before = self.stage.situation().leader;
        self.pass(SETTLE_MS)?;
        let situation = self.stage.situation();
        let Some(leader) = situation.leader.filter(|leader| before == Some(*leader)) else { return Ok(()) };
        let Some(&writer) = situation.voters.iter().find(|voter| **voter != leader) else { return Ok(()) };
        if situation.voters.len() < 3 || !situation.voters.is_subset(&situation.sound) {
            return Ok(());
        }

        // Writes need space.
        self.stage.make_whole();
        let mut random = Random::new(self.plan.seed, "stalled leader");
        let fault = match random.below(4) {
            0 => Fault::HangReads(leader),
            1 => Fault::Starve(leader),
            _ => Fault::DropLargePackets { of: leader, both_ways: random.once_in(2) },
        };
        self.stage.apply(&fault);
        self.stage.tally.count("checked: writes while the leader is stalled");
        // The leader needs waiting work of its own, since a link may drop the writes that others forward.
        drop(self.stage.world.machine(leader).spawn(|node| probe(node, LARGE_BYTES)));

        let writing =
            self.stage.world.machine(writer).spawn(write_until_steady).ok_or("the writer is gone")?;
        for _ in 0..OUTAGE_MS_MAX / PAUSE_MS {
            self.pass(PAUSE_MS)?;
            if writing.is_finished() {
                return Ok(());
            }
        }
        Err(format!("no write for {OUTAGE_MS_MAX} ms after {fault:?}: {}", self.stage.world.diagnosis()))
    }
}

async fn write_until_steady(node: Node) {
    let mut in_a_row = 0;
    while in_a_row < WRITES_IN_A_ROW {
        in_a_row += 1;
        if probe(node.clone(), LARGE_BYTES).await.is_err() {
            in_a_row = 0;
            tokio::time::sleep(Duration::from_millis(PAUSE_MS)).await;
        }
    }
}
