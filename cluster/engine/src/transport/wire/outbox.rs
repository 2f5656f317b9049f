//! What waits to be written on one connection.

use std::collections::VecDeque;
use std::mem;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};

use super::frame::{FRAME_BYTES_MAX, Frame, HEADER_BYTES};
use super::parts::next_frame;
use super::window::Window;
use crate::base::runtime;
use crate::transport::{Closed, TransportConfig};

/// How many requests of one connection may be parked. Further ones count as other requests do.
const PARKED_MAX: usize = 65_536;

/// Whether a message may overtake those that were sent before it on the same connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// It arrives after all earlier messages that keep their order.
    Kept,
    /// It may overtake messages that are larger than a frame.
    Any,
    /// It arrives after the earlier messages of this stream, which has one sender, and may overtake others.
    Stream(u64),
}

/// The bounded queue between the senders on a connection and the task that writes it. It also records the end of
/// the connection, once for all its tasks.
///
/// Invariant: once the state is not [`State::Open`], no frame is added.
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    /// Notifies the writer, the only task that waits for it.
    filled: Notify,
    /// Notifies tasks that wait for room: on a client the senders, on a server the reader.
    drained: Notify,
    state: watch::Sender<State>,
    queue_bytes: usize,
    max_unanswered: usize,
    unanswered_bytes: usize,
}

/// Marks a request that waits for an event, such as the poll of an idle subscription. Until this is dropped, the connection
/// has room for one more request.
pub(crate) struct Parked(Arc<Outbox>);

impl Drop for Parked {
    fn drop(&mut self) {
        self.0.queue.lock().parked -= 1;
    }
}

struct Queue {
    /// Messages that are written before the next part of a large one.
    frames: Vec<Frame>,
    frames_bytes: usize,
    /// Messages that are sent in parts, and those that keep their order after them.
    large: VecDeque<(Frame, Order)>,
    large_bytes: usize,
    /// The parts in flight. Only a client limits them: a server's reader may wait until replies are written, and
    /// would then never read the acknowledgements of their parts.
    window: Option<Window>,
    /// When a part of a message last arrived at either end.
    active_at: Instant,
    /// Requests of this connection that have no reply yet, and their bytes as far as this side keeps them.
    unanswered: usize,
    unanswered_bytes: usize,
    /// How many [`Parked`] exist.
    parked: usize,
    /// Requests above this id have not been handed to the socket, not even in part.
    taken_through: u64,
    /// Nothing may be added any more.
    ended: bool,
}

/// The state of a connection; it only moves downwards in this list.
#[derive(Clone, Debug)]
enum State {
    Open,
    /// What is queued will be written, then the connection ends.
    Finishing,
    Closed(Closed),
}

impl State {
    fn reason(&self) -> Option<&Closed> {
        match self {
            Self::Closed(why) => Some(why),
            Self::Open | Self::Finishing => None,
        }
    }
}

impl Outbox {
    pub(crate) fn new(config: &TransportConfig, window: Option<Window>) -> Self {
        let queue = Queue {
            frames: Vec::new(),
            frames_bytes: 0,
            large: VecDeque::new(),
            large_bytes: 0,
            window,
            active_at: runtime::now(),
            unanswered: 0,
            unanswered_bytes: 0,
            parked: 0,
            taken_through: 0,
            ended: false,
        };
        Self {
            queue: Mutex::new(queue),
            filled: Notify::new(),
            drained: Notify::new(),
            state: watch::Sender::new(State::Open),
            queue_bytes: config.queue_bytes,
            max_unanswered: config.max_unanswered,
            unanswered_bytes: config.unanswered_bytes,
        }
    }

    /// Adds a message even if there is no room: callers that respect the limits check [`Self::has_room`] first.
    ///
    /// # Errors
    ///
    /// Why the connection ended; the message was not and will not be sent.
    pub(crate) fn push(&self, message: Frame, order: Order) -> Result<(), Closed> {
        let mut queue = self.queue.lock();
        if queue.ended {
            drop(queue);
            return Err(self.reason().unwrap_or(Closed::Here));
        }
        let is_large = message.payload.len() > FRAME_BYTES_MAX;
        // The writer takes all waiting frames at once, and does not wait while it may send a part, so only the
        // first message of either kind has to notify it.
        let wake = if is_large || queue.waits_behind_large(order) {
            queue.large_bytes += message.size();
            queue.large.push_back((message, order));
            queue.large.len() == 1
        } else {
            queue.frames_bytes += message.size();
            queue.frames.push(message);
            queue.frames.len() == 1
        };
        drop(queue);
        if wake {
            self.filled.notify_one();
        }
        Ok(())
    }

