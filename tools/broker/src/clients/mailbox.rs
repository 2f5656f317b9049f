//! What other tasks leave for a connection: messages, within the slow-consumer policy, and signals.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::config::{Limits, SlowConsumerPolicy};
use crate::mqtt::message::Delivery;
use crate::mqtt::reason::Reason;

/// The room that an empty mailbox keeps.
const CAPACITY_KEPT: usize = 16;

#[derive(Default)]
pub(crate) struct Mailbox {
    content: Mutex<Content>,
    pub(crate) changed: Notify,
}

#[derive(Default)]
struct Content {
    messages: VecDeque<Delivery>,
    bytes: usize,
    /// How many of the messages have QoS 0.
    expendable: usize,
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
}

impl Mailbox {
    /// Returns how many messages the policy has dropped.
    pub(crate) fn push(&self, delivery: Delivery, limits: &Limits) -> usize {
        let (mut content, mut dropped) = (self.content.lock(), 0);
        let mut wakes = content.messages.is_empty();
        content.bytes += delivery.message.bytes();
        content.expendable += usize::from(delivery.terms.qos == 0);
        content.messages.push_back(delivery);
        while content.exceeds(limits, 0) {
            let position = match limits.slow_consumer {
                SlowConsumerPolicy::DropOldest => content.oldest_expendable().unwrap_or(0),
                SlowConsumerPolicy::DropNewest => content.messages.len() - 1,
                SlowConsumerPolicy::Disconnect => {
                    content.signals.close.get_or_insert(Reason::SlowConsumer);
                    wakes = true;
                    content.messages.len() - 1
                }
            };
            dropped += usize::from(content.remove(position).is_some());
        }
        drop(content);
        if wakes {
            self.changed.notify_one();
        }
        dropped
    }

    /// The next message, unless it needs a packet id and there is none.
    pub(crate) fn pop(&self, has_packet_id: bool) -> Option<Delivery> {
        let mut content = self.content.lock();
        if content.messages.is_empty() {
            content.messages.shrink_to(CAPACITY_KEPT);
        }
        if has_packet_id || content.messages.front()?.terms.qos == 0 { content.remove(0) } else { None }
    }

    /// Whether the client stays, and has room for a message.
    pub(crate) fn is_open(&self, limits: &Limits) -> bool {
        let content = self.content.lock();
        content.signals.close.is_none() && !content.exceeds(limits, 1)
    }

    pub(crate) fn len(&self) -> usize {
        self.content.lock().messages.len()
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
    fn exceeds(&self, limits: &Limits, more: usize) -> bool {
        let count = self.messages.len() + more;
        count > limits.mailbox_messages_max as usize
            || (count > 1 && self.bytes > limits.mailbox_bytes_max as usize)
    }

    fn oldest_expendable(&self) -> Option<usize> {
        (self.expendable > 0).then(|| self.messages.iter().position(|delivery| delivery.terms.qos == 0))?
    }

    fn remove(&mut self, position: usize) -> Option<Delivery> {
        let delivery = self.messages.remove(position)?;
        self.bytes -= delivery.message.bytes();
        self.expendable -= usize::from(delivery.terms.qos == 0);
        Some(delivery)
    }
}
