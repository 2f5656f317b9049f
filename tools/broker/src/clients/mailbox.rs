//! What other tasks leave for a connection: messages, within the slow-consumer policy, and signals.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::jobs::{Job, Loan};
use crate::clock::ExpiryClock;
use crate::config::{Limits, SlowConsumerPolicy};
use crate::mqtt::message::{Delivery, Terms};
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::Stamp;
use crate::mqtt::topic::Filter;

/// The room that an empty mailbox keeps.
const CAPACITY_KEPT: usize = 16;

#[derive(Default)]
pub(crate) struct Mailbox {
    content: Mutex<Content>,
    pub(crate) changed: Notify,
}

/// A message in a mailbox.
pub(crate) struct Letter {
    pub(crate) delivery: Delivery,
    /// For a durable session: it follows the queued messages below this logical time, and precedes the others.
    pub(crate) after: u64,
    /// A job has none.
    pub(crate) stamp: Option<Stamp>,
    /// Set for a durable session, whose letters must have the order of its queue.
    pub(crate) is_sorted: bool,
    /// The letter has waited in the inbox.
    pub(crate) was_held: bool,
    pub(crate) loan: Option<Loan>,
}

impl Letter {
    /// The logical time by which the letter is sorted into its mailbox. Other letters go to the end.
    pub(crate) fn sorted_at(&self) -> Option<u64> {
        self.stamp.filter(|_| self.is_sorted).map(|stamp| stamp.routed_at)
    }

    pub(crate) fn into_job(self) -> Option<Job> {
        Some(Job::new(self.delivery.message, self.delivery.share?, self.loan))
    }
}

/// What has made room for a letter.
#[derive(Default)]
pub(crate) struct Dropped {
    pub(crate) expired: usize,
    pub(crate) by_policy: usize,
}

#[derive(Default)]
struct Content {
    /// Each with its number.
    letters: VecDeque<(u64, Letter)>,
    arrivals: u64,
    bytes: usize,
    /// How many of the letters have QoS 0.
    expendable: usize,
    /// No letter expires before.
    next_expiry_ms: Option<u64>,
    /// The client has failed to keep up since its mailbox was last empty.
    is_slow: bool,
    signals: Signals,
}

#[derive(Default, Clone, Copy)]
pub(crate) struct Signals {
    /// It stays set.
    pub(crate) close: Option<Reason>,
    /// The session's queue in the store may have grown.
    pub(crate) has_queued: bool,
    /// The store did not name this connection as the holder of its client id.
    pub(crate) is_unclaimed: bool,
    /// Messages for this node are lost, so the connection ends if it has a subscription.
    pub(crate) has_gap: bool,
}

impl Mailbox {
    /// Returns whether the letter was taken. A job is only taken by a client that stays and has room for it. Another member takes it otherwise.
    pub(crate) fn push(&self, letter: Letter, limits: &Limits, clock: &ExpiryClock) -> (bool, Dropped) {
        let (mut content, mut dropped) = (self.content.lock(), Dropped::default());
        dropped.expired = content.remove_expired_if_full(letter.delivery.message.bytes(), limits, clock);
        if letter.delivery.share.is_some()
            && (content.signals.close.is_some() || content.exceeds(limits, 1, 0))
        {
            return (false, dropped);
        }
        let mut wakes = content.add(letter) == 0 || dropped.expired > 0;
        while content.exceeds(limits, 0, 0) {
            content.is_slow = true;
            let position = match limits.slow_consumer {
                SlowConsumerPolicy::DropOldest => content.oldest_expendable().unwrap_or(0),
                SlowConsumerPolicy::DropNewest => content.letters.len() - 1,
                SlowConsumerPolicy::Disconnect => {
                    content.signals.close.get_or_insert(Reason::SlowConsumer);
                    wakes = true;
                    content.letters.len() - 1
                }
            };
            dropped.by_policy += usize::from(content.remove(position).is_some());
        }
        drop(content);
        if wakes {
            self.changed.notify_one();
        }
        (true, dropped)
    }

    /// The first letter, if it is due. The test also gets its number: how many letters have come before it.
    pub(crate) fn pop_if(&self, is_due: impl FnOnce(u64, &Letter) -> bool) -> Option<Letter> {
        let mut content = self.content.lock();
        if content.letters.is_empty() {
            content.letters.shrink_to(CAPACITY_KEPT);
            content.is_slow = false;
        }
        let (number, letter) = content.letters.front()?;
        if is_due(*number, letter) { content.remove(0) } else { None }
    }

    /// The number of the next letter that arrives.
    pub(crate) fn arrivals(&self) -> u64 {
        self.content.lock().arrivals
    }

    pub(crate) fn each(&self, mut visit: impl FnMut(&Letter)) {
        self.content.lock().letters.iter().for_each(|(_, letter)| visit(letter));
    }

    /// Empties the mailbox of a connection that has ended. It takes no more jobs.
    pub(crate) fn take_jobs(&self) -> Vec<Job> {
        let mut content = self.content.lock();
        content.signals.close.get_or_insert(Reason::ConnectionLost);
        std::iter::from_fn(|| content.remove(0)).filter_map(Letter::into_job).collect()
    }

