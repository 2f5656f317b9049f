//! What one other broker has yet to confirm: the messages for it, and the jobs that its clients have.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::oneshot;

use super::service::{Delivered, Parcel};
use crate::chunks::chunk_length;
use crate::clients::jobs::{Job, LoanId};

/// What is kept for a broker that does not answer.
const BYTES_MAX: usize = 64 << 20;
/// A broker that others reach counts as unreachable when it has not answered for so long.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// A call to a process that has ended fails within this time, and says that it was not sent.
const REFUSAL_TIME: Duration = Duration::from_millis(500);
/// When a broker has been unreachable for so long, other members get the jobs of QoS 1 that its clients have.
const RECALL_AFTER: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Backlog {
    /// Each with the publisher that waits for it.
    parcels: VecDeque<(Parcel, Option<oneshot::Sender<bool>>)>,
    bytes: usize,
    /// This many of the first parcels are in a call, or may have arrived by an earlier one.
    in_flight: usize,
    may_have_arrived: bool,
    called_at: Option<Instant>,
    unanswered_since: Option<Instant>,
    unreachable_since: Option<Instant>,
    has_waiters: bool,
    lent: BTreeMap<LoanId, Job>,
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
        self.unreachable_since.is_none()
    }

    /// False if it is not taken. For an unreachable broker only what `may_wait` is, and its publisher does not wait.
    pub(super) fn push(&mut self, parcel: Parcel, answer: oneshot::Sender<bool>, may_wait: bool) -> bool {
        if !self.is_reachable() && (!may_wait || self.bytes >= BYTES_MAX) {
            let _ = answer.send(false);
            return false;
        }
        self.has_waiters |= self.is_reachable();
        self.bytes += parcel.bytes();
        self.parcels.push_back((parcel, self.is_reachable().then_some(answer)));
        true
    }

    /// Whether a call is due. One without parcels shows that the broker answers again.
    pub(super) fn needs_call(&self) -> bool {
        !self.parcels.is_empty() || self.unanswered_since.is_some()
    }

    pub(super) fn has_lent(&self) -> bool {
        !self.lent.is_empty()
    }

    /// The parcels of the next call: the same again if they may have arrived.
    pub(super) fn begin_call(&mut self, now: Instant) -> Vec<Parcel> {
        self.called_at = Some(now);
        self.unanswered_since.get_or_insert(now);
        let parcels = self.parcels.iter().map(|(parcel, _)| parcel);
        if !self.may_have_arrived {
            self.in_flight = chunk_length(parcels.clone().map(Parcel::bytes));
        }
        parcels.take(self.in_flight).cloned().collect()
    }

    pub(super) fn call_failed(&mut self, may_have_run: bool) {
        self.may_have_arrived |= may_have_run;
        if !self.may_have_arrived {
            self.in_flight = 0;
        }
    }

    /// Returns the jobs that were refused after their publishers had given up. `lends`: the broker reports loans.
    pub(super) fn call_answered(&mut self, number: u64, answer: Delivered, lends: bool) -> Vec<Job> {
        let (mut refused, sent) = (Vec::new(), std::mem::take(&mut self.in_flight));
        (self.may_have_arrived, self.unanswered_since) = (false, None);
        for (position, ((parcel, waiter), is_taken)) in
            self.parcels.drain(..sent).zip(answer.taken).enumerate()
        {
            self.bytes -= parcel.bytes();
            let is_awaited = waiter.is_some_and(|waiter| waiter.send(is_taken).is_ok());
            if is_taken && lends && parcel.is_lent() {
                self.lent.extend(job_of(&parcel).map(|job| ((number, position), job)));
            } else if !is_taken && !is_awaited && parcel.envelope.message.qos != 1 {
                refused.extend(job_of(&parcel));
            }
        }
        answer.ended_loans.iter().for_each(|id| drop(self.lent.remove(id)));
        refused
    }

    /// Follows the failure detector. Returns the jobs that other members are to get.
    pub(super) fn observe(&mut self, is_reached: bool, now: Instant) -> Vec<Job> {
        if is_reached && self.unanswered_since.is_none_or(|since| now - since <= ANSWER_TIMEOUT) {
            self.unreachable_since = None;
            return Vec::new();
        }
        let since = *self.unreachable_since.get_or_insert(now);
        self.release_waiters(
            self.may_have_arrived || self.called_at.is_none_or(|at| now - at > REFUSAL_TIME),
        );
        if now - since < RECALL_AFTER { Vec::new() } else { self.recall() }
    }

    pub(super) fn end(&mut self) -> Remains {
        self.release_waiters(true);
        let jobs = self.recall();
        let (in_doubt, others): (Vec<_>, Vec<_>) =
            self.parcels.iter().map(|(parcel, _)| parcel).partition(|parcel| parcel.share.is_some());
        let in_doubt = in_doubt.iter().filter(|parcel| parcel.envelope.message.qos == 2).count();
        let remains = Remains { jobs, jobs_lost: self.lent.len() + in_doubt, messages_lost: others.len() };
        *self = Self { unreachable_since: Some(Instant::now()), ..Self::default() };
        remains
    }

    /// A job that has not left is refused, so its publisher tries another member. All else stays.
    fn release_waiters(&mut self, gives_up_call: bool) {
        if !std::mem::take(&mut self.has_waiters) {
            return;
        }
        let mut position = 0;
        self.parcels.retain_mut(|(parcel, waiter)| {
            let (is_job, has_left) = (parcel.share.is_some(), position < self.in_flight);
            position += 1;
            if is_job && !has_left {
                let _ = waiter.take().map(|waiter| waiter.send(false));
                self.bytes -= parcel.bytes();
                return false;
            }
            waiter.take_if(|_| !is_job || gives_up_call);
            self.has_waiters |= waiter.is_some();
            true
        });
    }

    /// Only QoS 1 allows a second member to get a job.
    fn recall(&mut self) -> Vec<Job> {
        let (again, kept): (BTreeMap<_, _>, _) =
            std::mem::take(&mut self.lent).into_iter().partition(|(_, job)| job.message.qos == 1);
        self.lent = kept;
        again.into_values().collect()
    }
}

