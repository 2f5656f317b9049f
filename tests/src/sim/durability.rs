//! What each durability survives: `cargo xtask sim --trial durability`.
//!
//! One caller counts up, in transactions over a disc table and a disc-only table, with a random durability for each. Then nodes are
//! killed or lose power, and the count that is left is compared with what was acknowledged. The records are large, so that
//! checkpoints are often ahead of the synced part of the log.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tabularaft::internal::simulation::{self, Mutation};
use tabularaft::{Durability, Node, NodeConfig, Record, TxError};

use super::clock::Clock;
use super::discovering::trials::Figures;
use super::driver::{Simulation as _, WorldDriver};
use super::fault::Fault;
use super::random::Random;
use super::world::World;
use crate::tables::{DiscOnlyWord, DiscWord, RamWord};

/// The bugs that this trial finds.
pub(super) const BUGS: [Mutation; 2] = [Mutation::WrittenNeverSynced, Mutation::VersionReclaimedEarly];

/// The leader's 200 ms (comparison.md, "What an acknowledged write survives"),
/// and the time that a simulated network and disk take for the sync.
const UNSYNCED_MS_MAX: u64 = 400;
const ROUNDS: usize = 4;
const KEY_BYTES: usize = 3_000;

/// What the caller has seen.
#[derive(Default)]
struct Seen {
    /// Each count, when it was acknowledged, and whether it is promised to be synced.
    counts: Vec<(u64, u64, bool)>,
    view_changed: bool,
}

pub(super) fn run(seed: u64) -> Result<Figures, String> {
    run_with(seed, None)
}

pub(super) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let mut random = Random::new(seed, "durability");
    let nodes = match seed % 6 {
        0 | 3 => 1,
        5 => 2,
        _ => 3,
    };
    let config = NodeConfig {
        heartbeat_ms: 50,
        election_ms: 600,
        checkpoint_bytes: 64 * 1024,
        ..NodeConfig::default()
    };
    let mut world = WorldDriver::new(seed, nodes, config);
    bug.into_iter().for_each(simulation::mutate);
    for host in 0..nodes {
        world.start(host, (host > 0).then_some(0));
        world.wait(20_000, |world| world.nodes().count() == host + 1);
    }
    let mut lost_most = 0;
    for round in 0..ROUNDS {
        let lost = round_of(&mut world, &mut random).map_err(|why| format!("round {round}: {why}"));
        lost_most = lost_most.max(world.conclude(lost)?);
    }
    Ok(Figures::from([("age of the oldest lost write, ms", lost_most)]))
}

/// Returns the age of the oldest acknowledged write that is lost.
fn round_of(world: &mut WorldDriver, random: &mut Random) -> Result<u64, String> {
    let (nodes, seen) = (world.machines().len(), Arc::new(Mutex::new(Seen::default())));
    let caller = Caller {
        seen: Arc::clone(&seen),
        clock: world.clock(),
        random: Random::new(random.below(u64::MAX), "caller"),
    };
    let counting = world.machine(random.below(nodes as u64) as usize).spawn(|node| caller.count(node));
    let counting = counting.ok_or("a node has not started")?;
    if !world.wait(30_000, |_| !seen.lock().counts.is_empty()) {
        return Err("no write was acknowledged".to_owned());
    }
    world.pass(random.between(1, 1_500))?;
    if random.once_in(3) {
        counting.abort();
        world.pass(random.between(1, 2 * UNSYNCED_MS_MAX))?;
    }
    let without_power =
        if random.once_in(3) { random.below(nodes.div_ceil(2) as u64) as usize } else { nodes };
    let (failed_ms, first) = (world.now_ms(), random.below(nodes as u64) as usize);
    if without_power == nodes {
        world.expect_blackout();
    }
    for number in 0..nodes {
        let host = (first + number) % nodes;
        world.apply(&if number < without_power { Fault::LosePower(host) } else { Fault::Kill(host) });
        world.machine(host).power_up();
    }
    (0..nodes).for_each(|host| world.start(host, None));
    if !world.wait(60_000, |world| agreed_count(world).is_some()) {
        let state = |node: &Node| (node.is_ready(), counts_of(node));
        let counts: Vec<_> = world.machines().iter().map(|machine| machine.with_node(state)).collect();
        return Err(format!("after {without_power} of {nodes} lost power, the nodes have {counts:?}"));
    }
    let (left, seen) = (agreed_count(world).unwrap_or(0), seen.lock());
    let lost: Vec<_> = seen.counts.iter().filter(|(count, ..)| *count > left).collect();
    let age_ms = lost.first().map_or(0, |(_, at_ms, _)| failed_ms - at_ms);
    match lost.iter().any(|(.., is_synced)| *is_synced) {
        _ if seen.view_changed => Err("a held view has changed".to_owned()),
        true => Err(format!("a synced write is lost: {left} is left of {lost:?}")),
        _ if without_power < nodes && !lost.is_empty() => {
            Err(format!("{lost:?} is lost, though a majority kept its power"))
        }
        _ if age_ms > UNSYNCED_MS_MAX => {
            Err(format!("a write is lost that was acknowledged {age_ms} ms before"))
        }
        _ => Ok(age_ms),
    }
}