    /// Counts a request that needs a reply, and whose bytes are kept here until then.
    pub(crate) fn asked(&self, bytes: usize) {
        let mut queue = self.queue.lock();
        queue.unanswered += 1;
        queue.unanswered_bytes += bytes;
    }

    pub(crate) fn park(self: &Arc<Self>) -> Parked {
        self.make_room(|queue| queue.parked += 1);
        Parked(Arc::clone(self))
    }

    /// The bytes of a request are not kept any more.
    pub(crate) fn released(&self, bytes: usize) {
        self.make_room(|queue| queue.unanswered_bytes = queue.unanswered_bytes.saturating_sub(bytes));
    }

    /// Counts `replies` that were given.
    pub(crate) fn answered(&self, replies: usize) {
        self.make_room(|queue| queue.unanswered = queue.unanswered.saturating_sub(replies));
    }

    /// Notes that a part of a reply has arrived here.
    pub(crate) fn note_activity(&self) {
        self.queue.lock().active_at = runtime::now();
    }

    /// Notes that a part of a request has arrived at the other end; `false` if none was in flight.
    pub(crate) fn arrived(&self) -> bool {
        let mut queue = self.queue.lock();
        let now = runtime::now();
        queue.active_at = now;
        let was_in_flight = queue.window.as_mut().is_some_and(|window| window.arrived(now));
        drop(queue);
        self.filled.notify_one();
        was_in_flight
    }

    /// When a part of a message last arrived at either end.
    pub(crate) fn active_at(&self) -> Instant {
        self.queue.lock().active_at
    }

    pub(crate) fn queued_bytes(&self) -> usize {
        let queue = self.queue.lock();
        queue.frames_bytes + queue.large_bytes
    }

    fn make_room(&self, how: impl FnOnce(&mut Queue)) {
        let mut queue = self.queue.lock();
        let was_full = !self.has_room_in(&queue, Order::Kept);
        how(&mut queue);
        drop(queue);
        if was_full {
            self.drained.notify_waiters();
        }
    }

    fn has_room_in(&self, queue: &Queue, order: Order) -> bool {
        let before = queue.frames_bytes + if order == Order::Kept { queue.large_bytes } else { 0 };
        before < self.queue_bytes
            && queue.unanswered.saturating_sub(queue.parked.min(PARKED_MAX)) < self.max_unanswered
            && queue.kept_bytes() < self.unanswered_bytes
    }

    /// The order whose room a message of this size takes: that of the queue into which it goes.
    pub(crate) fn room_order(&self, bytes: usize, order: Order) -> Order {
        match order {
            Order::Stream(_) if bytes > FRAME_BYTES_MAX || self.queue.lock().waits_behind_large(order) => {
                Order::Kept
            }
            Order::Stream(_) => Order::Any,
            other => other,
        }
    }

    /// Whether another request may be sent (client) or read (server).
    pub(crate) fn has_room(&self, order: Order) -> bool {
        self.has_room_in(&self.queue.lock(), order)
    }

    /// Waits until [`Self::has_room`] or the connection's end.
    ///
    /// # Cancel safety
    ///
    /// Safe: it changes nothing.
    pub(crate) async fn room(&self, order: Order) {
        loop {
            let mut drained = std::pin::pin!(self.drained.notified());
            // From here on no notification is missed.
            drained.as_mut().enable();
            if self.has_room(order) || self.has_ended() {
                return;
            }
            drained.await;
        }
    }

