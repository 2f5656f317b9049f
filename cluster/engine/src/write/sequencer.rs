//! The sequencer: the one task that decides all requests, in order, while this node leads.
//! To *decide* a request is to reject it, or to turn it into effects, which every node applies.
//!
//! * A *batch* is the requests that one proposer sends together. A batch gets one *reply*.
//! * An *entry* of the log holds the effects of requests from any batches. The entry is *open* while it is
//!   filled, then *in flight*, and in the end *applied* or *lost*.
//! * The *view* shows the applied entries. The *overlay* holds what was decided and is not yet applied.
//! * A *session* is a part of a term, and ends with the first lost entry.
//!
//! # Two conflicting writes
//!
//! The sequencer fills the next entry while others are in flight. So it decides on the view with the overlay
//! on top. Here A and B both call `insert_new` with the key `k`:
//!
//! ```text
//! event               view   overlay  the sequencer
//! A's request comes   -      -        finds no k, puts k = A into the overlay, proposes entry 7
//! B's request comes   -      k = A    finds k, decides `KeyExists`, and keeps the reply
//! entry 7 is applied  k = A  -        replies to A and to B
//! ```
//!
//! B's rejection needs no entry, but is true only if entry 7 is applied. So B's reply waits for that entry,
//! and for a quorum to confirm that this node still leads (`replies.rs`).
//!
//! # A lost entry
//!
//! Raft refuses a proposal when the leader has not heard from a quorum for a while, and may accept the next
//! proposal in the same term. So each entry has a *link*: its own number, and the number of the entry after
//! which it was decided. Here three requests each add 1 to a counter `n`:
//!
//! ```text
//! link        effect  outcome
//! 7 after 6   n = 1   applied
//! 8 after 7   n = 2   lost: Raft refuses the entry
//! 9 after 8   n = 3   lost: committed, but every node drops the entry, because 7 was applied last
//! ```
//!
//! 1. The loss of entry 8 ends the session, since the overlay holds a change that will not happen.
//! 2. The sequencer waits for the outcomes of entries 7 and 9; `in_flight.rs` shows why.
//! 3. The replies of lost entries are dropped, so the proposers send those batches again.
//! 4. The next session begins with an empty overlay and a view with `n = 1`. Its first link is 10 after 7.
//!
//! An entry that is lost with the leadership may still be committed by the next leader. That leader finds the
//! repeated request in its view, and replies with the stored outcome. So no request takes effect twice.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tabularaft_store::log::RaftLog;
use tabularaft_store::os::activity::Activity;
use tabularaft_store::{Decided, Effect, LogIndex, OpResults, RequestId, Seen, Store};
use tokio::sync::{mpsc, oneshot, watch};

use super::copy_rules;
use super::disk_space::SharedVoterSpace;
use super::in_flight::InFlight;
use super::member_disks::MemberDisks;
use super::pending_effects::Rules;
use super::rejection::Rejection;
use super::replies::{PendingOutcome, PendingReply, Unconfirmed};
use super::request::{Committed, Op, Request};
use super::session::{OpenEntry, ProposedEntry, Session, SessionOver, Term, next_outcome};
use super::size::ENTRY_BYTES;
use super::work::Work;
use crate::base::clocks::Clocks;
use crate::base::runtime;
use crate::base::runtimes::Runtimes;
use crate::base::send_window::NextSend;
use crate::base::simulation::{self, Mutation, NodeFault};
use crate::raft::{Leadership, RaftHandle};
use crate::rpc::message::{RequestOutcome, Sending, WriteBatch};

pub(crate) struct Sequencer {
    pub(crate) raft: RaftHandle,
    pub(crate) store: Arc<Store>,
    pub(crate) log: RaftLog,
    /// See `Replica::has_accepted_writes`.
    pub(crate) has_accepted_writes: Arc<AtomicBool>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) work: mpsc::Receiver<Work>,
    pub(crate) rules: Rules,
    pub(crate) voter_space: SharedVoterSpace,
    pub(crate) clocks: Arc<Clocks>,
    pub(crate) member_disks: Arc<MemberDisks>,
    pub(crate) unconfirmed: mpsc::Sender<Unconfirmed>,
    pub(crate) runtimes: Runtimes,
    pub(crate) activity: Arc<Activity>,
}

