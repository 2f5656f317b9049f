//! What a run is given, and what it reports.

use tabularaft::internal::simulation::Mutation;

use super::event_counts::EventCounts;

/// The settings of a run.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Everything that happens at random comes from it.
    pub seed: u64,
    /// How long faults happen, in simulated milliseconds.
    pub faults_ms: u64,
    /// A bug that the nodes have, which the run should find.
    pub bug: Option<Mutation>,
    /// Whether an operator sends random requests. The clients then send fewer.
    pub has_operator: bool,
}

/// The report of a run that passed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// How long it took, in simulated milliseconds.
    pub simulated_ms: u64,
    /// A digest of everything that the network delivered, and of when.
    pub digest: u32,
    /// How much that was.
    pub delivered: u64,
    /// How many operations clients asked for, and how many took effect for certain.
    pub operations: usize,
    /// See `operations`.
    pub successes: usize,
    /// The faults and other actions, one per line.
    pub trace: Vec<String>,
    /// How often each kind of fault was applied, and what happened to packets, files and nodes.
    pub tally: EventCounts,
}

/// A run that failed.
#[derive(Debug, Clone, thiserror::Error)]
#[error("at {at_ms} ms of seed {seed}: {why}")]
pub struct Failure {
    /// The seed.
    pub seed: u64,
    /// When it was found, in simulated milliseconds.
    pub at_ms: u64,
    /// What is wrong.
    pub why: String,
    /// The faults and other actions until then, one per line.
    pub trace: Vec<String>,
}