fn key() -> String {
    "k".repeat(KEY_BYTES)
}

/// The counts in both tables.
fn counts_of(node: &Node) -> Option<[u64; 2]> {
    let view = node.view().ok()?;
    let disc = view.table::<DiscWord>().ok()?.get(key()).ok()?;
    let disc_only = view.table::<DiscOnlyWord>().ok()?.get(key()).ok()?;
    Some([count_in(disc.map(|record| record.word)), count_in(disc_only.map(|record| record.word))])
}

fn count_in(word: Option<String>) -> u64 {
    word.map_or(0, |word| word.parse().expect("it is a count"))
}

/// The count, once all nodes have applied the leader's whole log and have the same one in both tables.
fn agreed_count(world: &World) -> Option<u64> {
    let leader = world.machines().get(world.leader()?)?.node()?;
    let [count, _] = counts_of(leader)?;
    let agrees = |node: &Node| {
        node.is_ready() && node.applied() == leader.applied() && counts_of(node) == Some([count; 2])
    };
    world.machines().iter().all(|machine| machine.with_node(agrees) == Some(true)).then_some(count)
}

struct Caller {
    seen: Arc<Mutex<Seen>>,
    clock: Clock,
    random: Random,
}

impl Caller {
    async fn count(mut self, node: Node) {
        // In most rounds few writes are synced, so that the leader's sync has to cover the others.
        let synced_one_in = 3 * 18_u64.pow(self.random.below(3) as u32);
        loop {
            let is_synced = self.random.once_in(synced_one_in);
            drop(self.step(&node, is_synced).await);
            tokio::time::sleep(Duration::from_millis(self.random.between(1, 10))).await;
        }
    }

    async fn step(&mut self, node: &Node, is_synced: bool) -> Result<(), tabularaft::Error> {
        if counts_of(node).is_none() || node.table::<RamWord>().is_err() {
            for def in [DiscWord::table_def(), DiscOnlyWord::table_def(), RamWord::table_def()] {
                node.create(def).await?;
            }
        }
        // A synced write that changes nothing also makes all before it last.
        let by_deletion = is_synced && self.random.once_in(2);
        let durability = if is_synced && !by_deletion { Durability::Synced } else { Durability::Written };
        let held = node.view()?;
        let read = || held.table::<RamWord>().and_then(|words| words.get("count")).ok();
        let before = read();
        let counting = node.transaction(|tx| {
            tx.set_durability(durability);
            let count = count_in(tx.table::<DiscWord>()?.get(key())?.map(|record| record.word)) + 1;
            tx.table::<DiscWord>()?.insert(&DiscWord::new(key(), count))?;
            tx.table::<DiscOnlyWord>()?.insert(&DiscOnlyWord::new(key(), count))?;
            tx.table::<RamWord>()?.insert(&RamWord::new("count", count))?;
            Ok::<_, TxError>(count)
        });
        let count = counting.await?;
        self.seen.lock().view_changed |= read() != before;
        self.seen.lock().counts.push((count, self.clock.now_ms(), durability == Durability::Synced));
        if by_deletion {
            node.table::<DiscWord>()?.delete("absent").await?;
            self.seen.lock().counts.push((count, self.clock.now_ms(), true));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn each_durability_survives_what_it_promises() {
        let ages: Vec<u64> = (0..9).flat_map(|seed| run(seed).unwrap().into_values()).collect();
        assert!(ages.iter().any(|age| *age > 0), "no written write was ever lost, so they are synced too");
    }

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_trial_of_durability_finds_its_bugs() {
        for bug in BUGS.into_iter().chain([Mutation::AcknowledgedBeforeSync]) {
            assert!((0..20).any(|seed| run_with(seed, Some(bug)).is_err()), "{bug:?}");
        }
    }
}