impl Sequencer {
    pub(crate) async fn run(mut self) {
        loop {
            let leadership = self.leadership.borrow_and_update().clone();
            if let Leadership::Leading { term } = leadership {
                self.lead(Term::new(term)).await;
                // A closed `leadership` keeps its last value, which may still say that this node leads.
                if self.leadership.is_closed() || self.work.is_closed() {
                    return;
                }
                continue;
            }

            tokio::select! {
                // Both arms are cancel-safe: a watch change and a channel receive lose nothing when dropped.
                biased;
                changed = self.leadership.changed() => if changed.is_err() { return },
                // The work is dropped, since this node does not lead.
                work = self.work.recv() => if work.is_none() { return },
            }
        }
    }

    /// Runs one session after the other while this node leads the term.
    async fn lead(&mut self, mut term: Term) {
        while self.leads(term.number) && !self.leadership.is_closed() && !self.work.is_closed() {
            self.run_session(&mut term).await;
            term.unsynced.doubt();
        }
    }

    fn leads(&self, term: u64) -> bool {
        matches!(*self.leadership.borrow(), Leadership::Leading { term: now } if now == term)
    }

    async fn run_session(&mut self, term: &mut Term) {
        let term_number = term.number;
        let mut session = Session::begin(term, &self.store, self.rules);
        match self.due_raise() {
            // The session ends in any case, and the next one tries again if the entry is lost.
            Some(raise) => drop(self.propose_raise(&mut session, raise).await),
            None => while self.handle_event(&mut session).await.is_ok() {},
        }
        self.drain(term_number, session.in_flight).await;
        self.pause_after_lost_raise().await;
    }

    /// Waits for the entries in flight. They may be in the log but in no view, so nothing may be decided in
    /// this term before their outcomes are known.
    async fn drain(&mut self, term: u64, mut in_flight: InFlight<ProposedEntry>) {
        let waits = !simulation::has(Mutation::LostEntryNotWaitedFor);
        while waits && !in_flight.is_empty() && self.leads(term) {
            tokio::select! {
                // Both arms are cancel-safe: a watch change, and oneshots polled in place.
                biased;
                changed = self.leadership.changed() => if changed.is_err() { break },
                (entry, outcome) = next_outcome(&mut in_flight, InFlight::pop_resolved) => {
                    entry.send_replies(outcome);
                }
            }
        }
    }

    /// The order of the arms is their priority: a lost entry ends the session before more work is decided.
    async fn handle_event(&mut self, session: &mut Session<'_>) -> Result<(), SessionOver> {
        let next_send = session.window.next_send();
        let may_propose = next_send == NextSend::Now;
        tokio::select! {
            // All arms are cancel-safe: a watch change, a oneshot polled in place, timers, a channel receive.
            biased;
            changed = self.leadership.changed() => {
                if changed.is_err() || !self.leads(session.term.number) { Err(SessionOver) } else { Ok(()) }
            }
            next = next_outcome(&mut session.in_flight, InFlight::next) => session.retire_entry(next),
            () = runtime::sleep_until(session.locks.next_expiry()) => {
                let view = self.store.view();
                session.locks.expire(session.decider.state(&view));
                Ok(())
            }
            () = runtime::sleep_until(session.decider.checks.next_expiry()) => {
                session.decider.checks.expire();
                Ok(())
            }
            // Also with a full window: the entries in flight may wait for a checkpoint.
            () = session.term.unsynced.due() => {
                let entry = OpenEntry { needs_sync: true, ..session.open_entry(self.store.view()) };
                self.propose(session, entry).await
            }
            () = runtime::sleep_until(next_send.instant()), if !may_propose => Ok(()),
            () = async {}, if may_propose && !session.locks.resumed_work.is_empty() => {
                self.fill_entry(session, None).await
            }
            work = self.work.recv(), if may_propose => {
                let first = session.locks.admit(work.ok_or(SessionOver)?);
                self.fill_entry(session, first).await
            }
        }
    }

    /// Decides as much waiting work as fits into one entry, and proposes the entry. A batch is always decided
    /// completely, if need be in several entries.
    async fn fill_entry(
        &mut self,
        session: &mut Session<'_>,
        first: Option<Work>,
    ) -> Result<(), SessionOver> {
        self.runtimes.before_long_step().await;
        let mut entry = session.open_entry(self.store.view());
        let first_serial = entry.serial;

        let mut next = first.or_else(|| self.next_waiting_work(session));
        while let Some(work) = next {
            match work {
                Work::Batch { batch, reply } => self.decide_batch(session, &mut entry, &batch, reply).await?,
                Work::Lock { node, keys, reply } => self
                    .activity
                    .during(|| session.locks.enqueue(node, keys, reply, session.decider.state(&entry.view))),
                Work::Unlock(lock) => {
                    self.activity.during(|| session.locks.release(lock, session.decider.state(&entry.view)))
                }
            }
            let has_room = entry.serial == first_serial && entry.bytes < ENTRY_BYTES;
            next = if has_room { self.next_waiting_work(session) } else { None };
        }

        self.propose(session, entry).await
    }

