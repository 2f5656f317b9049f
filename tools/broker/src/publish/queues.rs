//! The limits of the queues of durable sessions, for one batch of a publisher.
//!
//! A client that is connected and takes messages makes publishers wait, and loses nothing. Publishers do not wait for
//! each other, so a queue may exceed its limit by one batch of each.

use std::collections::BTreeMap;
use std::time::Duration;

use tabularaft::ReadError;
use tokio::time::Instant;

use crate::broker::Broker;
use crate::mqtt::message::Message;
use crate::store::messages;

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// More full queues than these are not remembered.
const FULL_QUEUES_MAX: usize = 1 << 20;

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
    ) -> Result<bool, ReadError> {
        let room = match self.rooms.get(&session) {
            Some(room) => *room,
            None if is_stalled(self.broker, session)? => Room::default(),
            None => self.wait_for_room(session, client, &message.publisher).await?,
        };
        let bytes = room.bytes.saturating_sub(message.bytes() as u64);
        self.rooms.insert(session, Room { messages: room.messages.saturating_sub(1), bytes });
        Ok(room.is_left())
    }

    async fn wait_for_room(
        &mut self,
        session: u64,
        client: &str,
        publisher: &str,
    ) -> Result<Room, ReadError> {
        let Broker { node, sessions, config, full_queues, .. } = self.broker;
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
                return Ok(if is_connected { Room { messages: u64::MAX, bytes: u64::MAX } } else { room });
            }
            // A client cannot take messages while it waits as a publisher. Others keep its queue full, so it gets as much again.
            if is_connected && client == publisher {
                return Ok(room_within(2));
            }
            if !is_connected || Instant::now() >= deadline {
                let mut full_queues = full_queues.lock();
                if full_queues.len() >= FULL_QUEUES_MAX {
                    full_queues.clear();
                }
                full_queues.extend(oldest.map(|serial| (session, serial)));
                return Ok(room);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Whether a queue was full, and has not moved since. Nobody counts it again, or waits for it.
pub(super) fn is_stalled(broker: &Broker, session: u64) -> Result<bool, ReadError> {
    let Some(then) = broker.full_queues.lock().get(&session).copied() else { return Ok(false) };
    Ok(oldest(broker, session)? == Some(then))
}

fn oldest(broker: &Broker, session: u64) -> Result<Option<u64>, ReadError> {
    Ok(messages::queued(&broker.node, session, 1, 0)?.first().map(|row| row.serial))
}
