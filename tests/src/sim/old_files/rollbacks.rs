//! One machine returns to a snapshot that includes its memory, and clients write at once.

use tabularaft::internal::simulation::{self, Mutation};
use tabularaft_testing::sim::memory_snapshot::MemorySnapshot;

use super::site::{FOUNDER, Site};
use super::trial::{DRILL, MEETING_MS};
use crate::sim::discovering::trials::Figures;
use crate::sim::network::Host;
use crate::sim::random::Random;

pub(in crate::sim) const BUGS: [Mutation; 1] = [Mutation::RollbacksUnnoticed];

/// Limit: a peer must have heard from the machine after the snapshot (rare-failures.md, "A machine returns to a snapshot with
/// its memory").
const LAST_CONTACT_MS: u64 = 500;

/// The cluster at the moment of the snapshot.
#[derive(Clone, Copy)]
pub(super) struct Layout {
    pub(super) seed: u64,
    pub(super) voters: usize,
    pub(super) learners: usize,
    /// The machine of the snapshot. The founder leads.
    pub(super) host: Host,
}

impl Layout {
    /// The cluster, and a snapshot of its machine at this moment.
    pub(super) fn with_snapshot(self) -> Result<(Site, MemorySnapshot), String> {
        let ended = self.grow()?;
        let digest = ended.world.network.wires().digest();
        let snapshot = ended.world.into_memory_snapshot(self.host);

        let mut site = self.grow()?;
        assert_eq!(site.world.network.wires().digest(), digest, "both worlds have taken the same course");
        site.note(format_args!("machine {} is saved with its memory", self.host));
        Ok((site, snapshot))
    }

    fn grow(self) -> Result<Site, String> {
        let mut site = Site::new(self.seed);
        site.found()?;

        for host in 1..self.voters + self.learners {
            site.members.insert(host);
            site.start(host, Some(FOUNDER))?;
        }
        for host in self.voters..self.voters + self.learners {
            site.set_vote(host, false, FOUNDER)?;
        }

        site.write_everywhere();
        site.pass(self.seed % 1_000);
        Ok(site)
    }
}

struct Run {
    site: Site,
    random: Random,
    layout: Layout,
}

pub(in crate::sim) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let mut random = Random::new(seed, "rollbacks");
    let voters = random.between(1, 3) as usize;
    let learners = usize::from(voters == 1 || random.once_in(3));
    let host = if random.once_in(2) { FOUNDER } else { random.below((voters + learners) as u64) as Host };

    let layout = Layout { seed, voters, learners, host };
    let (site, snapshot) = layout.with_snapshot().map_err(|why| format!("seed {seed}: {why}"))?;
    simulation::mutate(bug);

    let mut run = Run { site, random, layout };
    match run.all(snapshot) {
        Ok(ending) => Ok(Figures::from([(ending, run.site.acknowledged.len() as u64)])),
        Err(why) => {
            let (now_ms, trace) = (run.site.world.now_ms(), run.site.trace.join("\n"));
            Err(format!("at {now_ms} ms of seed {seed}, with {voters} voters: {why}\n{trace}"))
        }
    }
}

impl Run {
    /// Returns how the run has ended.
    fn all(&mut self, snapshot: MemorySnapshot) -> Result<&'static str, String> {
        self.live_on()?;
        self.stay_off()?;
        self.come_back(snapshot);
        let ending = self.follow_status()?;