    /// Work that a turn has held back comes first, so that the batches of each node keep their order.
    fn next_waiting_work(&mut self, session: &mut Session<'_>) -> Option<Work> {
        let mut arrived = std::iter::from_fn(|| self.work.try_recv().ok());
        session.locks.resumed_work.pop_front().or_else(|| arrived.find_map(|work| session.locks.admit(work)))
    }

    async fn decide_batch(
        &mut self,
        session: &mut Session<'_>,
        entry: &mut OpenEntry,
        batch: &WriteBatch,
        reply: oneshot::Sender<Vec<RequestOutcome>>,
    ) -> Result<(), SessionOver> {
        if self.raft.is_rolled_back() || !session.term.admit_batch(batch, &self.store) {
            return Ok(());
        }

        let WriteBatch { incarnation, completed_below, ref requests, .. } = *batch;
        let mut outcomes = Vec::with_capacity(requests.len());
        entry.payload.decided.reserve(requests.len());
        entry.payload.effects.reserve(requests.len());

        for &Sending { sequence, ref request, .. } in requests {
            let id = RequestId { incarnation, sequence };
            if session.requests_in_flight.contains(&id) {
                // An earlier attempt is in flight: the proposer gets no reply, and sends the batch again.
                return Ok(());
            }

            let is_exclusive = session.must_decide_alone(id, request);
            // Before the decision's view is taken, which must show a change of voters that held this mutex.
            let _placement = copy_rules::lock_placement(&self.raft, &self.store, request).await;
            if session.decider.space.end_step() {
                self.settle_entries(session, entry).await?;
                // Only after the checkpoint is it known how much space is left.
                while self.store.overloaded() && self.leads(session.term.number) {
                    runtime::sleep(runtime::ms(2)).await;
                }
            } else if is_exclusive {
                self.settle_entries(session, entry).await?;
            } else if entry.bytes >= ENTRY_BYTES {
                self.open_next_entry(session, entry, |session| session.window.has_place()).await?;
            }

            let outcome =
                self.activity.during(|| self.decide_request(session, entry, id, completed_below, request));
            outcomes.push(outcome);

            // After the decision, so that the next holder of the lock gets the records with this change.
            if let Some(lock) = request.releases {
                session.locks.release(lock, session.decider.state(&entry.view));
            }
            if is_exclusive {
                self.settle_entries(session, entry).await?;
            }
        }

        // Entries are applied in order, so the reply waits only for the last entry of its batch.
        entry.replies.push(PendingReply { reply, outcomes });
        Ok(())
    }

    fn decide_request(
        &self,
        session: &mut Session<'_>,
        entry: &mut OpenEntry,
        id: RequestId,
        completed_below: u64,
        request: &Request,
    ) -> PendingOutcome {
        let (ops, durability) = (&request.ops, request.durability);
        // The view lacks only entries that are still in flight, and their requests do not come this far.
        let seen = match simulation::has(Mutation::RequestsForgotten) {
            true => Seen::No,
            false => entry.view.outcome(&id),
        };
        match seen {
            Seen::Done { index, results } => {
                simulation::mark!("request that came twice");
                let results = results.as_slice().into();
                return PendingOutcome::Final(RequestOutcome::Committed(Committed { index, results }));
            }
            Seen::Forgotten => return PendingOutcome::Final(RequestOutcome::Forgotten),
            Seen::No => {}
        }

        // After the look for duplicates: the client repeats a refused write, which must not have been applied.
        let order = request.client_order();
        if order.is_some_and(|(seen, stamp)| !session.term.floors.admit(seen, stamp)) {
            return PendingOutcome::Final(RequestOutcome::Rejected(Rejection::Overtaken));
        }
        if let Some(given_up) = request.given_up() {
            let last_index = || self.log.bounds().last.map_or(0, |last| last.index);
            // An entry that needs a sync is proposed even if it stays empty.
            entry.needs_sync |= session.term.floors.note(&given_up, last_index);
        }

        let decider = &mut session.decider;
        decider.space.follow(*self.voter_space.lock(), &self.store);
        decider.placement = copy_rules::placement(&self.raft, &self.member_disks, &entry.view, request);

        let effects = &mut entry.payload.effects;
        let first_effect = effects.len();
        let decision = copy_rules::check_voters(&self.raft, &entry.view, request).and_then(|()| {
            let now = || self.clocks.agreed();
            decider.decide_without_due((&entry.view, entry.serial), id.incarnation, request, effects, &now)
        });

        // A request that is rejected, or that only reads, may have had due records deleted.
        let (_, effects) = effects.split_at(first_effect);
        let written = if decision.is_ok() { ops.as_slice() } else { &[] };
        entry.needs_sync |= session.term.unsynced.note(entry.view.schema(), written, effects, durability);
        entry.bytes += match simulation::has(Mutation::EntriesClosedByRequests) {
            true => request.bytes(),
            false => effects.iter().map(Effect::bytes_max).sum::<usize>(),
        };
        match decision {
            // The guards of a request that only reads hold, which needs no entry.
            Ok(_) if ops.is_empty() => {
                let results = OpResults::default();
                PendingOutcome::Final(RequestOutcome::Committed(Committed { index: LogIndex(0), results }))
            }
            Ok(results) => {
                self.note_accepted(request);
                session.requests_in_flight.insert(id);
                let outcome = PendingOutcome::InEntry(entry.index.clone(), results.as_slice().into());
                let decided = Decided { request: id, completed_below, results };

                entry.bytes += decided.bytes_max();
                entry.payload.decided.push(decided);
                outcome
            }
            Err(rejection) => PendingOutcome::Final(RequestOutcome::Rejected(rejection)),
        }
    }

