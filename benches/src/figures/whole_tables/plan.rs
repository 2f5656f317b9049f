//! The flags, and the jobs and stores that follow from them.

use std::fmt;
use std::path::PathBuf;

use clap::ValueEnum as _;
use tabularaft::CopyMode;

use super::job::Job;

/// What to measure. All files lie in `TMPDIR`, which should be on a real disk.
#[derive(Debug, clap::Args)]
pub struct Plan {
    /// An optimised `store-admin`, of this version or of release 0.1.5
    #[arg(long, default_value = "target/release/store-admin")]
    pub(super) program: PathBuf,
    /// Of how many rounds the figures are the median
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) rounds: u16,
    /// Records of the table
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(100..))]
    pub(super) records: u64,
    /// Only these jobs, and the earlier jobs that they need [default: all]
    #[arg(long, value_delimiter = ',')]
    jobs: Vec<Job>,
    /// The copy modes of our table
    #[arg(long, value_delimiter = ',', default_value = "disc,disc-only")]
    copies: Vec<Mode>,
    /// The peers; the flag without a value chooses none
    #[arg(long, value_delimiter = ',', num_args = 0.., default_value = "sqlite,mnesia")]
    peers: Vec<Peer>,
    /// Also run our jobs on a tenth of the records, and compare CPU time and memory
    #[arg(long)]
    growth: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
enum Mode {
    Disc,
    DiscOnly,
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
enum Peer {
    Sqlite,
    Mnesia,
}

/// Who does the jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Store {
    /// A node of `--program`, through the commands of that program.
    Operated(CopyMode),
    /// The same with a tenth of the records.
    Tenth(CopyMode),
    /// A node in this process, through the library.
    Embedded(CopyMode),
    Sqlite,
    Mnesia,
}

impl Plan {
    pub(super) fn jobs(&self) -> Vec<Job> {
        let is_needed = |job: &Job| self.jobs.iter().any(|chosen| chosen == job || chosen.needs(*job));
        Job::value_variants().iter().copied().filter(|job| self.jobs.is_empty() || is_needed(job)).collect()
    }

    pub(super) fn copy_modes(&self) -> Vec<CopyMode> {
        let modes = [(Mode::Disc, CopyMode::Disc), (Mode::DiscOnly, CopyMode::DiscOnly)];
        modes.into_iter().filter(|(flag, _)| self.copies.contains(flag)).map(|(_, mode)| mode).collect()
    }

    /// The peers come first, so that a missing program is noticed at once.
    pub(super) fn stores(&self) -> Vec<Store> {
        let has_mnesia = self.peers.contains(&Peer::Mnesia);
        let mut stores = Vec::new();
        stores.extend(self.peers.contains(&Peer::Sqlite).then_some(Store::Sqlite));
        stores.extend(has_mnesia.then_some(Store::Mnesia));

        let has_select = has_mnesia && self.jobs().contains(&Job::Filter);
        for mode in self.copy_modes() {
            stores.push(Store::Operated(mode));
            stores.extend(self.growth.then_some(Store::Tenth(mode)));
            stores.extend(has_select.then_some(Store::Embedded(mode)));
        }
        stores
    }

    pub(super) fn records_of(&self, store: Store) -> u64 {
        if matches!(store, Store::Tenth(_)) { self.records / 10 } else { self.records }
    }
}

impl Store {
    pub(super) fn has(self, job: Job) -> bool {
        match self {
            Self::Embedded(_) => matches!(job, Job::Load | Job::Filter),
            Self::Mnesia => !matches!(job, Job::Dump | Job::Expiry),
            _ => true,
        }
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Operated(mode) => write!(f, "{mode}"),
            Self::Tenth(mode) => write!(f, "{mode}, a tenth"),
            Self::Embedded(mode) => write!(f, "{mode}, in the library"),
            Self::Sqlite => f.write_str("SQLite"),
            Self::Mnesia => f.write_str("Mnesia"),
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::figures::Figure;

    fn plan(flags: &str) -> Plan {
        let words = ["measure", "whole-tables"].into_iter().chain(flags.split_whitespace());
        let Figure::WholeTables(plan) = Figure::try_parse_from(words).unwrap() else { panic!("{flags}") };
        plan
    }

    #[test]
    fn a_job_brings_the_jobs_that_it_needs() {
        assert_eq!(plan("").jobs(), Job::value_variants());
        assert_eq!(plan("--jobs restore,filter").jobs(), [Job::Load, Job::Filter, Job::Backup, Job::Restore]);
        assert_eq!(plan("--jobs expiry").jobs(), [Job::Load, Job::Index, Job::Deletion, Job::Expiry]);
    }

    #[test]
    fn the_library_takes_part_only_beside_the_select_of_mnesia() {
        let (operated, embedded) = (Store::Operated(CopyMode::Disc), Store::Embedded(CopyMode::Disc));
        assert_eq!(plan("--copies disc --peers mnesia").stores(), [Store::Mnesia, operated, embedded]);
        assert_eq!(plan("--copies disc --peers mnesia --jobs index").stores(), [Store::Mnesia, operated]);
        assert_eq!(plan("--copies disc --peers --growth").stores(), [operated, Store::Tenth(CopyMode::Disc)]);
    }
}
