//! The limits of the queues of durable sessions, for one batch of a publisher.
//!
//! A client that is connected makes publishers wait, as long as [`FullQueues`](crate::clients::full_queues) allows.
//! Publishers do not wait for each other, so a queue may exceed its limit by one batch of each.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tabularaft::ReadError;
use tokio::time::Instant;

use crate::broker::Broker;
use crate::chunks::CHUNK_RECORDS;
use crate::clients::full_queues::FullQueue;
use crate::mqtt::message::{Delivery, Message};
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::QueuedStamp;
use crate::store::messages::{self, Write};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The pauses between two searches of a full queue for expired messages: at least, while it moves, and at most.
const SEARCH_PAUSE_MIN_MS: u64 = 100;
const SEARCH_PAUSE_MOVING_MS: u64 = 1_000;
const SEARCH_PAUSE_MAX_MS: u64 = 60_000;

pub(super) struct Queues<'a> {
    broker: &'a Broker,
    rooms: BTreeMap<u64, Room>,
    deadline: Option<Instant>,
}

/// What a queue takes of this batch. A message fits if anything is left.
#[derive(Clone, Copy, Default)]
struct Room {
    messages: u64,
    bytes: u64,
}

impl Room {
    fn is_left(self) -> bool {
        self.messages > 0 && self.bytes > 0
    }
}

impl<'a> Queues<'a> {
    pub(super) fn new(broker: &'a Broker) -> Self {
        Self { broker, rooms: BTreeMap::new(), deadline: None }
    }

    /// Whether the message may be queued.
    pub(super) async fn reserve(
        &mut self,
        session: u64,
        client: &str,
        message: &Message,
    ) -> Result<bool, Reason> {
        let room = match self.rooms.get(&session) {
            Some(room) => *room,
            None => self.wait_for_room(session, client, &message.publisher).await?,
        };
        let bytes = room.bytes.saturating_sub(message.bytes() as u64);
        self.rooms.insert(session, Room { messages: room.messages.saturating_sub(1), bytes });
        Ok(room.is_left())
    }

    pub(super) fn write(&self, session: u64, delivery: Delivery, stamp: Option<QueuedStamp>) -> Write {
        Write::Enqueue {
            session,
            serial: self.broker.serial.fetch_add(1, Ordering::Relaxed),
            delivery,
            stamp,
        }
    }

    async fn wait_for_room(&mut self, session: u64, client: &str, publisher: &str) -> Result<Room, Reason> {
        let Broker { node, sessions, config, full_queues, .. } = self.broker;
        let is_stalled = is_stalled(self.broker, session)?;
        if is_stalled
            && full_queues
                .get(session)
                .is_some_and(|full| !needs_search(self.broker, &full, SEARCH_PAUSE_MAX_MS))
        {
            return Ok(Room::default());
        }
        let patience = Duration::from_millis(config.limits.queue_wait_ms.into());
        let deadline = *self.deadline.get_or_insert_with(|| Instant::now() + patience);
        loop {
            let (oldest, (count, bytes)) =
                (oldest(self.broker, session)?, messages::queue_size(node, session)?);
            let room_within = |limits: u64| Room {
                messages: (limits * u64::from(config.limits.queue_messages_max)).saturating_sub(count),
                bytes: (limits * u64::from(config.limits.queue_bytes_max)).saturating_sub(bytes),
            };
            let (room, is_connected) = (room_within(1), sessions.channels.contains(client)?);
            if room.is_left() {
                if is_stalled {
                    full_queues.update(session, |full| full.stalled_at = None);
                }
                return Ok(if is_connected { Room { messages: u64::MAX, bytes: u64::MAX } } else { room });
            }
            let (full, now) = (full_queues.update(session, |_| {}), Instant::now());
            let gives_up = !is_connected || is_stalled || now >= deadline || full.debt(now) >= patience;
            if needs_search(self.broker, &full, SEARCH_PAUSE_MOVING_MS)
                && delete_expired(self.broker, session).await?
            {
                continue;
            }
            // A client cannot take messages while it waits as a publisher. Others keep its queue full, so it gets as much again.
            if is_connected && client == publisher {
                return Ok(room_within(2));
            }
            if gives_up {
                full_queues.update(session, |full| {
                    // Messages that came after the last search may expire first.
                    if std::mem::replace(&mut full.stalled_at, oldest) != oldest {
                        full.next_expiry_ms =
                            full.next_expiry_ms.min(full.searched_at_ms + SEARCH_PAUSE_MOVING_MS);
                    }
                });
                return Ok(room);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            full_queues.update(session, |full| full.charge(now, Instant::now()));
        }
    }
}

/// Whether a queue was full, and has not moved since. Nobody counts it again, or waits for it.
pub(super) fn is_stalled(broker: &Broker, session: u64) -> Result<bool, ReadError> {
    let Some(then) = broker.full_queues.get(session).and_then(|full| full.stalled_at) else {
        return Ok(false);
    };
    Ok(oldest(broker, session)? == Some(then))
}

fn oldest(broker: &Broker, session: u64) -> Result<Option<u64>, ReadError> {
    Ok(messages::queued(&broker.node.view()?, session, 1, 0)?.first().map(|row| row.serial))
}

fn needs_search(broker: &Broker, full: &FullQueue, pause_ms: u64) -> bool {
    let (earliest, latest) = (full.searched_at_ms + SEARCH_PAUSE_MIN_MS, full.searched_at_ms + pause_ms);
    !(full.searched_at_ms..full.next_expiry_ms.clamp(earliest, latest))
        .contains(&broker.clock.now().earliest_ms)
}

/// Returns whether there were any. The sweeper finds only those at the front of a queue.
async fn delete_expired(broker: &Broker, session: u64) -> Result<bool, Reason> {
    let (now_ms, mut expired, mut next_expiry_ms) = (broker.clock.now().earliest_ms, Vec::new(), u64::MAX);
    messages::each_queued(&broker.node.view()?, session, usize::MAX, |key, delivery| {
        match delivery.message.expires_at_ms {
            Some(at_ms) if at_ms < now_ms => expired.push(Write::Dequeue(key)),
            Some(at_ms) => next_expiry_ms = next_expiry_ms.min(at_ms.saturating_add(1)),
            None => {}
        }
    })?;
    let mut count = 0;
    for chunk in expired.chunks(CHUNK_RECORDS) {
        match broker.status.unless_lost(messages::commit_moves(&broker.node, None, None, chunk)).await {
            Ok(()) => count += chunk.len(),
            // Another broker or the client has taken some of them, so there may be room.
            Err(Reason::TakenOver) => return Ok(true),
            Err(reason) => return Err(reason),
        }
    }
    broker.counters.messages_dropped.add(Reason::Expired, count);
    broker
        .full_queues
        .update(session, |full| (full.searched_at_ms, full.next_expiry_ms) = (now_ms, next_expiry_ms));
    Ok(count > 0)
}
