//! The faults of ordinary operation, one after the other: `cargo xtask sim --trial upkeep`.
//!
//! After each fault the cluster must take a write. At the end every node has all acknowledged writes.

use futures::FutureExt;
use tabularaft::Node;
use tabularaft::discovery::Form;

use super::harness::Fleet;
use super::trials::Figures;
use crate::sim::network::Host;
use crate::sim::random::Random;
use crate::tables::DiscWord;

const NODES: usize = 5;
const FAULTS: usize = 4;
/// More than a start makes.
const LOOKUPS_MAX: u64 = 24;

/// In odd seeds the nodes are diskless, so that a clean stop gives up the vote.
pub(super) fn run(seed: u64) -> Result<Figures, String> {
    let (fleet, random) = (Fleet::new(seed, NODES, Form::Expect(NODES as u32)), Random::new(seed, "upkeep"));
    let mut run = Run { fleet, random, is_diskless: seed % 2 == 1, acknowledged: 0, figures: Figures::new() };
    (0..NODES).for_each(|host| run.start(host));
    run.await_all()?;
    run.fleet.config.discovery.form = Some(Form::Never);
    run.repeat(0, |node| async move { node.create_table::<DiscWord>().await.is_ok() })?;
    for _ in 0..FAULTS {
        let host = run.random.below(NODES as u64) as Host;
        run.write(host)?;
        let fault = match if run.is_diskless { 0 } else { run.random.below(4) } {
            0 => run.stop_together(host).map(|()| "joint stops"),
            1 => run.hang_disk(host).map(|()| "hung disks"),
            2 => run.fail_lookup(host).map(|()| "starts with a failing lookup"),
            _ => run.drift(host).map(|()| "drifted settings"),
        };
        *run.figures.entry(fault?).or_default() += 1;
        run.await_all()?;
    }
    let acknowledged = run.acknowledged;
    run.fleet.try_until("each node has all acknowledged writes", |fleet| {
        let count = |node: &Node| node.table::<DiscWord>().and_then(|words| words.count());
        fleet.world.nodes().all(|(_, node)| count(node) == Ok(acknowledged))
    })?;
    Ok(run.figures)
}

struct Run {
    fleet: Fleet,
    random: Random,
    is_diskless: bool,
    acknowledged: u64,
    figures: Figures,
}

impl Run {
    /// Up to four of the five nodes. If they keep their votes, a quorum of them must return first.
    fn stop_together(&mut self, stays: Host) -> Result<(), String> {
        let count = self.random.between(2, NODES as u64 - 1) as usize;
        let hosts: Vec<Host> = (1..=count).map(|step| (stays + step) % NODES).collect();
        let mut stops = Vec::new();
        for &host in &hosts {
            stops.extend(self.fleet.world.machine(host).spawn(async |node| node.shutdown().await));
            let pause_ms = self.random.below(3) * 10;
            self.fleet.advance(pause_ms)?;
        }
        self.fleet.try_until("all have stopped", |_| stops.iter().all(|stop| stop.is_finished()))?;
        hosts.iter().for_each(|&host| self.fleet.world.machine(host).kill());
        if self.is_diskless || count <= NODES / 2 {
            self.write(stays)?;
        }
        hosts.into_iter().for_each(|host| self.start(host));
        Ok(())
    }

    /// Each piece of work on that disk takes many seconds, and the others write meanwhile.
    fn hang_disk(&mut self, host: Host) -> Result<(), String> {
        let hang_ms = self.random.between(3_000, 12_000);
        self.fleet.world.machine(host).slow_down(hang_ms);
        for _ in 0..3 {
            self.write((host + 1) % NODES)?;
            self.fleet.advance(hang_ms / 4)?;
        }
        self.fleet.world.machine(host).slow_down(0);
        Ok(())
    }

    /// The node must come back under its id: one that has taken its files for missing does not.
    fn fail_lookup(&mut self, host: Host) -> Result<(), String> {
        let id = |fleet: &mut Fleet| Some(fleet.world.machine(host).node()?.incarnation()?.node);
        let (before, lookups) = (id(&mut self.fleet), self.random.below(LOOKUPS_MAX));
        self.fleet.world.machine(host).kill();
        self.fleet.world.machine(host).disk.fail_lookup_after(Some(lookups));
        self.start(host);
        self.fleet.try_until("the node has started", |fleet| fleet.world.nodes().count() == NODES)?;
        self.fleet.world.machine(host).disk.fail_lookup_after(None);
        self.await_all()?;
        let after = id(&mut self.fleet);
        if after == before { Ok(()) } else { Err(format!("node {before:?} has returned as {after:?}")) }
    }

    /// One node restarts with `voters_max = 1` and leads; nobody may lose the vote.
    fn drift(&mut self, host: Host) -> Result<(), String> {
        let voters_max = std::mem::replace(&mut self.fleet.config.voters_max, 1);
        self.restart(host)?;
        self.fleet.config.voters_max = voters_max;
        self.repeat(host, |node| async move { node.transfer_leader(Some(node.name())).await.is_ok() })?;
        self.write(host)?;
        for _ in 0..30 {
            self.fleet.advance(100)?;
            if let Some((_, node)) = self.fleet.world.nodes().find(|(_, node)| node.voters().len() < NODES) {
                return Err(format!("the settings of one node have left the voters {:?}", node.voters()));
            }
        }
        self.restart(host)
    }

    fn start(&mut self, host: Host) {
        let is_diskless = self.is_diskless;
        self.fleet.start_with(host, |builder| if is_diskless { builder.without_disk() } else { builder });
    }

    fn restart(&mut self, host: Host) -> Result<(), String> {
        self.fleet.world.machine(host).kill();
        self.start(host);
        self.await_all()
    }

    fn await_all(&mut self) -> Result<(), String> {
        let all_vote = |fleet: &Fleet| fleet.world.nodes().all(|(_, node)| node.voters().len() == NODES);
        self.fleet.try_until("all are up and vote", |fleet| fleet.are_up(NODES) && all_vote(fleet)).map(drop)
    }

    fn write(&mut self, host: Host) -> Result<(), String> {
        let key = self.acknowledged;
        self.repeat(host, |node| async move {
            let Ok(words) = node.table::<DiscWord>() else { return false };
            words.insert(&DiscWord::new(key, "x")).await.is_ok()
        })?;
        self.acknowledged += 1;
        Ok(())
    }

    /// Runs a call on a node until it succeeds, ten times at most.
    fn repeat<F>(&mut self, host: Host, call: impl Fn(Node) -> F) -> Result<(), String>
    where
        F: Future<Output = bool> + Send + 'static,
    {
        for _ in 0..10 {
            let task = self.fleet.world.machine(host).spawn(&call).ok_or("the node does not run")?;
            self.fleet.try_until("the call has ended", |_| task.is_finished())?;
            if matches!(task.now_or_never(), Some(Ok(true))) {
                return Ok(());
            }
            self.fleet.advance(300)?;
        }
        Err(format!("a call on machine {host} fails again and again, after {} writes", self.acknowledged))
    }
}
