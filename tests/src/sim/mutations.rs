//! Bugs put back on purpose: each must be found within [`SEEDS_MAX`] seeds, or the simulation proves nothing.

use std::ops::Range;
use std::sync::OnceLock;

use tabularaft::internal::simulation::Mutation;

use super::plan::{Failure, Plan};
use crate::services::trials::WEAKENED;

/// Every bug must be found within this many seeds.
pub const SEEDS_MAX: u64 = 300;

/// The bugs that can be put back, each with a seed that finds it. Any change of the messages between nodes changes
/// what a seed does, so the seed is only where a quick search begins. `None`: only the whole search looks for it,
/// since few seeds find it, or a run that does is long.
pub const MUTATIONS: [(Mutation, Option<u64>); 18] = [
    (Mutation::VoteNotSaved, Some(4)),
    (Mutation::AcknowledgedBeforeSync, Some(4)),
    (Mutation::FenceOff, None),
    (Mutation::RequestsForgotten, Some(1)),
    (Mutation::LostEntryNotWaitedFor, Some(6)),
    (Mutation::WallClockTrusted, Some(4)),
    (Mutation::CopyUnchecked, None),
    (Mutation::PromotedBeforeAnnounced, None),
    (Mutation::DivergenceUnchecked, None),
    (Mutation::CopiesTrusted, None),
    (Mutation::FoundingGivenUp, Some(2)),
    (Mutation::EntriesClosedByRequests, Some(0)),
    (Mutation::MemoryDropped, Some(30)),
    (Mutation::MissingFilesCreated, None),
    (Mutation::PagesTrusted, None),
    (Mutation::LateClientWritesDecided, Some(6)),
    (Mutation::UnsettledAtMembers, Some(0)),
    (Mutation::UnsettledAtClients, Some(67)),
];

/// The bugs that only runs with an operator find.
pub(super) const OPERATOR_MUTATIONS: [Mutation; 7] = [
    Mutation::EmptyFounderServes,
    Mutation::VoteWithoutTables,
    Mutation::DisksNotAwaited,
    Mutation::DeadEngineUnnoticed,
    Mutation::SlowDisksGivenUp,
    Mutation::LogPinned,
    Mutation::StalledLeaderStays,
];

/// Those bugs, and the ones that the trials of durability, of shards, of restores and of services find.
pub(super) fn all_mutations() -> impl Iterator<Item = Mutation> {
    MUTATIONS
        .into_iter()
        .map(|(bug, _)| bug)
        .chain(OPERATOR_MUTATIONS)
        .chain(super::durability::BUGS)
        .chain(super::expiry::BUGS)
        .chain(super::old_files::BUGS)
        .chain(super::old_files::rollbacks::BUGS)
        .chain(super::on_call::BUGS)
        .chain(super::discovering::pods::BUGS)
        .chain(super::shards::BUGS)
        .chain(super::shard_losses::BUGS)
        .chain(super::restores::BUGS)
        .chain(WEAKENED.map(|(bug, ..)| bug))
}

/// The bug with this name in the code.
pub(super) fn mutation_named(name: &str) -> Option<Mutation> {
    all_mutations().find(|bug| format!("{bug:?}") == name)
}

/// The first failure that a bug leads to within these seeds, at a seed that passes without the bug.
#[must_use]
pub fn hunt(bug: Mutation, mut seeds: Range<u64>) -> Option<Failure> {
    let has_operator = OPERATOR_MUTATIONS.contains(&bug);
    seeds.find_map(|seed| {
        let plan = Plan { has_operator, ..Plan::new(seed) };
        let failure = plan.clone().with_bug(bug).run().err()?;
        let passes = if has_operator { plan.run().is_ok() } else { passes(seed) };
        passes.then_some(failure)
    })
}

/// Whether a seed passes without a bug. Several bugs are found by the same seeds, so each of the first ones runs once.
fn passes(seed: u64) -> bool {
    static OUTCOMES: [OnceLock<bool>; SEEDS_MAX as usize] = [const { OnceLock::new() }; SEEDS_MAX as usize];
    let run = || Plan::new(seed).run().is_ok();
    OUTCOMES.get(seed as usize).map_or_else(run, |outcome| *outcome.get_or_init(run))
}
