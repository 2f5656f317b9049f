//! What one other broker has yet to confirm: the messages for it, and the jobs that its clients have.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::call_size::CallSize;
use super::service::{Delivered, Parcel, Shipment};
use crate::chunks::length_within;
use crate::clients::jobs::{Job, LoanId};

/// What is kept for a broker that does not answer.
pub(super) const BACKLOG_BYTES_MAX: usize = 64 << 20;
/// A link to a reachable broker has room for this many calls. Other publishers wait behind them, a round trip for each call.
const ROOM_IN_CALLS: usize = 2;
/// An overflow discards no job, so jobs must leave room for other messages.
const JOB_BYTES_MAX: usize = BACKLOG_BYTES_MAX / 2;
/// A broker that others reach counts as unreachable when it has not answered for so long.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// A call to a process that has ended fails within this time, and says that it was not sent.
const REFUSAL_TIME: Duration = Duration::from_millis(500);
/// Each time a broker has been unreachable for so long, other members are offered its jobs.
const RECALL_AFTER: Duration = Duration::from_secs(10);

/// What a publisher learns about its parcel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Taken,
    /// The member, or its broker, is gone or has no room.
    Refused,
    /// The broker is unreachable, and will not get the parcel.
    Unreachable,
    /// The broker is unreachable. The parcel waits in the backlog, or has arrived without an answer.
    Kept,
}

/// What becomes of a parcel that has not left when its broker is unreachable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfUnreachable {
    Keep,
    GiveBack,
}

#[derive(Default)]
pub(super) struct Backlog {
    entries: VecDeque<Entry>,
    next_number: u64,
    /// The entries below this number were here while the broker was unreachable.
    late_below: u64,
    bytes: Sizes,
    pub(super) call_size: CallSize,
    /// This many of the first entries are in a call, or may have arrived by an earlier call.
    in_flight: usize,
    may_have_arrived: bool,
    /// How often messages were dropped for want of room. `gaps_reported <= gaps`.
    gaps: u64,
    gaps_reported: u64,
    called_at: Option<Instant>,
    unanswered_since: Option<Instant>,
    /// Set while the broker is unreachable.
    recall_at: Option<Instant>,
    has_waiters: bool,
    lent: BTreeMap<LoanId, Job>,
}

struct Entry {
    number: u64,
    parcel: Parcel,
    if_unreachable: IfUnreachable,
    waiter: Option<oneshot::Sender<Outcome>>,
}

#[derive(Default)]
struct Sizes {
    all: usize,
    jobs: usize,
}

/// What is left when a broker has ended.
#[derive(Default)]
pub(super) struct Remains {
    pub(super) jobs: Vec<Job>,
    /// Jobs of QoS 2 that a member may have got.
    pub(super) jobs_lost: usize,
    pub(super) messages_lost: usize,
}

impl Backlog {
    pub(super) fn is_reachable(&self) -> bool {
        self.recall_at.is_none()
    }

    pub(super) fn room_bytes(&self) -> usize {
        if self.is_reachable() {
            (ROOM_IN_CALLS * self.call_size.bytes()).saturating_sub(self.bytes.all)
        } else {
            0
        }
    }

    /// Returns how many earlier messages were dropped to make room. Publishers wait for a reachable broker, so only the
    /// backlog of an unreachable broker needs a limit.
    pub(super) fn push(
        &mut self,
        parcel: Parcel,
        if_unreachable: IfUnreachable,
        waiter: oneshot::Sender<Outcome>,
    ) -> usize {
        let mut entry = Entry { number: self.next_number, parcel, if_unreachable, waiter: Some(waiter) };
        self.next_number += 1;

        let mut dropped = 0;
        if self.is_reachable() {
            self.has_waiters = true;
        } else if if_unreachable == IfUnreachable::GiveBack {
            entry.answer(Outcome::Unreachable);
            return 0;
        } else if entry.is_job() && self.bytes.jobs >= JOB_BYTES_MAX {
            self.gaps += 1;
            entry.answer(Outcome::Unreachable);
            return 0;
        } else {
            dropped = self.make_room();
            self.late_below = self.next_number;
            entry.answer(Outcome::Kept);
        }

        self.bytes.add(&entry);
        self.entries.push_back(entry);
        dropped
    }

    /// A gap disconnects the subscribers, so they have no use for the messages before the gap either.
    fn make_room(&mut self) -> usize {
        if self.bytes.all < BACKLOG_BYTES_MAX {
            return 0;
        }
        self.gaps += 1;
        self.take_unsent(|entry| !entry.is_job()).len()
    }

    /// Whether a call is due. One without parcels shows that the broker answers again.
    pub(super) fn needs_call(&self) -> bool {
        !self.entries.is_empty() || self.unanswered_since.is_some() || self.gaps_reported < self.gaps
    }

    pub(super) fn has_lent(&self) -> bool {
        !self.lent.is_empty()
    }

    /// Whether the broker has yet to get messages for which no publisher waits, or to learn of their loss.
    pub(super) fn is_late(&self) -> bool {
        self.has_parcel_below(self.late_below) || self.gaps_reported < self.gaps
    }

    pub(super) fn next_number(&self) -> u64 {
        self.next_number
    }

    pub(super) fn has_parcel_below(&self, number: u64) -> bool {
        self.entries.front().is_some_and(|entry| entry.number < number)
    }