    /// Waits for frames and moves them into `batch`, which must be empty: all waiting frames, and one part of a
    /// large message. `false` when there will be no more.
    ///
    /// # Cancel safety
    ///
    /// Safe: frames are taken only when the future is ready.
    pub(crate) async fn take(&self, batch: &mut Vec<Frame>) -> bool {
        loop {
            {
                let mut queue = self.queue.lock();
                let was_full = !self.has_room_in(&queue, Order::Kept);
                queue.take(batch);
                let is_over = queue.ended && queue.large.is_empty();
                drop(queue);
                if !batch.is_empty() {
                    if was_full {
                        self.drained.notify_waiters();
                    }
                    return true;
                }
                if is_over {
                    return false;
                }
            }
            self.filled.notified().await;
        }
    }

    /// Whether the request with this id may have reached the peer.
    pub(crate) fn may_have_sent(&self, id: u64) -> bool {
        id <= self.queue.lock().taken_through
    }

    /// Ends the connection cleanly: what is queued is still written.
    pub(crate) fn finish(&self) {
        self.queue.lock().ended = true;
        self.state.send_if_modified(|state| {
            let open = matches!(state, State::Open);
            if open {
                *state = State::Finishing;
            }
            open
        });
        self.wake_all();
    }

    /// Ends the connection now. Returns the reason that counts: the first one given, or [`Closed::Here`] if this
    /// side was already closing it.
    pub(crate) fn close(&self, why: Closed) -> Closed {
        {
            let mut queue = self.queue.lock();
            queue.ended = true;
            queue.frames.clear();
            queue.large.clear();
            (queue.frames_bytes, queue.large_bytes) = (0, 0);
        }
        let mut reason = why;
        self.state.send_if_modified(|state| {
            match state {
                State::Open => {}
                State::Finishing => reason = Closed::Here,
                State::Closed(first) => {
                    reason = first.clone();
                    return false;
                }
            }
            *state = State::Closed(reason.clone());
            true
        });
        self.wake_all();
        reason
    }

    fn wake_all(&self) {
        self.filled.notify_one();
        self.drained.notify_waiters();
    }

    /// Whether the connection has ended, or is about to.
    pub(crate) fn has_ended(&self) -> bool {
        self.queue.lock().ended
    }

    /// How the connection ended, if it has.
    pub(crate) fn reason(&self) -> Option<Closed> {
        self.state.borrow().reason().cloned()
    }

    /// Waits until the connection is to end, cleanly or not.
    pub(crate) async fn finishing(&self) {
        let mut state = self.state.subscribe();
        // The sender lives in `self`, so waiting cannot fail.
        let _ = state.wait_for(|state| !matches!(state, State::Open)).await;
    }

    /// Waits for the end of the connection.
    pub(crate) async fn closed(&self) -> Closed {
        let mut state = self.state.subscribe();
        let ended = state.wait_for(|state| state.reason().is_some()).await;
        ended.ok().and_then(|state| state.reason().cloned()).unwrap_or(Closed::Here)
    }
}

impl Queue {
    fn waits_behind_large(&self, order: Order) -> bool {
        match order {
            Order::Kept => !self.large.is_empty(),
            Order::Any => false,
            Order::Stream(_) => self.large.iter().rev().any(|(_, queued)| *queued == order),
        }
    }

    /// How many bytes a server keeps of its peer's requests and of large replies to them.
    fn kept_bytes(&self) -> usize {
        let replies = if self.window.is_none() { self.large_bytes } else { 0 };
        self.unanswered_bytes + replies
    }

    fn take(&mut self, batch: &mut Vec<Frame>) {
        mem::swap(&mut self.frames, batch);
        self.frames_bytes = 0;
        // Acknowledgements of parts may no longer be read once the connection is about to end.
        let may_send = self.ended || self.window.as_ref().is_none_or(Window::has_room);
        if let Some((message, _)) = self.large.front_mut().filter(|_| may_send) {
            let (frame, is_last) = next_frame(message);
            self.large_bytes -= frame.payload.len();
            if is_last {
                self.large_bytes -= HEADER_BYTES;
                self.large.pop_front();
            } else if let Some(window) = &mut self.window {
                window.sent(runtime::now());
            }
            batch.push(frame);
        }
        let last = batch.iter().map(|frame| frame.id).max();
        self.taken_through = self.taken_through.max(last.unwrap_or_default());
    }
}