fn job_of(parcel: &Parcel) -> Option<Job> {
    Some(Job { message: Arc::clone(&parcel.envelope.message), share: parcel.share.clone()?, _loan: None })
}

#[cfg(test)]
mod tests {
    use oneshot::error::TryRecvError;

    use super::*;
    use crate::mqtt::message::Message;
    use crate::mqtt::topic::Filter;
    use crate::routing::service::Recipients;

    fn push_job(backlog: &mut Backlog, qos: u8) -> oneshot::Receiver<bool> {
        let mut parcel =
            Parcel::new(&Arc::new(Message { qos, ..Message::default() }), Recipients::Sessions(Vec::new()));
        parcel.share = Filter::parse("$share/g/t").map(Arc::new);
        let (answer, receipt) = oneshot::channel();
        backlog.push(parcel, answer, false);
        receipt
    }

    #[test]
    fn only_a_job_that_may_have_arrived_is_in_doubt_when_its_broker_is_unreachable() {
        for (may_have_run, first) in [(false, Ok(false)), (true, Err(TryRecvError::Closed))] {
            let (mut backlog, now) = (Backlog::default(), Instant::now());
            let mut sent = push_job(&mut backlog, 2);
            backlog.begin_call(now);
            let mut unsent = push_job(&mut backlog, 2);
            backlog.call_failed(may_have_run);
            backlog.observe(false, now);
            assert_eq!((sent.try_recv(), unsent.try_recv()), (first, Ok(false)));
            assert_eq!(backlog.end().jobs_lost, usize::from(may_have_run));
        }
    }

    #[test]
    fn open_loans_of_qos_1_are_recalled_and_those_of_qos_2_are_counted() {
        let (mut backlog, now) = (Backlog::default(), Instant::now());
        let _receipts = [1, 1, 2].map(|qos| push_job(&mut backlog, qos));
        backlog.begin_call(now);
        backlog.call_answered(7, Delivered { taken: vec![true; 3], ended_loans: vec![(7, 0)] }, true);
        assert_eq!([now, now + RECALL_AFTER].map(|now| backlog.observe(false, now).len()), [0, 1]);
        assert_eq!(backlog.end().jobs_lost, 1);
    }
}
