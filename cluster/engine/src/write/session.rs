//! What the sequencer knows while this node leads. `sequencer.rs` explains the words.

use std::collections::HashSet;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use tabularaft_store::{Batch, Link, RequestId, Seen, Store, View};
use tokio::sync::oneshot;

use super::client_order::ClientFloors;
use super::decide::Decider;
use super::durability::Unsynced;
use super::hot::row_lock_service::LockService;
use super::in_flight::{InFlight, Next};
use super::open_checks::OpenChecks;
use super::pending_effects::Rules;
use super::replies::{EntryIndex, PendingReply};
use super::request::{Op, Request};
use super::send_attempts::Attempts;
use super::size::ENTRY_BYTES;
use crate::base::send_window::{SendLimits, SendWindow, WindowPlace};
use crate::raft::{Proposal, ProposalOutcome};
use crate::rpc::message::{Sending, WriteBatch};

/// Entries proposed and not yet applied.
const ENTRIES_IN_FLIGHT: SendLimits =
    SendLimits { messages_min: 8, messages_max: 64, bytes_max: 8 * ENTRY_BYTES };

/// What the sequencer knows while it leads one term.
pub(super) struct Term {
    pub(super) number: u64,
    attempts: Attempts,
    pub(super) floors: ClientFloors,
    /// The link number of the newest entry that was proposed, accepted or not.
    last_link_number: u64,
    pub(super) unsynced: Unsynced,
}

/// What the sequencer knows until an entry is lost. Then it waits for everything in flight, and starts a new
/// session on a view that shows which of those entries were applied.
pub(super) struct Session<'a> {
    pub(super) term: &'a mut Term,
    pub(super) decider: Decider,
    /// The link number of the entry after which the next entry is decided.
    base_link_number: u64,
    next_serial: u64,
    pub(super) in_flight: InFlight<ProposedEntry>,
    pub(super) window: SendWindow,
    /// The last request that has logged the cluster's time.
    last_tick: Option<RequestId>,
    /// The requests of the open entry and of the entries in flight, so that no retry is decided again.
    pub(super) requests_in_flight: HashSet<RequestId, foldhash::fast::RandomState>,
    pub(super) locks: LockService,
}

/// Nothing more can be decided in this session: an entry, the leadership or the replica is gone.
pub(super) struct SessionOver;

/// An entry in flight.
pub(super) struct ProposedEntry {
    serial: u64,
    proposal: Proposal,
    place: WindowPlace,
    index: EntryIndex,
    requests: Vec<RequestId>,
    replies: Vec<PendingReply>,
    /// Wakes the replies without an entry that were decided after this entry. Dropped if the entry is lost.
    pub(super) dependent_replies: Vec<oneshot::Sender<()>>,
}

/// The entry being filled.
pub(super) struct OpenEntry {
    /// Names the entry in the overlay. Each session counts from 0, and also counts entries that stay empty.
    pub(super) serial: u64,
    pub(super) index: EntryIndex,
    /// What the decisions are based on, besides the overlay. The view is not older than the last retirement
    /// from the overlay, so that no change is missing from both.
    pub(super) view: Arc<View>,
    pub(super) payload: Batch,
    /// What its effects and outcomes take, at most.
    pub(super) bytes: usize,
    pub(super) needs_sync: bool,
    pub(super) replies: Vec<PendingReply>,
}

impl Term {
    pub(super) fn new(number: u64) -> Self {
        Self {
            number,
            attempts: Attempts::default(),
            floors: ClientFloors::new(number),
            last_link_number: 0,
            unsynced: Unsynced::default(),
        }
    }

    /// Notes the attempts of a batch. Returns whether the batch was sent to the leader of this term, and none
    /// of its requests has been sent again since.
    pub(super) fn admit_batch(&mut self, batch: &WriteBatch, store: &Store) -> bool {
        if batch.term != self.number {
            return false;
        }

        let WriteBatch { incarnation, completed_below, .. } = *batch;
        let is_newest = batch.requests.iter().all(|Sending { sequence, attempt, .. }| {
            let id = RequestId { incarnation, sequence: *sequence };
            self.attempts.is_newest(id, *attempt, completed_below)
        });

        self.attempts.tidy(|incarnation| {
            let next = RequestId { incarnation: *incarnation, sequence: u64::MAX };
            store.outcome(&next) != Seen::Forgotten
        });
        is_newest
    }
}

