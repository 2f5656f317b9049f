//! How a simulation controls the nodes of its thread: randomness, time of day, faults, and bugs reintroduced
//! on purpose.
//!
//! Without the feature `test-hooks` there is never a simulation, and the compiler resolves every check in this
//! module.

use std::collections::BTreeSet;

use rand::Rng;
use rand::rngs::StdRng;
use tabularaft_schema::NodeName;
use tabularaft_store::{CopyChunk, StoreOptions};

/// Faults of a node itself, not of its disk or its network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeFault {
    /// Its sequencer gets no CPU time between a decision and its proposal, while everything else continues.
    Starved,
    /// It loses a record of each chunk of a copy that it sends.
    LosesRecords,
    /// Its sequencer ends before its next proposal, as if it had panicked.
    SequencerEnds,
    /// The disk read that the next log entry needs does not return, while everything else continues.
    ReadsHang,
}

/// A bug reintroduced on purpose, to check that a test finds it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Mutation {
    /// A vote is given without being saved.
    VoteNotSaved = 1,
    /// Entries of disc tables are acknowledged before they are synced.
    AcknowledgedBeforeSync,
    /// A repeated request is decided again.
    RequestsForgotten,
    /// An entry that was decided in another term than it was logged in is applied nevertheless.
    FenceOff,
    /// Once an entry is lost, what was proposed before it is not waited for, and apply does not notice.
    LostEntryNotWaitedFor,
    /// The age of records is taken from the wall clock if that is ahead.
    WallClockTrusted,
    /// A copy is accepted without a comparison with the digest of its source.
    CopyUnchecked,
    /// A joining node may become a voter before it is a permanent member, and decides about its former data only
    /// afterwards.
    PromotedBeforeAnnounced,
    /// The size of an entry is limited by the bytes of its requests, whatever effects they have.
    EntriesClosedByRequests,
    /// A node outside the quorum assumes that what it has applied is what the quorum has.
    DivergenceUnchecked,
    /// A start on a restored older copy of a data directory is taken for the next start of the node.
    CopiesTrusted,
    /// The initialization of a cluster that was interrupted is not completed by the next start.
    FoundingGivenUp,
    /// A node whose disk has failed opens its data without what it had only in memory.
    MemoryDropped,
    /// A transaction is committed although what it has read has changed.
    ReadsUnchecked,
    /// What a leader has decided by itself is carried out by the next leader too.
    TermUnchecked,
    /// A unique name is granted although it has a holder.
    NamesUnchecked,
    /// A node does not register its names again after a purge.
    NamesNotRestored,
    /// A call whose outcome is unknown is sent again although it is not idempotent.
    CallsRepeated,
    /// A small call overtakes a large one of the same caller.
    CallsUnordered,
    /// A write is accepted under any token.
    TokenUnchecked,
    /// A holder extends its lease without a quorum.
    LeaseUnconfirmed,
    /// A call whose outcome is unknown is reported as not sent.
    CallsDenied,
    /// Writes of the class `written` get no periodic sync.
    WrittenNeverSynced,
    /// A set in memory drops the version of a record that a view still needs.
    VersionReclaimedEarly,
    /// A learner that lacks a table may get a vote.
    VoteWithoutTables,
    /// A table starts again empty although an absent member has it on disk.
    DisksNotAwaited,
    /// Nothing acts on the end of Raft or of the sequencer, or on a failed read of the log.
    DeadEngineUnnoticed,
    /// Votes and heartbeats wait for the disk, and are given up after a third of the election timeout.
    SlowDisksGivenUp,
    /// A purge of the log waits for the slowest member.
    LogPinned,
    /// A leader that makes no progress keeps leading.
    StalledLeaderStays,
    /// The age of records is the difference between this node's clock and times that another leader has logged since.
    ClocksMixed,
    /// A write to a shard does not check that the shard holds its slot.
    WritesUnfenced,
    /// The same for a read.
    ReadsUnfenced,
    /// A shard gets slots before their last changes are copied.
    OwnedEarly,
    /// A start creates the log or the checkpoint anew if it is missing.
    MissingFilesCreated,
    /// The pages of a checkpoint are verified only when it is opened.
    PagesTrusted,
    /// A contraction applies the settings of a build that no longer runs.
    WithdrawnTtlApplied,
    /// An equal record version counts as proof that its migration has run.
    MigrationSkipped,
    /// A restore sets sequences back to the backup's counters.
    SequenceRewound,
    /// A restored or recovered cluster hands out versions that an earlier history has used.
    VersionsRepeated,
    /// A page continues inside a bag's key while the records are rewritten, and a move does not prove its copy.
    BagCursorTrusted,
    /// A restored or recovered shard serves its slots without a reconciliation.
    RestoredShardTrusted,
    /// A move keeps the target's definitions and stray records, and does not prove its copy.
    TargetTrusted,
    /// A client's write is decided however late it reaches a leader.
    LateClientWritesDecided,
    /// A member's call that changes nothing does not wait for the writes that the member's callers have given up.
    UnsettledAtMembers,
    /// The same for a client.
    UnsettledAtClients,
    /// A proposer repeats a write that its caller has given up, also behind the caller's next writes.
    AbandonedWritesRepeated,
    /// A node takes each peer with the id of its cluster for a part of its own history.
    HistoriesUncompared,
    /// A step of a bulk change checks only the filter again.
    SortFieldsUnchecked,
    /// The leader decides on a record whose `#[expires]` time has come.
    DueRecordsServed,
    /// A founder that has lost its data keeps serving its new cluster.
    EmptyFounderServes,
    /// A copy or a first save that has passed the estimate never looks at the volume again.
    VolumeUnwatched,
    /// A member that answers counts as a member that works, even if it refuses the handshake.
    AnswersTakenForWork,
    /// The advice replaces tables while clients write.
    ReplacementAdvised,
    /// After the crash of a single machine, its voter votes by its shortened log.
    CrashedVoterTrusted,
    /// A copy is taken from a member outside Raft, whichever entries that member has applied.
    SourceHistoryUnchecked,
    /// A process whose machine has returned to a snapshot with its memory continues as if nothing had happened.
    RollbacksUnnoticed,
    /// The failed dial of a former member also pauses the dials of the member that has its address now.
    AddressesTakenForNodes,
    /// A member is dialed only where its host name leads.
    NamesTrusted,
}

