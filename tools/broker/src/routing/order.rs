//! Finds a message that would reach this broker's subscribers after a newer message.
//!
//! Two orders are promised: that of one client id's messages and wills, and that of one topic's retained messages. Each
//! broker sends in order, but a client may move to another broker, and a topic may have publishers on several brokers.

use std::collections::HashMap;

use parking_lot::Mutex;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use crate::mqtt::message::Message;
use crate::mqtt::stamp::Stamp;

/// Each has a lock of its own.
const SHARDS: u64 = 64;
/// So about the newest 100,000 keys are known, in 6 MB. A map of this length has just filled its table.
const GENERATION_KEYS_MAX: usize = 1_792;

/// A log index, and then the routing time, which orders the letters and the queued messages of one batch.
type Time = (u64, u64);

#[derive(Default)]
pub(crate) struct DeliveryOrder {
    /// What has gone into any mailbox, by log index.
    dispatched: NewestTimes,
    /// What each connection of a durable session has been sent, from its mailbox or from its queue.
    sent: NewestTimes,
}

impl DeliveryOrder {
    /// Notes a message on its way into mailboxes. Returns whether a newer message has gone there already.
    pub(crate) fn note_dispatched(&self, message: &Message, stamp: Stamp, was_held: bool) -> bool {
        let keys = publisher_key(message, 0, stamp).into_iter().chain(topic_key(message, 0));
        self.dispatched.note(keys, (stamp.index, 0), was_held)
    }

    /// Notes a message on its way to a durable session. Returns whether the connection has got a newer message of the publisher.
    pub(crate) fn note_sent(&self, connection: u64, message: &Message, stamp: Stamp, was_held: bool) -> bool {
        self.sent.note(publisher_key(message, connection, stamp), (stamp.index, stamp.routed_at), was_held)
    }

    /// The same for the retained messages of the topic, whoever has published them.
    pub(crate) fn note_retained(
        &self,
        connection: u64,
        message: &Message,
        stamp: Stamp,
        was_held: bool,
    ) -> bool {
        self.sent.note(topic_key(message, connection), (stamp.index, stamp.routed_at), was_held)
    }

    /// Log indexes begin again in another cluster.
    pub(crate) fn clear(&self) {
        for shard in self.dispatched.0.iter().chain(&self.sent.0) {
            *shard.lock() = TimesShard::default();
        }
    }
}

fn publisher_key(message: &Message, seed: u64, stamp: Stamp) -> Option<u64> {
    stamp.has_claim.then(|| xxh3_64_with_seed(message.publisher.as_bytes(), seed))
}

fn topic_key(message: &Message, seed: u64) -> Option<u64> {
    message.retain.then(|| xxh3_64_with_seed(message.topic.as_bytes(), !seed))
}

/// The newest time of each key that was used lately.
struct NewestTimes(Box<[Mutex<TimesShard>]>);

#[derive(Default)]
struct TimesShard {
    recent: HashMap<u64, Time>,
    /// It is forgotten when `recent` is full.
    former: HashMap<u64, Time>,
    /// The highest time that was forgotten. A message of a backlog counts as overtaken if it is older.
    forgotten: Time,
}

impl Default for NewestTimes {
    fn default() -> Self {
        Self((0..SHARDS).map(|_| Mutex::default()).collect())
    }
}

impl NewestTimes {
    /// Returns whether one of the keys has had a newer time.
    fn note(&self, keys: impl IntoIterator<Item = u64>, time: Time, was_held: bool) -> bool {
        let mut is_overtaken = false;
        for key in keys {
            let mut shard = self.shard(key).lock();
            is_overtaken |= shard.note(key, time) > time || (was_held && shard.forgotten > time);
        }
        is_overtaken
    }

    fn shard(&self, key: u64) -> &Mutex<TimesShard> {
        self.0.get((key % SHARDS) as usize).expect("it is below the number of shards")
    }
}

impl TimesShard {
    /// Returns the newest time of the key.
    fn note(&mut self, key: u64, time: Time) -> Time {
        if self.recent.len() >= GENERATION_KEYS_MAX {
            self.forgotten = self.former.drain().map(|(_, time)| time).fold(self.forgotten, Time::max);
            std::mem::swap(&mut self.recent, &mut self.former);
        }

        let newest = self.recent.entry(key).or_insert_with(|| self.former.remove(&key).unwrap_or_default());
        *newest = time.max(*newest);
        *newest
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn message(publisher: u32, topic: u32, retain: bool) -> Message {
        Message {
            publisher: publisher.to_string().into(),
            topic: topic.to_string(),
            retain,
            ..Message::default()
        }
    }

    fn stamp(time: u64) -> Stamp {
        Stamp { index: time, has_claim: true, routed_at: time }
    }

    proptest! {
        #[test]
        fn a_message_is_overtaken_by_its_publisher_or_on_its_retained_topic(
            all in prop::collection::vec((0..4u32, 0..4u32, any::<bool>(), 0..9u64), 0..20),
        ) {
            let order = DeliveryOrder::default();
            for (position, &(publisher, topic, retain, time)) in all.iter().enumerate() {
                let expected = all[..position].iter().any(|other| {
                    other.3 > time && (other.0 == publisher || (other.1 == topic && other.2 && retain))
                });
                prop_assert_eq!(order.note_dispatched(&message(publisher, topic, retain), stamp(time), false), expected);
            }
        }
    }

    #[test]
    fn many_publishers_hide_no_overtaken_backlog_and_do_not_overtake_each_other() {
        let order = DeliveryOrder::default();
        for publisher in 0..100_000 {
            let time = 2 + u64::from(publisher % 2);
            assert!(!order.note_dispatched(&message(publisher, 0, false), stamp(time), true));
        }

        for publisher in 100_000..300_000 {
            order.note_dispatched(&message(publisher, 0, false), stamp(4), false);
        }
        assert!((0..100).all(|publisher| order.note_dispatched(
            &message(publisher, 0, false),
            stamp(1),
            true
        )));
    }

    #[test]
    fn only_the_connection_that_has_got_a_newer_message_is_overtaken() {
        let order = DeliveryOrder::default();
        let overtaken = [(7, 5), (7, 5), (7, 4), (8, 4)]
            .map(|(connection, time)| order.note_sent(connection, &message(0, 0, false), stamp(time), false));
        assert_eq!(overtaken, [false, false, true, false]);
    }
}