impl<'a> Session<'a> {
    /// A session may last as long as its term, and therefore keeps no view.
    pub(super) fn begin(term: &'a mut Term, store: &Store, rules: Rules) -> Self {
        let view = store.view();
        let mut decider = Decider::new(&view, view.last_version() + 1, rules);
        decider.checks = OpenChecks::new(store.sort_space());
        Self {
            base_link_number: view.last_batch(term.number),
            decider,
            next_serial: 0,
            in_flight: InFlight::default(),
            window: SendWindow::new(ENTRIES_IN_FLIGHT),
            last_tick: None,
            requests_in_flight: HashSet::default(),
            locks: LockService::new(term.number),
            term,
        }
    }

    /// Whether the request is decided with nothing in flight. A tick of the clock depends only on the
    /// previous tick.
    pub(super) fn must_decide_alone(&mut self, id: RequestId, request: &Request) -> bool {
        if !matches!(*request.ops, [Op::Clock { .. }]) {
            return request.is_exclusive();
        }
        self.last_tick.replace(id).is_some_and(|last| self.requests_in_flight.contains(&last))
    }

    pub(super) fn open_entry(&mut self, view: Arc<View>) -> OpenEntry {
        let serial = self.next_serial;
        self.next_serial += 1;

        OpenEntry {
            serial,
            index: EntryIndex::default(),
            view,
            payload: Batch { term: self.term.number, ..Batch::default() },
            bytes: 0,
            needs_sync: false,
            replies: Vec::new(),
        }
    }

    /// The link of the next entry, with a number that no entry of this term has had.
    pub(super) fn next_link(&mut self) -> Link {
        self.term.last_link_number = self.term.last_link_number.max(self.base_link_number) + 1;
        Link { number: self.term.last_link_number, after: self.base_link_number }
    }

    pub(super) fn add_in_flight(
        &mut self,
        entry: OpenEntry,
        link: Link,
        requests: Vec<RequestId>,
        proposal: Proposal,
    ) {
        let place = self.window.take_place(entry.bytes);
        self.base_link_number = link.number;
        self.in_flight.push(ProposedEntry {
            serial: entry.serial,
            index: entry.index,
            proposal,
            place,
            requests,
            replies: entry.replies,
            dependent_replies: Vec::new(),
        });
    }

    /// Takes a resolved entry out of the overlay, and replies if the entry is applied. Fails at a lost entry.
    pub(super) fn retire_entry(&mut self, next: Next<ProposedEntry>) -> Result<(), SessionOver> {
        let Next::Resolved(entry, outcome) = next else { return Err(SessionOver) };
        self.window.give_back(entry.place, outcome != ProposalOutcome::Lost);
        self.decider.overlay.retire(entry.serial);
        for request in &entry.requests {
            self.requests_in_flight.remove(request);
        }

        entry.send_replies(outcome);
        match outcome {
            ProposalOutcome::Applied(_) => Ok(()),
            ProposalOutcome::Lost => Err(SessionOver),
        }
    }
}

impl ProposedEntry {
    /// The replies of a lost entry are dropped instead, so that their batches are sent again.
    pub(super) fn send_replies(self, outcome: ProposalOutcome) {
        let ProposalOutcome::Applied(index) = outcome else { return };

        // First, because the replies read the index.
        let _ = self.index.set(index);
        self.replies.into_iter().for_each(PendingReply::send);
        for dependent in self.dependent_replies {
            let _ = dependent.send(());
        }
    }
}

/// Resolves when `next` returns something, and polls the outcomes of entries in flight until then.
pub(super) async fn next_outcome<T>(
    in_flight: &mut InFlight<ProposedEntry>,
    next: impl Fn(&mut InFlight<ProposedEntry>) -> Option<T>,
) -> T {
    poll_fn(|context| {
        in_flight.ask(context, |entry, context| pin!(entry.proposal.outcome()).poll(context));
        next(in_flight).map_or(Poll::Pending, Poll::Ready)
    })
    .await
}
