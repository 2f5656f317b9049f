//! The rounds of an accepted connection.

use std::convert::Infallible;
use std::time::Duration;

use futures::FutureExt;
use tokio::time::Instant;

use super::attachment::Attachment;
use super::inbound::Inbound;
use super::outbound::Outbound;
use super::sources::Sources;
use super::subscriptions::Subscriptions;
use super::wire::Wire;
use crate::access::rate::RateLimit;
use crate::mqtt::packet::{Ack, Incoming, Outgoing};
use crate::mqtt::reason::Reason;
use crate::stalls::RECOVERY_TIME;
use crate::store::messages::Write;

/// Packets that one round receives.
const ROUND_PACKETS_MAX: usize = 256;
/// After a round that has waited this long for other nodes, the next round takes as much input as its links can, and twice the packets.
/// Other rounds stay small, so that a publisher does not outrun the subscribers on its own broker.
const LONG_WAIT: Duration = Duration::from_millis(2);
/// A durable session whose window is full waits for this share of a commit's time for its acknowledgements.
const GATHERING_SHARE: u32 = 8;
/// After this many packets the subscribers get the thread, so that one fast publisher does not fill their mailboxes.
const YIELD_AFTER_PACKETS: usize = 16;
/// Below the time that a new connection on another node waits for this one.
const TAKE_OVER_DELAY_MAX: Duration = Duration::from_millis(500);
/// How often a connection looks whether this node has applied the messages that a letter follows.
const CATCH_UP_POLL_INTERVAL: Duration = Duration::from_millis(2);

pub(super) struct Connection<'c, 'a> {
    attachment: &'c mut Attachment<'a>,
    wire: &'c mut Wire<'a>,
    inbound: Inbound,
    outbound: Outbound,
    subscriptions: Subscriptions,
    sources: Sources,
    /// What this round has changed.
    writes: Vec<Write>,
    /// This round has a SUBACK that must wait for the other brokers.
    needs_sync: bool,
    rate: Option<RateLimit>,
    silence_max: Option<Duration>,
    heard_at: Instant,
    /// No deadline ends the connection earlier.
    excused_until: Instant,
    taken_over_at: Option<Instant>,
    /// How long the last round has waited.
    waited: Duration,
}

impl<'c, 'a> Connection<'c, 'a> {
    pub(super) fn restore(
        attachment: &'c mut Attachment<'a>,
        wire: &'c mut Wire<'a>,
        window: u16,
        keep_alive_s: u16,
    ) -> Result<Self, Reason> {
        let Attachment { broker, durable, .. } = *attachment;
        let (subscriptions, in_flight) =
            durable.map(|session| broker.sessions.restore(session)).transpose()?.unwrap_or_default();
        wire.is_durable = durable.is_some();
        let mut writes = Vec::new();
        Ok(Self {
            inbound: Inbound::new(attachment, &in_flight, &mut writes)?,
            outbound: Outbound::new(attachment, window, in_flight, &mut writes)?,
            subscriptions: Subscriptions::new(attachment, subscriptions),
            sources: Sources::new(attachment),
            attachment,
            wire,
            writes,
            needs_sync: false,
            rate: broker.config.limits.messages_per_second_max.map(RateLimit::new),
            silence_max: (keep_alive_s > 0).then(|| Duration::from_millis(1_500) * keep_alive_s.into()),
            heard_at: Instant::now(),
            excused_until: Instant::now(),
            taken_over_at: None,
            waited: Duration::ZERO,
        })
    }

    pub(super) fn has_ended(&self) -> bool {
        self.wire.has_ended()
    }