struct Simulation {
    random: StdRng,
    unix_ms: u64,
    mutation: Option<Mutation>,
    /// By the node's id.
    faults: BTreeSet<(NodeFault, u64)>,
    has_caches: bool,
    has_slow_rewrites: bool,
    keeps_due_records: bool,
    has_small_load_buffers: bool,
    memory_limit: Option<u64>,
}

#[cfg(any(test, feature = "test-hooks"))]
mod control {
    use std::cell::RefCell;
    use std::sync::atomic::{AtomicU8, Ordering};

    use rand::SeedableRng;
    use rand::rngs::StdRng;
    use tabularaft_store::maps::RECLAIMS_EARLY;
    use tabularaft_store::{IGNORES_ROOM, TRUSTS_PAGES};

    use crate::base::simulation::{Mutation, NodeFault, Simulation};

    thread_local! {
        static RUNNING: RefCell<Option<Simulation>> = const { RefCell::new(None) };
    }

    /// The mutation of all nodes of this process; 0 is none.
    static OF_PROCESS: AtomicU8 = AtomicU8::new(0);

    /// Runs `with` on the simulation of this thread, if there is one.
    pub(super) fn running<T>(with: impl FnOnce(&mut Simulation) -> T) -> Option<T> {
        RUNNING.with_borrow_mut(|running| running.as_mut().map(with))
    }

    pub(super) fn process_has(mutation: Mutation) -> bool {
        OF_PROCESS.load(Ordering::Relaxed) == mutation as u8
    }

    /// From now on this thread's randomness comes from `seed`, and its time of day from [`set_unix_ms`].
    pub fn begin(seed: u64) {
        RUNNING.set(Some(Simulation {
            random: StdRng::seed_from_u64(seed),
            unix_ms: 0,
            mutation: None,
            faults: Default::default(),
            has_caches: true,
            has_slow_rewrites: false,
            keeps_due_records: false,
            has_small_load_buffers: false,
            memory_limit: None,
        }));
    }

    /// Ends the simulation of this thread.
    pub fn end() {
        RUNNING.set(None);
        RECLAIMS_EARLY.set(false);
        TRUSTS_PAGES.set(false);
        IGNORES_ROOM.set(false);
    }

    /// Reintroduces a bug in the nodes of this thread's simulation.
    /// `None` takes it out again.
    pub fn mutate(mutation: impl Into<Option<Mutation>>) {
        let mutation = mutation.into();
        running(|simulation| simulation.mutation = mutation);
        RECLAIMS_EARLY.set(mutation == Some(Mutation::VersionReclaimedEarly));
        TRUSTS_PAGES.set(mutation == Some(Mutation::PagesTrusted));
        IGNORES_ROOM.set(mutation == Some(Mutation::VolumeUnwatched));
    }

    /// Reintroduces a bug in all nodes of this process, which need no simulation for it.
    pub fn mutate_process(mutation: Mutation) {
        OF_PROCESS.store(mutation as u8, Ordering::Relaxed);
    }

    /// Gives the node of this id the fault, until it rejoins under another id or the fault is cleared.
    pub fn inject(fault: NodeFault, node: u64) {
        running(|simulation| simulation.faults.insert((fault, node)));
    }