        self.site.audit()?;
        for host in self.site.members.clone() {
            let key = self.site.write(host).ok_or(format!("machine {host} is ready, and fails a write"))?;
            self.site.acknowledged.insert(key);
        }
        self.site.audit()?;
        Ok(ending)
    }

    fn any_member(&mut self) -> Host {
        *self.random.pick(&Vec::from_iter(self.site.members.clone())).expect("there are members")
    }

    fn write_at(&mut self, host: Host) {
        let key = self.site.write(host);
        self.site.note(format_args!("a write at machine {host} is acknowledged: {}", key.is_some()));
        self.site.acknowledged.extend(key);
    }

    /// What the machine is going to forget.
    fn live_on(&mut self) -> Result<(), String> {
        for _ in 0..self.random.below(4) {
            let member = self.any_member();
            match self.random.below(5) {
                0 => self.site.start(member, None)?,
                1 if self.site.members.insert(DRILL) => self.site.start(DRILL, Some(member))?,
                2 => drop(self.site.set_vote(member, true, member)),
                3 => self.site.transfer_leader(member),
                _ => self.site.write_everywhere(),
            }
            self.site.audit()?;
        }

        let writer = if self.random.once_in(4) { self.any_member() } else { self.layout.host };
        for _ in 0..self.random.between(1, 3) {
            self.write_at(writer);
        }
        self.site.pass(LAST_CONTACT_MS);
        Ok(())
    }

    fn stay_off(&mut self) -> Result<(), String> {
        let host = self.layout.host;
        self.site.note(format_args!("machine {host} is switched off"));
        // The peers notice the first kind of end at once.
        let machine = self.site.world.machine(host);
        if self.random.once_in(2) {
            machine.kill()
        } else {
            machine.lose_power()
        }
        if self.random.once_in(3) {
            return Ok(());
        }
        self.site.pass(self.random.below(8_000));

        // Limit: a restart makes the peers forget most of what a leader has told them (rare-failures.md, as above).
        let peer = self.any_member();
        if peer != host && host != FOUNDER && self.random.once_in(3) {
            self.site.start(peer, None)?;
        }
        Ok(())
    }

    fn come_back(&mut self, snapshot: MemorySnapshot) {
        let host = self.layout.host;
        self.site.note(format_args!("machine {host} returns to its snapshot"));
        let stale = self.site.world.return_to(snapshot);
        if self.random.once_in(3) {
            self.site.note("it is cut off");
            self.site.world.partition(&[host]);
        }

        let early: Vec<_> = (0..self.random.below(4)).filter_map(|_| self.site.begin_write(host)).collect();
        self.site.pass(self.random.below(1_500));
        stale.reset();
        self.site.pass(self.random.below(1_500));
        self.site.world.network.wires().heal();

        // Limit: a sole voter acknowledges writes until it reaches a peer (rare-failures.md, as above).
        let is_sole_voter = self.layout.voters == 1 && host == FOUNDER;
        for write in early {
            let key = self.site.end_write(write);
            self.site.note(format_args!("an early write is acknowledged: {key:?}"));
            self.site.acknowledged.extend(key.filter(|_| !is_sole_voter));
        }
        for member in self.site.members.clone().into_iter().filter(|member| !is_sole_voter || *member != host)
        {
            self.write_at(member);
        }

        self.site.pass(MEETING_MS);
        self.site.write_everywhere();
    }

    fn follow_status(&mut self) -> Result<&'static str, String> {
        let host = self.layout.host;
        let why = self.site.why_not_ready(host);
        if self.layout.voters > 1 || host != FOUNDER {
            return Ok("writes before a return without an operator");
        }
        if !why.contains("stopped for its old files") || !why.contains("may have acknowledged writes") {
            return Err(format!("the sole voter has not stopped for its old files: {why}"));
        }

        let peer = host + 1;
        if !self.site.is_ready(peer) {
            self.site.recover(peer, host)?;
        }
        self.site.bring_back(host, peer)?;

        match self.site.has_kept_old_files(host) {
            true => Ok("writes before an operator's join"),
            false => Err(format!("machine {host} has not kept its old files")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_that_returns_to_a_snapshot_with_its_memory_loses_no_write() {
        for seed in 0..8 {
            run_with(seed, None).unwrap();
        }
    }

    #[test]
    fn a_write_at_the_very_moment_of_a_forgotten_write_is_not_taken_for_its_repetition() {
        let layout = Layout { seed: 107, voters: 1, learners: 1, host: 1 };
        let (mut site, snapshot) = layout.with_snapshot().unwrap();
        let forgotten = site.write(layout.host).unwrap();
        site.world.machine(layout.host).kill();
        // The restarted leader cannot prove the rollback.
        site.start(FOUNDER, None).unwrap();

        let stale = site.world.return_to(snapshot);
        let write = site.begin_write(layout.host).unwrap();
        site.pass(500);
        stale.reset();

        let acknowledged = site.end_write(write);
        site.acknowledged.extend(acknowledged.into_iter().chain([forgotten]));
        site.pass(MEETING_MS);
        site.audit().unwrap();
    }
}
