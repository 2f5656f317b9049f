//! One run: a few random events, each under writes, and each followed by an audit.

use tabularaft::OnExisting;
use tabularaft::internal::simulation::{self, Mutation};

use super::builds::{Build, ENDING, FIRST, FIRST_BRIEF, FIRST_IN_RAM, LAST_IN_EUROS};
use super::operator::Operator;
use super::program::Declare;
use super::site::Site;
use crate::sim::discovering::trials::Figures;
use crate::sim::driver::Simulation as _;
use crate::sim::random::Random;

/// The bugs that this trial finds.
pub(in crate::sim) const BUGS: [Mutation; 4] = [
    Mutation::WithdrawnTtlApplied,
    Mutation::MigrationSkipped,
    Mutation::SequenceRewound,
    Mutation::VersionsRepeated,
];

const EVENTS_PER_RUN: usize = 6;
/// The builds with which runs start, each as often as it is listed.
const FIRST_BUILDS: [Build; 6] = [FIRST, FIRST, FIRST_BRIEF, FIRST_IN_RAM, ENDING, LAST_IN_EUROS];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Event {
    Deploy,
    CorrectMistake,
    ForgetMigration,
    Contract,
    Transform,
    ContractToRunning,
    SetTtl,
    ToggleIndex,
    CopyTable,
    Replace,
    Merge,
    OnlyAbsent,
    NewCluster,
    FoundFromBackup,
    Recover,
    RecoverFromSpare,
}

impl Event {
    const ALL: [Self; 16] = [
        Self::Deploy,
        Self::CorrectMistake,
        Self::ForgetMigration,
        Self::Contract,
        Self::Transform,
        Self::ContractToRunning,
        Self::SetTtl,
        Self::ToggleIndex,
        Self::CopyTable,
        Self::OnlyAbsent,
        Self::Replace,
        Self::Merge,
        Self::NewCluster,
        Self::FoundFromBackup,
        Self::Recover,
        Self::RecoverFromSpare,
    ];

    /// The events that act on what this event leaves behind. They follow it more often than the others.
    fn partners(self) -> &'static [Self] {
        match self {
            Self::Deploy => {
                &[Self::Deploy, Self::Contract, Self::ContractToRunning, Self::Replace, Self::Merge]
            }
            Self::CorrectMistake => &[Self::Contract, Self::Transform, Self::ContractToRunning],
            Self::ForgetMigration => &[Self::Deploy],
            Self::Contract | Self::Transform | Self::ContractToRunning => &[Self::Deploy, Self::Replace],
            Self::SetTtl => &[Self::SetTtl, Self::Replace, Self::ContractToRunning],
            Self::ToggleIndex | Self::CopyTable => &[Self::Replace, Self::OnlyAbsent],
            Self::OnlyAbsent | Self::Replace | Self::Merge => {
                &[Self::Deploy, Self::Replace, Self::NewCluster, Self::FoundFromBackup]
            }
            Self::NewCluster | Self::FoundFromBackup => {
                &[Self::NewCluster, Self::FoundFromBackup, Self::Recover, Self::Merge]
            }
            Self::Recover | Self::RecoverFromSpare => {
                &[Self::RecoverFromSpare, Self::NewCluster, Self::Replace]
            }
        }
    }

    /// Whether the event loses machines by itself, so that no crash is added.
    fn loses_machines(self) -> bool {
        matches!(self, Self::NewCluster | Self::FoundFromBackup | Self::Recover | Self::RecoverFromSpare)
    }
}

pub(in crate::sim) fn run(seed: u64) -> Result<Figures, String> {
    run_with(seed, None)
}

pub(in crate::sim) fn run_with(seed: u64, bug: Option<Mutation>) -> Result<Figures, String> {
    let mut random = Random::new(seed, "events");
    let machines = if random.once_in(2) { 1 } else { 3 };
    let build = *random.pick(&FIRST_BUILDS).expect("there are builds");
    let mut operator = Operator::new(Site::new(seed, machines, build));
    simulation::mutate(bug);

    operator.site.note(format!("{machines} machines start with {build:?}"));
    operator.authorize(build.rules);
    let outcome = operator.run_events(&mut random);

    let site = &mut operator.site;
    site.world.conclude(outcome)?;
    let mut figures = site.outside.lock().counts.clone();
    figures.insert("simulated ms", site.world.now_ms());
    Ok(figures)
}

impl Operator {
    fn run_events(&mut self, random: &mut Random) -> Result<(), String> {
        self.site.start_first(0)?;
        self.site.join_others(0)?;
        self.write_and_audit()?;

        let mut partners: &[Event] = &Event::ALL;
        for _ in 0..EVENTS_PER_RUN {
            if self.backups.is_empty() || random.once_in(2) {
                self.back_up()?;
            }
            let choices = if random.once_in(2) { partners } else { &Event::ALL };
            let event = *random.pick(choices).expect("each event has partners");
            partners = event.partners();

            self.set_writing(true);
            // First, so that every disk has all that the last audit has seen.
            self.site.pass(30)?;
            self.site.pass_up_to(170)?;
            if !event.loses_machines() && random.once_in(3) {
                self.site.plan_crash();
            }
            self.carry_out(event)?;
            self.site.pass_up_to(if random.once_in(4) { 700 } else { 100 })?;
            self.audit()?;
            self.note_table();
        }

        // Only later writes show the numbers that the last event has left.
        self.write_and_audit()?;

        self.back_up()?;
        self.drill()
    }

    fn carry_out(&mut self, event: Event) -> Result<(), String> {
        self.site.note(format!("== {event:?}"));
        match event {
            Event::Deploy => self.deploy_any(),
            Event::CorrectMistake => self.correct_mistake(),
            Event::ForgetMigration => self.forget_migration(),
            Event::Contract => self.reshape(Declare::Contract),
            Event::Transform => self.reshape(Declare::Transform),
            Event::ContractToRunning => self.contract_to_running(),
            Event::SetTtl => self.set_ttl(),
            Event::ToggleIndex => self.toggle_index(),
            Event::CopyTable => self.copy_table(),
            Event::OnlyAbsent => self.restore_in_place(OnExisting::OnlyAbsent),
            Event::Replace => self.restore_in_place(OnExisting::Replace),
            Event::Merge => self.restore_in_place(OnExisting::Merge),
            Event::NewCluster => self.restore_into_new_cluster(),
            Event::FoundFromBackup => self.found_from_backup(),
            Event::Recover => self.recover(),
            Event::RecoverFromSpare => self.recover_from_spare(),
        }
    }

    fn write_and_audit(&mut self) -> Result<(), String> {
        self.set_writing(true);
        self.site.pass(300)?;
        self.audit()
    }

    fn note_table(&mut self) {
        let seen = &self.seen;
        self.site.note(format!(
            "audited: {} records of version {}, {:?}, epoch {}",
            seen.stamps.len(),
            seen.record_version,
            seen.rules,
            seen.epoch
        ));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restores_recoveries_and_rollbacks_keep_the_ledger_true() {
        for seed in 0..6 {
            if let Err(why) = run(seed) {
                panic!("{why}");
            }
        }
    }

    #[test]
    #[ignore = "`cargo xtask trials` runs it"]
    fn the_trial_of_restores_finds_its_bugs() {
        // Each search begins at a seed that is known to find its bug, until the messages between nodes change.
        for (bug, first_seed) in BUGS.into_iter().zip([10, 13, 0, 0]) {
            let finds = |seed: u64| run_with(seed, Some(bug)).is_err() && run(seed).is_ok();
            assert!((first_seed..300).any(finds), "{bug:?}");
        }
    }
}
