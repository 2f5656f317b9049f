//! What a replica knows of crashes: its own, and those that have cost other members their ids.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tabularaft_schema::NodeId;

use crate::raft::{RequiredLog, StoredVoters};

#[derive(Default)]
pub struct CrashState {
    /// This incarnation began after a crash of the machine, and its log may still lack entries; see `crash_rejoin`.
    crashed: AtomicBool,
    pub required_log: RequiredLog,
    /// No member has answered the check at the start, so this node may run on a copy beside its original.
    pub is_unchecked: AtomicBool,
    /// What the disk says of the cluster. Set when a start replays the log, and empty after a join.
    pub remembered: OnceLock<StoredVoters>,
    /// The last start of this node that its files had announced. Set with `remembered`.
    pub former_start: OnceLock<u64>,
    /// Members whose ids are lost: other nodes run at their addresses, so they will not return under these ids.
    pub gone: Mutex<BTreeSet<NodeId>>,
}

impl CrashState {
    pub fn note_crash(&self) {
        self.crashed.store(true, Ordering::Release);
    }

    /// The log has again all entries that this node may have acknowledged, or no voter has them any more.
    pub fn note_recovery(&self) {
        self.required_log.set(None);
        self.crashed.store(false, Ordering::Release);
    }

    pub fn began_after_crash(&self) -> bool {
        self.crashed.load(Ordering::Acquire)
    }
}