    pub(super) async fn run(&mut self) -> Result<Infallible, Reason> {
        // It is only moved forward when it fires, so a packet costs no change of the runtime's timers.
        let mut timer = std::pin::pin!(tokio::time::sleep(Duration::MAX));
        self.wire.release();
        loop {
            let mut waits_since = None;
            let outcome = {
                let mut round = std::pin::pin!(self.round());
                std::future::poll_fn(|context| {
                    let polled = round.as_mut().poll(context);
                    if polled.is_pending() {
                        waits_since.get_or_insert_with(Instant::now);
                    }
                    polled
                })
                .await
            };
            self.waited = waits_since.map_or(Duration::ZERO, |since| since.elapsed());

            let (packets, has_more_to_send) = outcome.map_err(|reason| self.attachment.explain(reason))?;
            let has_input = self.wire.end_round().await;
            let paused_until = self.paused_until();
            let has_more_to_send = has_more_to_send && !self.wire.is_backlogged();
            if packets >= YIELD_AFTER_PACKETS || has_more_to_send {
                tokio::task::yield_now().await;
            }
            let poll_at = self.sources.is_behind.then(|| Instant::now() + CATCH_UP_POLL_INTERVAL);
            let wake_at =
                [self.deadline().map(|(at, _)| at), paused_until, poll_at, self.sources.left_jobs.due_at()]
                    .into_iter()
                    .flatten()
                    .min();
            if let Some(at) = wake_at.filter(|at| *at < timer.deadline() || timer.is_elapsed()) {
                timer.as_mut().reset(at);
            }
            // All arms only wait. The socket comes first, so that what has arrived counts before a take-over or a deadline.
            tokio::select! {
                biased;
                exchanged = self.wire.exchange(!has_input) => exchanged?,
                () = self.attachment.client.mailbox.changed.notified() => {}
                () = std::future::ready(()), if has_more_to_send || (has_input && paused_until.is_none()) => {}
                () = &mut timer, if wake_at.is_some() => {}
            }
            if let Some((_, reason)) = self.deadline().filter(|(at, reason)| {
                *at <= Instant::now() && (*reason == Reason::SlowConsumer || !self.wire.has_packet())
            }) {
                if !self.attachment.broker.stalls.is_recovering() {
                    return Err(reason);
                }
                // After a stall, timers may fire before the runtime has looked at the sockets.
                self.excused_until = Instant::now() + RECOVERY_TIME;
            }

            if self.waited >= LONG_WAIT && self.paused_until().is_none() {
                Box::pin(self.gather_input()).await;
            }
        }
    }

    /// The next round will probably wait as long as the last round, whether it has one packet or hundreds.
    async fn gather_input(&mut self) {
        self.wire.read_available(self.attachment.unconfirmed.room_bytes(&self.attachment.broker.forwarder));

        // A commit for the first acknowledgement alone would make all others wait for a second commit.
        let patience = self.waited / GATHERING_SHARE;
        if self.wire.is_durable && self.outbound.room() == 0 && patience >= LONG_WAIT {
            let _ = tokio::time::timeout(patience, self.wire.until_packets(self.outbound.unanswered())).await;
        }
    }

    /// Returns how many packets have arrived, and whether messages are left that could be sent.
    async fn round(&mut self) -> Result<(usize, bool), Reason> {
        // What came before a DISCONNECT or a bad packet is still published and committed.
        let received = self.receive().await;
        let published = self.publish().await;
        let signals = self.attachment.client.mailbox.take_signals();
        self.sources.has_queued |= signals.has_queued;
        let close = signals.close.filter(|reason| *reason != Reason::TakenOver || !self.has_last_packets());
        let close =
            close.or((signals.has_gap && !self.subscriptions.is_empty()).then_some(Reason::MessagesMissed));
        let packets = received.and_then(|packets| published.and(close.map_or(Ok(packets), Err)));
        // Retained messages are read only when the new subscription is routed.
        let outcome = packets.and_then(|packets| Ok((packets, self.needs_sync || self.send_messages()?)));
        self.subscriptions.store_replay(self.attachment, &mut self.writes);
        self.commit().await?;
        if matches!(outcome, Ok((1.., _))) {
            self.heard_at = Instant::now();
        }
        if signals.is_unclaimed && outcome.is_ok() {
            Box::pin(self.attachment.reassert()).await?;
        }
        if outcome.is_ok() && self.sources.left_jobs.due_at().is_some_and(|at| at <= Instant::now()) {
            Box::pin(self.sources.left_jobs.pass_on(self.attachment, &self.subscriptions)).await?;
        }
        outcome
    }

    /// Whether a take-over waits for another round. A client that connects again at once may have sent messages and a
    /// DISCONNECT before, which this connection has not read yet.
    fn has_last_packets(&mut self) -> bool {
        if self.taken_over_at.get_or_insert_with(Instant::now).elapsed() > TAKE_OVER_DELAY_MAX {
            return false;
        }
        let _ = self.wire.exchange(!self.wire.has_packet()).now_or_never();
        self.wire.has_packet() && self.paused_until().is_none()
    }

    async fn receive(&mut self) -> Result<usize, Reason> {
        let packets_max = if self.waited >= LONG_WAIT { 2 * ROUND_PACKETS_MAX } else { ROUND_PACKETS_MAX };
        let mut packets = 0;
        while packets < packets_max
            && self.paused_until().is_none()
            && let Some(packet) = self.wire.receive()?
        {
            packets += 1;
            // Packets take effect in their order.
            match &packet {
                Incoming::Publish { .. } if self.needs_sync => self.commit().await?,
                Incoming::Publish { id, message, .. }
                    if !self.inbound.is_duplicate(*id, message) && !self.inbound.is_full() => {}
                Incoming::Ack { kind, .. } if *kind != Ack::Pubrel => {}
                _ => self.publish().await?,
            }
            let is_stored_unsubscribe =
                matches!(packet, Incoming::Unsubscribe { .. }) && self.attachment.durable.is_some();
            if matches!(packet, Incoming::Subscribe { .. }) || is_stored_unsubscribe {
                self.needs_sync |= self.attachment.broker.status.can_write().await?;
            }
            self.handle(packet)?;
        }
        Ok(packets)
    }

