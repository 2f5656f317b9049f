//! The one state in which a cluster whose faults have ended may need a recovery.
//!
//! Limit: a voter that keeps an outdated last copy is out of the quorum, so the loss of one more voter needs a recovery
//! (rare-failures.md, "Bringing back a table that waits"). In every other state, a cluster has to heal without a recovery.

use tabularaft::schema::Table;

use super::Run;
use crate::sim::machine::Machine;

impl Run {
    /// Whether a diskless voter is lost, and the other voters are no majority without a voter that keeps an outdated last copy.
    pub(super) fn needs_recovery(&self) -> bool {
        let (lost, remaining): (Vec<_>, Vec<_>) =
            self.voters().partition(|machine| machine.is_diskless && log_range(machine).is_none());

        !lost.is_empty()
            && remaining.iter().any(|machine| self.keeps_outdated_last_copy(machine))
            && remaining.len() - 1 <= self.stage.known.voters.len() / 2
    }

    fn voters(&self) -> impl Iterator<Item = &Machine> {
        self.stage.world.machines().iter().filter(|machine| self.stage.known.voters.contains(&machine.number))
    }

    fn keeps_outdated_last_copy(&self, holder: &Machine) -> bool {
        let Some((_, last)) = log_range(holder) else { return false };
        let is_other = |machine: &&Machine| machine.number != holder.number;
        let is_beyond_the_logs =
            self.voters().filter(is_other).filter_map(log_range).all(|(purged, _)| last < purged);
        let sources =
            self.stage.world.machines().iter().filter(is_other).filter(|it| self.may_give_copies(it));

        is_beyond_the_logs
            && self.stage.known.tables.iter().any(|table| {
                table.mode_on(&holder.name).is_some_and(|mode| mode.is_on_disk())
                    && has_loaded(holder, table)
                    && !sources.clone().any(|machine| has_loaded(machine, table))
            })
    }

    /// Limit: a learner without an entry of the newest leader may have entries that the voters have lost (decision 0010). And
    /// the copy of a learner that has applied more than the voters serves only after a further commit.
    fn may_give_copies(&self, machine: &Machine) -> bool {
        self.stage.known.voters.contains(&machine.number)
            || (last_term(machine) >= self.voters().filter_map(last_term).max()
                && applied(machine) <= self.voters().filter_map(applied).max())
    }
}

/// The last purged entry and the last entry of a running node's log.
fn log_range(machine: &Machine) -> Option<(u64, u64)> {
    let standing = machine.node()?.standing()?;
    Some((standing.purged, standing.last))
}

fn applied(machine: &Machine) -> Option<u64> {
    Some(machine.node()?.standing()?.applied)
}

fn last_term(machine: &Machine) -> Option<u64> {
    let (_, last) = log_range(machine)?;
    Some(machine.node()?.log_entries(last..last + 1).pop()?.term)
}

fn has_loaded(machine: &Machine, table: &Table) -> bool {
    let view = machine.node().and_then(|node| node.store_view());
    view.is_some_and(|view| view.table(table.id).is_some_and(|copy| copy.is_ready()))
}

#[cfg(test)]
mod tests {
    use tabularaft::{CopyMode, TableName};

    use super::*;
    use crate::sim::driver::Simulation as _;
    use crate::sim::fault::Fault;
    use crate::sim::network::Host;
    use crate::sim::operator::{Attempt, Session, Swarm, probe};
    use crate::sim::plan::Plan;
    use crate::sim::random::Random;
    use crate::tables::RamWord;

    /// Its cluster has three voters, of which the last is diskless, and a learner.
    const SEED: u64 = 88_100_441;
    const LEADER: Host = 0;
    const HOLDER: Host = 1;
    const LEARNER: Host = 3;

    impl Run {
        fn must<F: Future<Output = Attempt> + Send + 'static>(&mut self, command: impl FnOnce(Session) -> F) {
            self.command(LEADER, command).unwrap().unwrap();
        }

        fn log_range_of(&self, host: Host) -> (u64, u64) {
            log_range(&self.stage.world.machines()[host]).unwrap()
        }
    }

    /// Of the voters, only the holder has the table on disk. The holder has missed a write, and is beyond the leader's log.
    fn cluster_with_outdated_holder(at_learner: CopyMode) -> Run {
        let mut run = Run::new(&Plan::new(SEED).with_operator());
        run.form_for(&Swarm::new(SEED), &mut Random::new(SEED, "phases")).unwrap();
        run.heal().unwrap();

        for (host, mode) in [CopyMode::Ram, CopyMode::Disc, CopyMode::Ram, at_learner].into_iter().enumerate()
        {
            let (table, to): (TableName, _) = ("first_0".parse().unwrap(), run.stage.name(host));
            run.must(
                |session| async move { Ok(session.node.copy_table(&table, &to, mode).await.map(drop)?) },
            );
        }
        run.must(Session::put_everywhere);
        run.pass(1_500).unwrap();

        let (_, last) = run.log_range_of(HOLDER);
        run.stage.apply(&Fault::Kill(HOLDER));
        run.must(Session::put_everywhere);
        while run.log_range_of(LEADER).0 <= last + 100 {
            run.must(|session| probe(session.node, 4_000));
        }
        run
    }

    /// The voters lose power, and with it a write to a ram table that the learner has applied.
    fn lose_last_entry(run: &mut Run) {
        run.stop_clients().unwrap();
        run.wait_for_leases().unwrap();
        run.pass(500).unwrap();
        let synced = run.stage.world.machine(LEADER).disk.copy();

        let word = RamWord::new("lost", 1);
        run.must(
            |session| async move { Ok(session.node.table::<RamWord>()?.insert(&word).await.map(drop)?) },
        );
        run.pass(200).unwrap();
        assert_eq!(run.log_range_of(LEARNER).1, run.log_range_of(LEADER).1);

        run.stage.world.expect_blackout();
        run.stage.apply(&Fault::BlackoutOfVoters);
        run.stage.world.machine(LEADER).disk.put_back(&synced);
    }

    fn assert_recovery_keeps_all_writes(at_learner: CopyMode) {
        let mut run = cluster_with_outdated_holder(at_learner);
        lose_last_entry(&mut run);

        let checked = run.heal().and_then(|()| run.end_with_operator());
        checked.unwrap_or_else(|why| panic!("{}\n{why}", run.stage.world.trace.join("\n")));

        let tally = run.tally();
        assert_eq!(tally.of("advice followed: recovery"), 1);
        // Each of the four nodes has both records of the table.
        assert!(tally.of("checked: record that had to be there") >= 8, "{tally}");
    }

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_advised_recovery_keeps_the_newest_copy_from_the_memory_of_a_diverged_learner() {
        assert_recovery_keeps_all_writes(CopyMode::Ram);
    }

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_advised_recovery_keeps_the_newest_copy_from_the_disk_of_a_diverged_learner() {
        assert_recovery_keeps_all_writes(CopyMode::Disc);
    }
}
