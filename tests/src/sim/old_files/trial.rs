//! The history of one run, and what must follow from a start on old files.

use tabularaft::internal::simulation::{self, Mutation};

use super::site::{FOUNDER, MACHINES, Site};
use crate::sim::discovering::trials::Figures;
use crate::sim::disk::DiskCopy;
use crate::sim::network::Host;
use crate::sim::random::Random;

pub(in crate::sim) const BUGS: [Mutation; 1] = [Mutation::HistoriesUncompared];

pub(super) const DRILL: Host = MACHINES - 1;
/// Limit: a restored node serves until a peer has reached it (rare-failures.md, "Old files of a sole voter").
pub(super) const MEETING_MS: u64 = 10_000;

struct Snapshot {
    host: Host,
    at_ms: u64,
    files: DiskCopy,
}

struct Run {
    site: Site,
    random: Random,
    snapshots: Vec<Snapshot>,
}

pub(in crate::sim) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let random = Random::new(seed, "old files");
    let site = Site::new(seed);
    simulation::mutate(bug);

    let mut run = Run { site, random, snapshots: Vec::new() };
    match run.all() {
        Ok(ending) => Ok(Figures::from([(ending, run.site.acknowledged.len() as u64)])),
        Err(why) => Err(format!(
            "at {} ms of seed {seed}: {why}\n{}",
            run.site.world.now_ms(),
            run.site.trace.join("\n")
        )),
    }
}

impl Run {
    /// Returns how the run has ended.
    fn all(&mut self) -> Result<&'static str, String> {
        self.grow()?;

        let place = self.random.below(self.snapshots.len() as u64) as usize;
        let snapshot = self.snapshots.swap_remove(if self.random.once_in(3) { 0 } else { place });
        self.site.note(format_args!(
            "the snapshot of machine {} from {} ms is used",
            snapshot.host, snapshot.at_ms
        ));
        let ending = if self.site.members.len() == 1 || self.random.once_in(4) {
            self.drill(&snapshot)?
        } else {
            self.restore(&snapshot)?
        };

