//! The sequencer: the one task that decides all requests, in order, while this node leads.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;

use tabularaft_store::os::activity::Activity;
use tabularaft_store::{Decided, Effect, Link, LogIndex, OpResults, RequestId, Seen, Store};
use tokio::sync::{mpsc, oneshot, watch};

use super::copy_rules;
use super::disk_space::SharedVoterSpace;
use super::durability::Unsynced;
use super::in_flight::{InFlight, Next};
use super::member_disks::MemberDisks;
use super::pending_effects::Rules;
use super::replies::{PendingOutcome, PendingReply, Unconfirmed};
use super::request::{Committed, Request};
use super::send_attempts::Attempts;
use super::session::{Open, Proposed, Session, Term};
use super::size::ENTRY_BYTES;
use super::work::Work;
use crate::base::runtime;
use crate::base::runtimes::Runtimes;
use crate::base::send_window::NextSend;
use crate::base::simulation::{self, Mutation, NodeFault};
use crate::engine::raft::{Leadership, ProposalOutcome, RaftHandle};
use crate::engine::rpc::message::{RequestOutcome, Sending, WriteBatch};

pub(crate) struct Sequencer {
    pub(crate) raft: RaftHandle,
    pub(crate) store: Arc<Store>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) work: mpsc::Receiver<Work>,
    pub(crate) rules: Rules,
    pub(crate) voter_space: SharedVoterSpace,
    pub(crate) member_disks: Arc<MemberDisks>,
    pub(crate) unconfirmed: mpsc::Sender<Unconfirmed>,
    pub(crate) runtimes: Runtimes,
    pub(crate) activity: Arc<Activity>,
}

/// Nothing more can be decided in this session: an entry, the leadership or the replica is gone.
struct SessionOver;

impl Sequencer {
    pub(crate) async fn run(mut self) {
        loop {
            let leadership = self.leadership.borrow_and_update().clone();
            if let Leadership::Leading { term } = leadership {
                self.lead(term).await;
                // The sender of `leadership` may be gone while its last value still says that this node leads.
                if self.leadership.is_closed() || self.work.is_closed() {
                    return;
                }
                continue;
            }
            tokio::select! {
                // Both arms are cancel-safe: a watch change and a channel receive lose nothing when dropped.
                biased;
                changed = self.leadership.changed() => if changed.is_err() { return },
                // Dropped, since this node does not lead.
                work = self.work.recv() => if work.is_none() { return },
            }
        }
    }

    async fn lead(&mut self, term: u64) {
        let mut of =
            Term { term, attempts: Attempts::default(), last_number: 0, unsynced: Unsynced::default() };
        while self.leads(term) && !self.leadership.is_closed() && !self.work.is_closed() {
            self.decide_until_lost(&mut of).await;
            of.unsynced.doubt();
        }
    }

    fn leads(&self, term: u64) -> bool {
        matches!(*self.leadership.borrow(), Leadership::Leading { term: now } if now == term)
    }

    async fn decide_until_lost(&mut self, of: &mut Term) {
        let term = of.term;
        let mut state = Session::begin(of, &self.store, self.rules);
        while self.step(&mut state).await.is_ok() {}
        self.drain(term, state.in_flight).await;
    }

    /// A leader also rejects proposals when it has had no contact with a quorum for a while. Earlier proposals are
    /// then in its log but in no view, so nothing may be decided in this term before their outcomes are known.
    async fn drain(&mut self, term: u64, mut in_flight: InFlight<Proposed>) {
        let waits = !simulation::has(Mutation::LostEntryNotWaitedFor);
        while waits && !in_flight.is_empty() && self.leads(term) {
            tokio::select! {
                // Both arms are cancel-safe: a watch change, and oneshots polled in place.
                biased;
                changed = self.leadership.changed() => if changed.is_err() { break },
                (entry, outcome) = next_outcome(&mut in_flight, InFlight::pop_resolved) => Self::answer(entry, outcome),
            }
        }
    }

    async fn step(&mut self, state: &mut Session<'_>) -> Result<(), SessionOver> {
        let next_send = state.window.next_send();
        let room = next_send == NextSend::Now;
        tokio::select! {
            // All arms are cancel-safe: a watch change, a oneshot polled in place, timers, a channel receive.
            biased;
            changed = self.leadership.changed() => {
                if changed.is_err() || !self.leads(state.of.term) { Err(SessionOver) } else { Ok(()) }
            }
            next = next_outcome(&mut state.in_flight, InFlight::next) => Self::finish(state, next),
            () = runtime::sleep_until(state.locks.next_expiry()) => {
                let view = self.store.view();
                state.locks.expire(state.decider.state(&view));
                Ok(())
            }
            () = runtime::sleep_until(state.decider.checks.next_expiry()) => {
                state.decider.checks.expire();
                Ok(())
            }
            // Also without room: the entries in flight may wait for a checkpoint.
            () = state.of.unsynced.due() => {
                let open = Open { needs_sync: true, ..state.open(self.store.view()) };
                self.propose(state, open).await
            }
            () = runtime::sleep_until(next_send.instant()), if !room => Ok(()),
            () = async {}, if room && !state.locks.released.is_empty() => self.sequence(state, None).await,
            work = self.work.recv(), if room => {
                let first = state.locks.admit(work.ok_or(SessionOver)?);
                self.sequence(state, first).await
            }
        }
    }

