//! The last look at a message for a durable session, whose mailbox and queue may have been merged wrongly.
//!
//! | the connection has got | then |
//! |---|---|
//! | a newer message of the same publisher | the connection ends, and a queued message stays for the next connection |
//! | perhaps a newer retained message of the topic, from another publisher or from a replay | the message is sent, and the stored message follows when nothing else waits |

use std::collections::BTreeSet;
use std::sync::Arc;

use super::attachment::Attachment;
use super::subscriptions::Subscriptions;
use crate::bugs::Bug;
use crate::clients::mailbox::Letter;
use crate::mqtt::message::{Delivery, Message, Terms};
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::{QueuedStamp, Stamp};
use crate::store::retained;
use crate::store::tables::Queued;

#[derive(Default)]
pub(super) struct ExitCheck {
    /// The last retained message that the client has got on these topics is outdated.
    stale_topics: BTreeSet<String>,
}

impl ExitCheck {
    /// Nothing can pass the letters of a transient session.
    pub(super) fn check_letter(&mut self, of: &Attachment<'_>, letter: &Letter) -> Result<(), Reason> {
        let Some(stamp) = of.durable.and(letter.stamp) else { return Ok(()) };
        let message = &letter.delivery.message;
        check_publisher(of, message, stamp, letter.was_held)
            .inspect_err(|_| of.broker.counters.messages_dropped.add(Reason::Overtaken, 1))?;

        let is_passed = of.broker.order.note_retained(of.client.connection, message, stamp, letter.was_held);
        self.note_topic(of, message, is_passed)
    }

    /// `None` if the message is unreadable. A message that is stored without a stamp passes.
    pub(super) fn open_queued(
        &mut self,
        of: &Attachment<'_>,
        subscriptions: &Subscriptions,
        row: &Queued,
    ) -> Result<Option<Delivery>, Reason> {
        let Some((delivery, stamp)) = Delivery::from_queued_field(&row.delivery) else { return Ok(None) };
        if let Some(stamp) = stamp {
            self.check_queued(of, subscriptions, &delivery.message, stamp, row.index)?;
        }
        Ok(Some(delivery))
    }

    /// `queued_at` is the logical time in the message's key.
    fn check_queued(
        &mut self,
        of: &Attachment<'_>,
        subscriptions: &Subscriptions,
        message: &Message,
        queued: QueuedStamp,
        queued_at: u64,
    ) -> Result<(), Reason> {
        let Some(stamp) = queued.within(of.broker.node.cluster_id()?, queued_at) else { return Ok(()) };
        check_publisher(of, message, stamp, false)?;

        let is_passed = of.broker.order.note_retained(of.client.connection, message, stamp, false);
        if queued.is_estimate {
            // Each message that this node has applied may be older than this will.
            let latest = Stamp { index: of.broker.node.applied().0, routed_at: u64::MAX, ..stamp };
            of.broker.order.note_retained(of.client.connection, message, latest, false);
        }
        self.note_topic(of, message, is_passed || subscriptions.is_passed_by_replay(message, stamp))
    }

    fn note_topic(&mut self, of: &Attachment<'_>, message: &Message, is_passed: bool) -> Result<(), Reason> {
        if is_passed
            && !Bug::StaleTopicKept.is_back()
            && retained::message(&of.broker.node, &message.topic)?.payload != message.payload
        {
            self.stale_topics.insert(message.topic.clone());
        } else if message.retain {
            self.stale_topics.remove(&message.topic);
        }
        Ok(())
    }

    /// The stored message of a stale topic, with the retain flag of a replay.
    pub(super) fn next_repair(
        &mut self,
        of: &Attachment<'_>,
        subscriptions: &Subscriptions,
    ) -> Result<Option<Delivery>, Reason> {
        while let Some(topic) = self.stale_topics.pop_first() {
            let message = retained::message(&of.broker.node, &topic)?;
            if let Some(terms) = subscriptions.terms(&message, &of.client.id) {
                // QoS 2 would need the release of packet ids from before a restore, and a repair may arrive twice.
                let terms = Terms { retain: true, qos: terms.qos.min(1), ..terms };
                return Ok(Some(Delivery { message: Arc::new(message), terms, share: None }));
            }
        }
        Ok(None)
    }
}

fn check_publisher(
    of: &Attachment<'_>,
    message: &Message,
    stamp: Stamp,
    was_held: bool,
) -> Result<(), Reason> {
    let is_overtaken = of.broker.order.note_sent(of.client.connection, message, stamp, was_held);
    if is_overtaken && !Bug::MergedByAcceptance.is_back() { Err(Reason::MessagesMissed) } else { Ok(()) }
}