        self.site.audit()?;
        self.site.write_everywhere();
        self.site.audit()?;
        Ok(ending)
    }

    fn grow(&mut self) -> Result<(), String> {
        self.site.found()?;
        // The first snapshot may precede the announcement of the founder's start, or follow it.
        if self.random.once_in(2) {
            self.site.pass(1_000);
        }

        for _ in 0..self.random.between(2, 9) {
            let host = if self.random.once_in(2) { FOUNDER } else { self.any_member() };
            let files = self.site.world.machine(host).disk.copy();
            self.snapshots.push(Snapshot { host, at_ms: self.site.world.now_ms(), files });

            self.change_cluster()?;
            self.site.audit()?;
            self.site.write_everywhere();
        }
        self.site.audit()
    }

    fn any_member(&mut self) -> Host {
        *self.random.pick(&Vec::from_iter(self.site.members.clone())).expect("the founder stays")
    }

    fn change_cluster(&mut self) -> Result<(), String> {
        let host = self.random.between(1, DRILL as u64 - 1) as Host;
        if self.random.once_in(4) {
            let member = self.any_member();
            // Beside a majority, the node then gets a new id.
            if self.random.once_in(2) {
                self.site.note(format_args!("machine {member} loses power"));
                self.site.world.machine(member).lose_power();
            }
            return self.site.start(member, None);
        }
        if self.site.members.insert(host) {
            return self.site.start(host, Some(FOUNDER));
        }

        match self.random.below(4) {
            0 => self.site.remove(host, FOUNDER)?,
            choice => drop(self.site.set_vote(host, choice == 1, FOUNDER)),
        }
        Ok(())
    }

    /// Starts a machine on the snapshot, perhaps out of its peers' reach at first. Returns whether the machine has
    /// acknowledged a write there.
    fn start_on(&mut self, host: Host, snapshot: &Snapshot) -> Result<bool, String> {
        let machine = self.site.world.machine(host);
        if self.random.once_in(2) {
            machine.lose_power()
        } else {
            machine.kill()
        }
        machine.disk.put_back(&snapshot.files);

        let is_cut_off = self.random.once_in(2);
        if is_cut_off {
            self.site.note("it is cut off");
            self.site.world.partition(&[host]);
        }
        self.site.start(host, None)?;

        let has_written = is_cut_off && self.random.once_in(2) && self.site.write(host).is_some();
        // Each start raises its term, and the count of its starts.
        while is_cut_off && self.random.once_in(3) {
            self.site.pass(self.random.below(1_000));
            if self.random.once_in(2) {
                self.site.note(format_args!("machine {host} loses power"));
                self.site.world.machine(host).lose_power();
            }
            self.site.start(host, None)?;
        }
        self.site.note(format_args!("it can be reached; it has written: {has_written}"));
        self.site.world.network.wires().heal();

        // A member then answers the check at the start, before any comparison of the histories.
        if is_cut_off && self.random.once_in(4) {
            self.site.start(host, None)?;
        }
        Ok(has_written)
    }

    /// The original keeps serving, with all its members.
    fn drill(&mut self, snapshot: &Snapshot) -> Result<&'static str, String> {
        self.site.note("as a drill");
        let before = self.incarnations();
        self.site.world.machine(DRILL).name = self.site.world.machine(snapshot.host).own_name();
        self.start_on(DRILL, snapshot)?;
        self.site.pass(MEETING_MS);

        match self.incarnations() {
            after if after == before => Ok("writes before a drill"),
            after => Err(format!("a drill has changed the members from {before:?} to {after:?}")),
        }
    }

    fn incarnations(&self) -> Vec<Option<tabularaft::internal::store::Incarnation>> {
        let members = self.site.world.nodes().filter(|(host, _)| self.site.members.contains(host));
        members.map(|(_, node)| node.incarnation()).collect()
    }

    fn restore(&mut self, snapshot: &Snapshot) -> Result<&'static str, String> {
        let host = snapshot.host;
        let peer = *self.site.members.iter().find(|peer| **peer != host).expect("there are two members");
        let has_spare_voter = self.site.voters(peer) >= 3;
        let has_blackout = has_spare_voter && self.random.once_in(4);
        let others =
            Vec::from_iter(self.site.members.iter().copied().filter(|other| has_blackout && *other != host));
        for &other in &others {
            self.site.note(format_args!("machine {other} loses power"));
            self.site.world.machine(other).lose_power();
        }

        let has_written = self.start_on(host, snapshot)?;
        others.into_iter().try_for_each(|other| self.site.start(other, None))?;
        self.site.pass(MEETING_MS);
        self.site.members.insert(host);

        // From here on, every acknowledgement counts.
        self.site.write_everywhere();
        if self.site.is_ready(host) {
            self.site.audit()?;
            return if has_written {
                Err("it serves, and its write is gone without a word".to_owned())
            } else {
                Ok("writes before a rejoin")
            };
        }

        let why = self.site.why_not_ready(host);
        self.site.note(&why);
        // Limit: if the cluster needs this node's vote, it has lost a majority (failures.md, "A majority of the voters is lost").
        let has_lost_majority = !has_spare_voter && !self.site.is_ready(peer);
        let awaits_join = why.contains("cluster join") && !why.contains("has acknowledged no write");
        if !awaits_join && (has_written || !has_lost_majority) {
            return Err(format!("machine {host} neither rejoins nor needs an operator: {why}"));
        }

        if has_lost_majority {
            self.site.recover(peer, host)?;
        }
        self.site.bring_back(host, peer)?;

        if has_written && !self.site.has_kept_old_files(host) {
            return Err(format!("machine {host} has not kept its old files"));
        }
        Ok(if has_lost_majority { "writes before a recovery" } else { "writes before an operator's join" })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_files_split_no_cluster() {
        for seed in 0..8 {
            run_with(seed, None).unwrap();
        }
    }

    #[test]
    fn without_the_comparison_of_histories_old_files_split_a_cluster() {
        assert!((0..8).any(|seed| run_with(seed, Some(Mutation::HistoriesUncompared)).is_err()));
    }
}