    /// Decides the waiting work as far as it fits into one entry, and proposes it. A batch is always decided
    /// completely, if need be in several entries.
    async fn sequence(&mut self, state: &mut Session<'_>, first: Option<Work>) -> Result<(), SessionOver> {
        self.runtimes.before_long_step().await;
        let mut open = state.open(self.store.view());
        let entry = open.entry;
        let mut next = first.or_else(|| self.waiting(state));
        while let Some(work) = next {
            match work {
                Work::Batch { batch, reply } => self.take(state, &mut open, &batch, reply).await?,
                Work::Lock { node, keys, reply } => self
                    .activity
                    .during(|| state.locks.ask(node, keys, reply, state.decider.state(&open.view))),
                Work::Unlock(lock) => {
                    self.activity.during(|| state.locks.release(lock, state.decider.state(&open.view)))
                }
            }
            let has_room = open.entry == entry && open.bytes < ENTRY_BYTES;
            next = if has_room { self.waiting(state) } else { None };
        }
        self.propose(state, open).await
    }

    fn waiting(&mut self, state: &mut Session<'_>) -> Option<Work> {
        let mut new = std::iter::from_fn(|| self.work.try_recv().ok());
        state.locks.released.pop_front().or_else(|| new.find_map(|work| state.locks.admit(work)))
    }

    async fn take(
        &mut self,
        state: &mut Session<'_>,
        open: &mut Open,
        batch: &WriteBatch,
        reply: oneshot::Sender<Vec<RequestOutcome>>,
    ) -> Result<(), SessionOver> {
        if !self.is_newest(state, batch) {
            return Ok(());
        }
        let WriteBatch { incarnation, completed_below, ref requests, .. } = *batch;
        let mut outcomes = Vec::with_capacity(requests.len());
        open.batch.decided.reserve(requests.len());
        open.batch.effects.reserve(requests.len());
        for &Sending { sequence, ref request, .. } in requests {
            let id = RequestId { incarnation, sequence };
            if state.deciding.contains(&id) {
                // An earlier attempt is in flight: the caller gets no reply, and asks again.
                return Ok(());
            }
            let exclusive = state.must_decide_alone(id, request);
            // Before the view for the decision is taken, so that it shows a change of voters that held the lock.
            let _placement = copy_rules::lock_placement(&self.raft, &self.store, request).await;
            if state.decider.space.end_step() {
                self.apply_all(state, open).await?;
                // Only after the checkpoint is it known how much space is left.
                while self.store.overloaded() && self.leads(state.of.term) {
                    runtime::sleep(runtime::ms(2)).await;
                }
            } else if exclusive {
                self.apply_all(state, open).await?;
            } else if open.bytes >= ENTRY_BYTES {
                self.open_next(state, open, |state| state.window.has_place()).await?;
            }

            outcomes.push(self.activity.during(|| self.decide(state, open, id, completed_below, request)));
            if let Some(lock) = request.releases {
                state.locks.release(lock, state.decider.state(&open.view));
            }
            if exclusive {
                self.apply_all(state, open).await?;
            }
        }
        open.replies.push(PendingReply { reply, outcomes });
        Ok(())
    }

    /// Whether the batch was sent to the leader of this term, and none of its requests has been sent again since.
    fn is_newest(&self, state: &mut Session<'_>, batch: &WriteBatch) -> bool {
        if batch.term != state.of.term {
            return false;
        }
        let WriteBatch { incarnation, completed_below, .. } = *batch;
        let attempts = &mut state.of.attempts;
        let is_newest = batch.requests.iter().all(|Sending { sequence, attempt, .. }| {
            let id = RequestId { incarnation, sequence: *sequence };
            attempts.is_newest(id, *attempt, completed_below)
        });
        attempts.tidy(|incarnation| {
            let next = RequestId { incarnation: *incarnation, sequence: u64::MAX };
            self.store.outcome(&next) != Seen::Forgotten
        });
        is_newest
    }