    /// Takes the letters of a group that the client has left.
    pub(crate) fn take_letters_of(&self, share: &Filter) -> Vec<Letter> {
        let mut content = self.content.lock();
        let (taken, others): (VecDeque<_>, _) = std::mem::take(&mut content.letters)
            .into_iter()
            .partition(|(_, letter)| letter.delivery.share.as_deref() == Some(share));
        content.letters = others;

        taken.iter().for_each(|(_, letter)| content.note_removed(letter));
        taken.into_iter().map(|(_, letter)| letter).collect()
    }

    /// Takes back a job of [`Self::take_letters_of`], whatever the limits are. Returns the job if the connection is ending.
    pub(crate) fn return_job(&self, job: Job, terms: Terms) -> Option<Job> {
        let mut content = self.content.lock();
        if content.signals.close.is_some() {
            return Some(job);
        }

        let delivery = Delivery { message: job.message, terms, share: Some(job.share) };
        content.add(Letter {
            delivery,
            after: 0,
            stamp: None,
            is_sorted: false,
            was_held: false,
            loan: job.loan,
        });
        drop(content);
        self.changed.notify_one();
        None
    }

    pub(crate) fn len(&self) -> usize {
        self.content.lock().letters.len()
    }

    /// Whether the mailbox of a client that stays is more than half full.
    pub(crate) fn is_crowded(&self, limits: &Limits) -> bool {
        let content = self.content.lock();
        content.signals.close.is_none() && content.exceeds(limits, content.letters.len(), content.bytes)
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.content.lock().is_slow
    }

    pub(crate) fn mark_slow(&self) {
        self.content.lock().is_slow = true;
    }

    pub(crate) fn report_gap(&self) {
        self.signal(|signals| signals.has_gap = true);
    }

    pub(crate) fn close(&self, reason: Reason) {
        self.signal(|signals| signals.close = signals.close.or(Some(reason)));
    }

    pub(crate) fn signal(&self, set: impl FnOnce(&mut Signals)) {
        set(&mut self.content.lock().signals);
        self.changed.notify_one();
    }

    pub(crate) fn take_signals(&self) -> Signals {
        let signals = &mut self.content.lock().signals;
        std::mem::replace(signals, Signals { close: signals.close, ..Signals::default() })
    }
}

impl Content {
    /// One message always fits, whatever its size.
    fn exceeds(&self, limits: &Limits, more: usize, more_bytes: usize) -> bool {
        let count = self.letters.len() + more;
        count > limits.mailbox_messages_max as usize
            || (count > 1 && self.bytes + more_bytes > limits.mailbox_bytes_max as usize)
    }

    fn oldest_expendable(&self) -> Option<usize> {
        let is_expendable = |(_, letter): &(u64, Letter)| letter.delivery.terms.qos == 0;
        (self.expendable > 0).then(|| self.letters.iter().position(is_expendable))?
    }

    /// Returns how many letters have expired.
    fn remove_expired_if_full(&mut self, more_bytes: usize, limits: &Limits, clock: &ExpiryClock) -> usize {
        if !self.exceeds(limits, 1, more_bytes)
            || self.next_expiry_ms.is_none_or(|at_ms| at_ms >= clock.now().earliest_ms)
        {
            return 0;
        }
        let (before, Self { letters, bytes, expendable, .. }) = (self.letters.len(), &mut *self);
        letters.retain(|(_, Letter { delivery, .. })| {
            let has_expired = delivery.message.has_expired(clock);
            if has_expired {
                *bytes -= delivery.message.bytes();
                *expendable -= usize::from(delivery.terms.qos == 0);
            }
            !has_expired
        });
        self.next_expiry_ms =
            self.letters.iter().filter_map(|(_, letter)| letter.delivery.message.expires_at_ms).min();
        before - self.letters.len()
    }

    /// Returns the letter's position.
    fn add(&mut self, letter: Letter) -> usize {
        let Delivery { message, terms, .. } = &letter.delivery;
        self.bytes += message.bytes();
        self.expendable += usize::from(terms.qos == 0);
        self.next_expiry_ms = self.next_expiry_ms.into_iter().chain(message.expires_at_ms).min();

        let position = letter.sorted_at().map_or(self.letters.len(), |time| self.position_for(time));
        self.letters.insert(position, (self.arrivals, letter));
        self.arrivals += 1;
        position
    }

    /// Before the first letter that was routed later. The search begins at the end, where most letters belong.
    fn position_for(&self, time: u64) -> usize {
        let sorted = self
            .letters
            .iter()
            .enumerate()
            .rev()
            .filter_map(|(position, (_, letter))| Some((position, letter.sorted_at()?)));
        sorted
            .take_while(|(_, other)| *other > time)
            .last()
            .map_or(self.letters.len(), |(position, _)| position)
    }

    fn remove(&mut self, position: usize) -> Option<Letter> {
        let (_, letter) = self.letters.remove(position)?;
        self.note_removed(&letter);
        Some(letter)
    }

    fn note_removed(&mut self, letter: &Letter) {
        self.bytes -= letter.delivery.message.bytes();
        self.expendable -= usize::from(letter.delivery.terms.qos == 0);
    }
}
