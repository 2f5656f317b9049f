//! What the checks have found about this incarnation, as far as Raft and the write path must obey the findings.
//!
//! The layers above read the findings as a `NodeStanding`. `membership/standing/mod.rs` has the table of all cases.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use tabularaft_schema::NodeId;
use tabularaft_store::{Incarnation, Position, View};
use tokio::sync::watch;

use crate::base::simulation::{self, Mutation};
use crate::rollback::exchanges::Exchanges;
use crate::rollback::request_numbers::RequestNumbers;
use crate::rollback::{Proof, Rollback, are_checks_on};

#[derive(Default)]
pub struct Findings {
    /// The incarnation began after a crash of the machine, and has not recovered from the crash yet.
    may_lack_entries: AtomicBool,
    /// The position that a candidate's log must reach to get this node's vote, whatever this node's own log has.
    required_log: Mutex<Option<Position>>,
    /// No member has answered the check at the start, so this node may run on a copy beside its original.
    pub is_unchecked: AtomicBool,
    /// The members that get no Raft message until their history is compared with that of this node.
    pub uncompared: watch::Sender<Vec<NodeId>>,
    /// The leader whose entries contradict what this node has applied; see `raft/divergence.rs`.
    pub contradicted_by: watch::Sender<Option<NodeId>>,
    /// The first proof that this incarnation, or the files on which it began, have gone back in time.
    rollback: watch::Sender<Option<Rollback>>,
    /// What such a proof is compared with.
    pub(crate) exchanges: Exchanges,
    pub(crate) request_numbers: RequestNumbers,
    /// Why the node was no member when the incarnation began.
    pub(crate) removal: OnceLock<String>,
}

impl Findings {
    pub fn note_crash(&self) {
        self.may_lack_entries.store(true, Ordering::Release);
    }

    /// The log has again all entries that this node may have acknowledged, or no voter has them any more.
    pub fn note_recovery(&self) {
        self.require_log(None);
        self.may_lack_entries.store(false, Ordering::Release);
    }

    /// Whether the log may lack entries that this node has acknowledged.
    pub fn may_lack_entries(&self) -> bool {
        self.may_lack_entries.load(Ordering::Acquire)
    }

    /// Keeps a voter that has lost acknowledged entries from electing a leader that lacks them. With `None`, this
    /// node's own log decides, as usual.
    pub fn require_log(&self, end: Option<Position>) {
        *self.required_log.lock() = end;
    }

    pub(crate) fn allows_vote_for(&self, candidates_last: Option<Position>) -> bool {
        candidates_last >= *self.required_log.lock() || simulation::has(Mutation::CrashedVoterTrusted)
    }

    /// While a position is required, this node must not become a candidate, because a candidate votes for itself.
    pub(crate) fn allows_candidacy(&self) -> bool {
        self.required_log.lock().is_none()
    }

    pub(crate) fn note_rollback(&self, rollback: Rollback) {
        if are_checks_on() {
            self.rollback.send_if_modified(|first| first.is_none() && first.replace(rollback).is_none());
        }
    }

    pub(crate) fn is_rolled_back(&self) -> bool {
        self.rollback.borrow().is_some()
    }

    pub fn rollback(&self) -> watch::Receiver<Option<Rollback>> {
        self.rollback.subscribe()
    }

    /// Notes a rollback if the view has a request that this incarnation has not made.
    pub(crate) fn check_request_numbers(&self, view: &View, own: Incarnation) {
        if self.request_numbers.is_overtaken_in(view, own) {
            let term = view.applied().map_or(0, |applied| applied.term);
            self.note_rollback(Rollback { proof: Proof::RequestNumber, term, witness: None });
        }
    }
}