    fn note_accepted(&self, request: &Request) {
        if request.ops.iter().any(Op::is_of_application) {
            self.has_accepted_writes.store(true, Ordering::Release);
        }
    }

    /// Proposes the open entry and waits until all entries are applied, so that the view lacks nothing.
    async fn settle_entries(
        &mut self,
        session: &mut Session<'_>,
        entry: &mut OpenEntry,
    ) -> Result<(), SessionOver> {
        self.open_next_entry(session, entry, |session| session.in_flight.is_empty()).await?;
        session.decider.overlay.forget_counts();
        Ok(())
    }

    /// Proposes the open entry, and opens the next entry once enough entries in flight are applied.
    async fn open_next_entry(
        &mut self,
        session: &mut Session<'_>,
        entry: &mut OpenEntry,
        may_open: fn(&Session<'_>) -> bool,
    ) -> Result<(), SessionOver> {
        let filled = std::mem::replace(entry, session.open_entry(self.store.view()));
        self.propose(session, filled).await?;

        while !may_open(session) {
            let next = next_outcome(&mut session.in_flight, InFlight::next).await;
            session.retire_entry(next)?;
        }

        self.runtimes.before_long_step().await;
        // The next decisions need a view that shows what was applied and dropped from the overlay meanwhile.
        entry.view = self.store.view();
        Ok(())
    }

    pub(super) async fn propose(
        &mut self,
        session: &mut Session<'_>,
        mut entry: OpenEntry,
    ) -> Result<(), SessionOver> {
        if entry.payload.decided.is_empty() && entry.payload.effects.is_empty() && !entry.needs_sync {
            self.reply_without_entry(session, entry.replies);
            return Ok(());
        }

        let link = session.next_link();
        entry.payload.based_on = Some(link);
        let requests = entry.payload.decided.iter().map(|decided| decided.request).collect();
        let bytes = entry.payload.encode(entry.needs_sync);
        session.decider.reuse_results(std::mem::take(&mut entry.payload.decided));
        if entry.needs_sync {
            session.term.unsynced.end();
        }

        simulation::wait_out(NodeFault::Starved, self.raft.node()).await;
        if simulation::take_fault(NodeFault::SequencerEnds, self.raft.node()) {
            self.work.close();
            return Err(SessionOver);
        }

        let proposal = self.raft.propose(bytes).await.map_err(|_| SessionOver)?;
        session.add_in_flight(entry, link, requests, proposal);
        Ok(())
    }

    /// The outcomes may rest on the overlay, so the replies wait for the newest entry in flight.
    fn reply_without_entry(&self, session: &mut Session<'_>, replies: Vec<PendingReply>) {
        if replies.is_empty() {
            return;
        }

        let (applied, is_applied) = oneshot::channel();
        match session.in_flight.newest() {
            Some(last) => last.dependent_replies.push(applied),
            None => drop(applied.send(())),
        }

        // If the replies are dropped, their batches are sent again.
        drop(self.unconfirmed.try_send(Unconfirmed { term: session.term.number, is_applied, replies }));
    }
}