    fn decide(
        &self,
        state: &mut Session<'_>,
        open: &mut Open,
        id: RequestId,
        completed_below: u64,
        request: &Request,
    ) -> PendingOutcome {
        let (ops, durability) = request.ops_and_durability();
        // The view lacks only entries that are still in flight, and their requests do not come this far.
        let seen = match simulation::has(Mutation::RequestsForgotten) {
            true => Seen::No,
            false => open.view.outcome(&id),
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
        let (decider, effects) = (&mut state.decider, &mut open.batch.effects);
        decider.space.follow(*self.voter_space.lock(), &self.store);
        decider.placement = copy_rules::placement(&self.raft, &self.member_disks, &open.view, request);
        let first_effect = effects.len();
        let decided = copy_rules::check_voters(&self.raft, &open.view, request)
            .and_then(|()| decider.decide(&open.view, open.entry, id.incarnation, request, effects));
        match decided {
            // The guards of a request that only reads hold, which needs no entry.
            Ok(_) if ops.is_empty() => {
                let results = OpResults::default();
                PendingOutcome::Final(RequestOutcome::Committed(Committed { index: LogIndex(0), results }))
            }
            Ok(results) => {
                state.deciding.insert(id);
                let outcome = PendingOutcome::InEntry(open.index.clone(), results.as_slice().into());
                let decided = Decided { request: id, completed_below, results };
                let (_, effects) = open.batch.effects.split_at(first_effect);
                open.needs_sync |= state.of.unsynced.note(open.view.schema(), ops, effects, durability);
                open.bytes += match simulation::has(Mutation::EntriesClosedByRequests) {
                    true => request.bytes(),
                    false => effects.iter().map(Effect::bytes_max).sum::<usize>() + decided.bytes_max(),
                };
                open.batch.decided.push(decided);
                outcome
            }
            Err(rejection) => PendingOutcome::Final(RequestOutcome::Rejected(rejection)),
        }
    }

    /// Proposes the open entry and waits until all in flight is applied, so that the next decision sees it.
    async fn apply_all(&mut self, state: &mut Session<'_>, open: &mut Open) -> Result<(), SessionOver> {
        self.open_next(state, open, |state| state.in_flight.is_empty()).await?;
        state.decider.overlay.forget_counts();
        Ok(())
    }

    /// Proposes the open entry, and opens the next one once enough entries in flight are applied.
    async fn open_next(
        &mut self,
        state: &mut Session<'_>,
        open: &mut Open,
        may_open: fn(&Session<'_>) -> bool,
    ) -> Result<(), SessionOver> {
        let entry = std::mem::replace(open, state.open(self.store.view()));
        self.propose(state, entry).await?;
        while !may_open(state) {
            let next = next_outcome(&mut state.in_flight, InFlight::next).await;
            Self::finish(state, next)?;
        }
        self.runtimes.before_long_step().await;
        // The next decisions need a view that shows what was applied and dropped from the overlay meanwhile.
        open.view = self.store.view();
        Ok(())
    }

    async fn propose(&mut self, state: &mut Session<'_>, mut open: Open) -> Result<(), SessionOver> {
        if open.batch.decided.is_empty() && !open.needs_sync {
            self.answer_without_entry(state, open.replies);
            return Ok(());
        }
        let number = state.next_number();
        open.batch.based_on = Some(Link { number, after: state.follows });
        let requests = open.batch.decided.iter().map(|decided| decided.request).collect();
        let bytes = open.batch.encode(open.needs_sync);
        state.decider.reuse_results(std::mem::take(&mut open.batch.decided));
        if open.needs_sync {
            state.of.unsynced.end();
        }
        simulation::wait_out(NodeFault::Starved, self.raft.node()).await;
        if simulation::take_fault(NodeFault::SequencerEnds, self.raft.node()) {
            self.work.close();
            return Err(SessionOver);
        }
        let proposal = self.raft.propose(bytes).await.map_err(|_| SessionOver)?;
        let place = state.window.take_place(open.bytes);
        let Open { entry, index, replies, .. } = open;
        state.follows = number;
        state.in_flight.push(Proposed {
            entry,
            index,
            proposal,
            place,
            requests,
            replies,
            followers: Vec::new(),
        });
        Ok(())
    }

    fn answer_without_entry(&self, state: &mut Session<'_>, replies: Vec<PendingReply>) {
        if replies.is_empty() {
            return;
        }
        let (applied, is_applied) = oneshot::channel();
        match state.in_flight.newest() {
            Some(last) => last.followers.push(applied),
            None => drop(applied.send(())),
        }
        // If they are dropped, their batches are sent again.
        drop(self.unconfirmed.try_send(Unconfirmed { term: state.of.term, is_applied, replies }));
    }

    fn finish(state: &mut Session<'_>, next: Next<Proposed>) -> Result<(), SessionOver> {
        let Next::Resolved(entry, outcome) = next else { return Err(SessionOver) };
        state.window.give_back(entry.place, outcome != ProposalOutcome::Lost);
        state.decider.overlay.retire(entry.entry);
        for request in &entry.requests {
            state.deciding.remove(request);
        }
        Self::answer(entry, outcome);
        match outcome {
            ProposalOutcome::Applied(_) => Ok(()),
            ProposalOutcome::Lost => Err(SessionOver),
        }
    }

    fn answer(entry: Proposed, outcome: ProposalOutcome) {
        let ProposalOutcome::Applied(index) = outcome else { return };
        let _ = entry.index.set(index);
        entry.replies.into_iter().for_each(PendingReply::send);
        for follower in entry.followers {
            let _ = follower.send(());
        }
    }
}

/// Resolves when `next` returns something, and polls the outcomes of entries in flight until then.
async fn next_outcome<T>(
    in_flight: &mut InFlight<Proposed>,
    next: impl Fn(&mut InFlight<Proposed>) -> Option<T>,
) -> T {
    poll_fn(|context| {
        in_flight.ask(context, |entry, context| pin!(entry.proposal.outcome()).poll(context));
        next(in_flight).map_or(Poll::Pending, Poll::Ready)
    })
    .await
}
