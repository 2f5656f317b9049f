//! What the sequencer knows while it leads.

use std::collections::HashSet;
use std::sync::Arc;

use tabularaft_store::{Batch, RequestId, Store, View};
use tokio::sync::oneshot;

use super::decide::Decider;
use super::durability::Unsynced;
use super::hot::row_lock_service::LockService;
use super::in_flight::InFlight;
use super::open_checks::OpenChecks;
use super::pending_effects::Rules;
use super::replies::{EntryIndex, PendingReply};
use super::request::{Op, Request};
use super::send_attempts::Attempts;
use super::size::ENTRY_BYTES;
use crate::base::send_window::{SendLimits, SendWindow, WindowPlace};
use crate::engine::raft::Proposal;

/// Entries proposed and not yet applied.
const ENTRIES_IN_FLIGHT: SendLimits =
    SendLimits { messages_min: 8, messages_max: 64, bytes_max: 8 * ENTRY_BYTES };

/// What the sequencer knows while it leads one term.
pub(super) struct Term {
    pub(super) term: u64,
    pub(super) attempts: Attempts,
    /// The number of the newest batch that was proposed, accepted or not.
    pub(super) last_number: u64,
    pub(super) unsynced: Unsynced,
}

/// What the sequencer knows until an entry is lost. Then it waits for everything in flight, and starts a new
/// session on a view that shows which of those entries were applied.
pub(super) struct Session<'a> {
    pub(super) of: &'a mut Term,
    pub(super) decider: Decider,
    /// The number of the batch that the next one is based on.
    pub(super) follows: u64,
    next_entry: u64,
    pub(super) in_flight: InFlight<Proposed>,
    pub(super) window: SendWindow,
    /// The last request that has logged the cluster's time.
    last_tick: Option<RequestId>,
    /// Requests of entries in flight, so that a retry of one is not decided a second time.
    pub(super) deciding: HashSet<RequestId, foldhash::fast::RandomState>,
    pub(super) locks: LockService,
}

/// An entry in flight.
pub(super) struct Proposed {
    pub(super) entry: u64,
    pub(super) proposal: Proposal,
    pub(super) place: WindowPlace,
    pub(super) index: EntryIndex,
    pub(super) requests: Vec<RequestId>,
    pub(super) replies: Vec<PendingReply>,
    /// Notified if the entry is applied; dropped if it is lost.
    pub(super) followers: Vec<oneshot::Sender<()>>,
}

/// The entry being filled.
pub(super) struct Open {
    pub(super) entry: u64,
    pub(super) index: EntryIndex,
    /// What its decisions are based on, besides the overlay. Not older than the last retirement from the overlay,
    /// so that no change is missing from both.
    pub(super) view: Arc<View>,
    pub(super) batch: Batch,
    /// What its effects and outcomes take, at most.
    pub(super) bytes: usize,
    pub(super) needs_sync: bool,
    pub(super) replies: Vec<PendingReply>,
}

impl<'a> Session<'a> {
    /// It lasts as long as the term may, so it keeps no view.
    pub(super) fn begin(of: &'a mut Term, store: &Store, rules: Rules) -> Self {
        let view = store.view();
        let mut decider = Decider::new(&view, view.last_version() + 1, rules);
        decider.checks = OpenChecks::new(store.sort_space());
        Self {
            follows: view.last_batch(of.term),
            decider,
            next_entry: 0,
            in_flight: InFlight::default(),
            window: SendWindow::new(ENTRIES_IN_FLIGHT),
            last_tick: None,
            deciding: HashSet::default(),
            locks: LockService::new(of.term),
            of,
        }
    }

    /// Whether the request is decided with nothing in flight. A tick of the clock depends only on the tick before it.
    pub(super) fn must_decide_alone(&mut self, id: RequestId, request: &Request) -> bool {
        if !matches!(*request.ops, [Op::Clock { .. }]) {
            return request.is_exclusive();
        }
        self.last_tick.replace(id).is_some_and(|last| self.deciding.contains(&last))
    }

    /// A number that no batch of this term has had.
    pub(super) fn next_number(&mut self) -> u64 {
        self.of.last_number = self.of.last_number.max(self.follows) + 1;
        self.of.last_number
    }

    pub(super) fn open(&mut self, view: Arc<View>) -> Open {
        let entry = self.next_entry;
        self.next_entry += 1;
        let batch = Batch { term: self.of.term, ..Batch::default() };
        let (index, replies) = (EntryIndex::default(), Vec::new());
        Open { entry, index, view, batch, bytes: 0, needs_sync: false, replies }
    }
}