    /// The next call. It has the same parcels again if they may have arrived.
    pub(super) fn begin_call(&mut self, link: u64, number: u64, now: Instant) -> Shipment {
        self.called_at = Some(now);
        self.unanswered_since.get_or_insert(now);

        let parcels = self.entries.iter().map(|entry| &entry.parcel);
        if !self.may_have_arrived {
            self.in_flight = length_within(parcels.clone().map(Parcel::bytes), self.call_size.bytes());
        }
        let parcels = parcels.take(self.in_flight).cloned().collect();
        Shipment { link, number, parcels, is_late: self.is_late(), gaps: self.gaps }
    }

    pub(super) fn call_failed(&mut self, may_have_run: bool) {
        self.may_have_arrived |= may_have_run;
        if !self.may_have_arrived {
            self.in_flight = 0;
        }
    }

    /// Returns the jobs that were refused after their publishers had given up.
    pub(super) fn call_answered(&mut self, call: &Shipment, answer: Delivered) -> Vec<Job> {
        self.may_have_arrived = false;
        self.unanswered_since = None;
        self.gaps_reported = call.gaps;

        let mut refused = Vec::new();
        let sent = self.entries.drain(..std::mem::take(&mut self.in_flight));
        for (position, (mut entry, is_taken)) in sent.zip(answer.taken).enumerate() {
            self.bytes.remove(&entry);
            let is_awaited = entry.answer(if is_taken { Outcome::Taken } else { Outcome::Refused });
            if is_taken && entry.parcel.is_lent() {
                self.lent.extend(entry.parcel.job().map(|job| ((call.number, position), job)));
            } else if !is_taken && !is_awaited && entry.is_only_copy() {
                refused.extend(entry.parcel.job());
            }
        }

        answer.ended_loans.iter().for_each(|id| drop(self.lent.remove(id)));
        refused
    }

    /// Follows the failure detector. Returns the jobs that other members are to get.
    pub(super) fn observe(&mut self, is_reached: bool, now: Instant) -> Vec<Job> {
        if is_reached && self.unanswered_since.is_none_or(|since| now - since <= ANSWER_TIMEOUT) {
            self.recall_at = None;
            return Vec::new();
        }

        self.late_below = self.next_number;
        self.release_waiters(
            self.may_have_arrived || self.called_at.is_none_or(|at| now - at > REFUSAL_TIME),
        );

        if now < *self.recall_at.get_or_insert(now + RECALL_AFTER) {
            return Vec::new();
        }
        self.recall_at = Some(now + RECALL_AFTER);
        self.recall()
    }

    pub(super) fn end(&mut self) -> Remains {
        self.release_waiters(true);
        let mut remains = Remains { jobs: self.recall(), jobs_lost: self.lent.len(), messages_lost: 0 };
        for entry in &self.entries {
            match entry.parcel.job() {
                None => remains.messages_lost += 1,
                Some(job) if job.message.qos == 2 => remains.jobs_lost += 1,
                Some(job) if job.message.qos == 1 && entry.is_only_copy() => remains.jobs.push(job),
                Some(_) => {}
            }
        }

        *self = Self { recall_at: Some(Instant::now()), ..Self::default() };
        remains
    }

    /// The publisher of a job that is given back tries another member.
    fn release_waiters(&mut self, gives_up_call: bool) {
        if !std::mem::take(&mut self.has_waiters) {
            return;
        }

        for mut entry in self.take_unsent(Entry::can_be_given_back) {
            entry.answer(Outcome::Unreachable);
        }
        for entry in &mut self.entries {
            if entry.can_be_given_back() && !gives_up_call {
                self.has_waiters = true;
            } else {
                entry.answer(Outcome::Kept);
            }
        }
    }

    /// The jobs that have not left, and the lent jobs of QoS 1: only that QoS allows a second member to get a job.
    fn recall(&mut self) -> Vec<Job> {
        let (again, kept): (BTreeMap<_, _>, _) =
            std::mem::take(&mut self.lent).into_iter().partition(|(_, job)| job.message.qos == 1);
        self.lent = kept;

        let unsent = self.take_unsent(|entry| entry.is_job() && entry.waiter.is_none());
        again.into_values().chain(unsent.iter().filter_map(|entry| entry.parcel.job())).collect()
    }

    fn take_unsent(&mut self, is_wanted: impl Fn(&Entry) -> bool) -> VecDeque<Entry> {
        let (taken, mut others): (VecDeque<_>, _) = self.entries.drain(self.in_flight..).partition(is_wanted);
        self.entries.append(&mut others);
        taken.iter().for_each(|entry| self.bytes.remove(entry));
        taken
    }
}

impl Entry {
    fn is_job(&self) -> bool {
        self.parcel.share.is_some()
    }

    fn can_be_given_back(&self) -> bool {
        self.if_unreachable == IfUnreachable::GiveBack && self.waiter.is_some()
    }

    /// For a job whose publisher has stopped waiting. At QoS 1, that publisher has offered the job again.
    fn is_only_copy(&self) -> bool {
        self.if_unreachable == IfUnreachable::Keep || self.parcel.message.qos != 1
    }

    /// Returns whether the publisher was still waiting.
    fn answer(&mut self, outcome: Outcome) -> bool {
        self.waiter.take().is_some_and(|waiter| waiter.send(outcome).is_ok())
    }
}

impl Sizes {
    fn add(&mut self, entry: &Entry) {
        let bytes = entry.parcel.bytes();
        self.all += bytes;
        self.jobs += if entry.is_job() { bytes } else { 0 };
    }

    fn remove(&mut self, entry: &Entry) {
        let bytes = entry.parcel.bytes();
        self.all -= bytes;
        self.jobs -= if entry.is_job() { bytes } else { 0 };
    }
}