    fn handle(&mut self, packet: Incoming) -> Result<(), Reason> {
        let Self { attachment, wire, inbound, outbound, subscriptions, sources, writes, .. } = self;
        match packet {
            Incoming::Connect(_) => Err(Reason::ProtocolError),
            Incoming::Publish { id, alias, message } => {
                self.rate.iter_mut().for_each(|rate| rate.count(Instant::now()));
                inbound.push(attachment, wire, id, alias, message)
            }
            Incoming::Ack { kind: Ack::Pubrel, id, .. } => {
                wire.send(&inbound.release(id, attachment.durable, writes))
            }
            Incoming::Ack { kind, id, is_failure } => outbound
                .acknowledge(kind, id, is_failure, writes)?
                .map_or(Ok(()), |pubrel| wire.send(&pubrel)),
            Incoming::Subscribe { id, requests } => {
                let codes = subscriptions.add_all(attachment, &requests, self.needs_sync, writes);
                wire.send(&Outgoing::SubAck { id, codes: &codes })
            }
            Incoming::Unsubscribe { id, filters } => {
                let codes: Vec<_> = filters
                    .iter()
                    .map(|filter| subscriptions.remove(attachment, filter, &mut sources.left_jobs, writes))
                    .collect();
                wire.send(&Outgoing::UnsubAck { id, codes: &codes })
            }
            Incoming::Ping => wire.send(&Outgoing::Pong),
            Incoming::Disconnect { with_will, session_expiry_s } => {
                let (session, expiry_s_max) =
                    (&mut attachment.session, attachment.broker.config.limits.session_expiry_s_max);
                match session_expiry_s.map(|seconds| seconds.min(expiry_s_max)) {
                    Some(1..) if session.expiry_s == 0 => return Err(Reason::ProtocolError),
                    expiry_s => session.expiry_s = expiry_s.unwrap_or(session.expiry_s),
                }
                session.will.take_if(|_| !with_will);
                Err(Reason::Normal)
            }
        }
    }

    async fn publish(&mut self) -> Result<(), Reason> {
        self.inbound.flush(self.attachment, self.wire, &mut self.writes).await
    }

    /// Sends what was in flight, and then new messages. Returns whether it has stopped early.
    fn send_messages(&mut self) -> Result<bool, Reason> {
        let Self { attachment, wire, outbound, subscriptions, sources, writes, .. } = self;
        outbound.resend(attachment, wire, writes)?;
        sources.send(attachment, wire, outbound, subscriptions, writes)
    }

    async fn commit(&mut self) -> Result<(), Reason> {
        let has_writes = !self.writes.is_empty();
        let mut committed = self.attachment.commit(&mut self.writes).await;
        if std::mem::take(&mut self.needs_sync) && committed.is_ok() {
            let routes = &self.attachment.broker.route_writer;
            committed = if has_writes { routes.sync_after_commit().await } else { routes.sync().await };
            self.subscriptions.note_routed(self.attachment.broker.node.applied().0);
        }
        committed.map(|()| self.wire.release()).inspect_err(|_| self.wire.discard())
    }

    fn paused_until(&self) -> Option<Instant> {
        self.rate.as_ref()?.blocked_until(Instant::now())
    }

    fn deadline(&self) -> Option<(Instant, Reason)> {
        let timeout = Duration::from_millis(self.attachment.broker.config.limits.packet_timeout_ms.into());
        let deadlines = [
            self.silence_max.map(|silence| (self.heard_at + silence, Reason::KeepAlive)),
            self.wire.reading_since.map(|since| (since + timeout, Reason::Timeout)),
            self.wire.writing_since.map(|since| (since + timeout, Reason::SlowConsumer)),
        ];
        let (at, reason) = deadlines.into_iter().flatten().min_by_key(|(at, _)| *at)?;
        Some((at.max(self.excused_until), reason))
    }
}

impl Drop for Connection<'_, '_> {
    fn drop(&mut self) {
        self.subscriptions.end(self.attachment);
        let Attachment { broker, client, .. } = &*self.attachment;
        let (mut jobs, lost) = self.outbound.take_jobs();
        jobs.append(&mut client.mailbox.take_jobs());
        broker.counters.messages_dropped.add(Reason::MemberGone, lost);
        broker.counters.messages_dropped.add(Reason::NoMember, broker.orphans.add(jobs));
    }
}