    /// Ends the fault on all nodes.
    pub fn clear(fault: NodeFault) {
        running(|simulation| simulation.faults.retain(|(with, _)| *with != fault));
    }

    /// Stores that are opened from now on read each page from the disk, as if their tables were larger than the cache.
    pub fn disable_caches() {
        running(|simulation| simulation.has_caches = false);
    }

    /// Stores that are opened from now on buffer few changes of a table that they load, as if its copy took very long.
    pub fn shrink_load_buffers() {
        running(|simulation| simulation.has_small_load_buffers = true);
    }

    /// From now on the rewrite after a struct change takes few records at a time, as if the tables were large.
    pub fn slow_rewrites() {
        running(|simulation| simulation.has_slow_rewrites = true);
    }

    /// Whether leaders leave the records whose `#[expires]` time has come until a request meets them.
    pub fn keep_due_records(keeps: bool) {
        running(|simulation| simulation.keeps_due_records = keeps);
    }

    /// From now on all nodes report this many bytes as their limit of memory.
    pub fn limit_memory(bytes: Option<u64>) {
        running(|simulation| simulation.memory_limit = bytes);
    }

    /// Sets the time of day that nodes on this thread see, in milliseconds since 1970. It may jump.
    pub fn set_unix_ms(unix_ms: u64) {
        running(|simulation| simulation.unix_ms = unix_ms);
    }
}

#[cfg(any(test, feature = "test-hooks"))]
pub use control::{
    begin, clear, disable_caches, end, inject, keep_due_records, limit_memory, mutate, mutate_process,
    set_unix_ms, shrink_load_buffers, slow_rewrites,
};
#[cfg(any(test, feature = "test-hooks"))]
use control::{process_has, running};

#[cfg(not(any(test, feature = "test-hooks")))]
fn running<T>(_with: impl FnOnce(&mut Simulation) -> T) -> Option<T> {
    None
}

#[cfg(not(any(test, feature = "test-hooks")))]
fn process_has(_mutation: Mutation) -> bool {
    false
}

/// Whether the nodes of this thread have this bug.
pub fn has(mutation: Mutation) -> bool {
    process_has(mutation) || running(|simulation| simulation.mutation == Some(mutation)).unwrap_or(false)
}

/// The default options of a store, whose cache and buffers a simulation may shrink.
pub fn store_defaults(node: NodeName) -> StoreOptions {
    let mut defaults = StoreOptions::new(node);
    if running(|simulation| simulation.has_small_load_buffers).unwrap_or(false) {
        defaults.load_buffer_bytes = 64 * 1024;
    }
    let has_cache = running(|simulation| simulation.has_caches).unwrap_or(true);
    if has_cache { defaults } else { StoreOptions { cache_bytes: 0, ..defaults } }
}

pub(super) fn memory_limit() -> Option<u64> {
    running(|simulation| simulation.memory_limit).flatten()
}

pub(crate) fn keeps_due_records() -> bool {
    running(|simulation| simulation.keeps_due_records).unwrap_or(false)
}

pub(crate) fn has_slow_rewrites() -> bool {
    running(|simulation| simulation.has_slow_rewrites).unwrap_or(false)
}

/// Waits while the node has the fault, which only happens in a simulation.
pub(crate) async fn wait_out(fault: NodeFault, node: u64) {
    while has_fault(fault, node) {
        tokio::time::sleep(std::time::Duration::from_millis(1)).await;
    }
}

/// The chunk that a node sends: a faulty node loses a record of it.
pub(crate) fn chunk_to_send(node: u64, chunk: CopyChunk) -> CopyChunk {
    #[cfg(any(test, feature = "test-hooks"))]
    if has_fault(NodeFault::LosesRecords, node) {
        return chunk.without_last_record();
    }
    let _ = node;
    chunk
}

/// Whether the node has this fault, which happens once.
pub(crate) fn take_fault(fault: NodeFault, node: u64) -> bool {
    running(|simulation| simulation.faults.remove(&(fault, node))).unwrap_or(false)
}

fn has_fault(fault: NodeFault, node: u64) -> bool {
    running(|simulation| simulation.faults.contains(&(fault, node))).unwrap_or(false)
}

/// A coverage mark: an event of the target `tabularaft::mark`, named for a rare path that was taken. The simulation
/// counts them, to show that its faults reach these paths.
#[macro_export]
macro_rules! mark {
    ($name:literal) => {
        tracing::event!(name: $name, target: "tabularaft::mark", tracing::Level::TRACE, "{}", $name)
    };
}
pub use mark;

pub fn is_running() -> bool {
    running(|_| ()).is_some()
}

pub fn random_u64() -> Option<u64> {
    running(|simulation| simulation.random.next_u64())
}

pub fn unix_ms() -> Option<u64> {
    running(|simulation| simulation.unix_ms)
}
