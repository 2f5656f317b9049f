//! A CONNECT whose socket has ended before its CONNACK.
//!
//! The client may have given up and connected again, or it may have sent CONNECT, PUBLISH and DISCONNECT without waiting.
//! The broker cannot tell which, so such a CONNECT evicts no connection:
//!
//! | the broker finds | the CONNECT |
//! |---|---|
//! | no packet behind the CONNECT | does nothing |
//! | that the client id is free, and that the client has changed nothing since | is served as usual |
//! | anything else | has only those messages published that are not outdated |

use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout};

use super::attachment::Attachment;
use super::inbound::Inbound;
use super::wire::Wire;
use crate::access::rate::RateLimit;
use crate::metrics::{Incident, Party};
use crate::mqtt::message::Message;
use crate::mqtt::packet::Incoming;
use crate::mqtt::reason::Reason;
use crate::stalls::{PAUSE_MIN, STALL_MIN};
use crate::store::retained;

/// The client's connection before this one may still be handling its last packets.
const PREDECESSOR_TIMEOUT: Duration = Duration::from_millis(100);

impl Attachment<'_> {
    /// Enters the registry, and waits for the end of the connection that has the client id on this node.
    pub(super) async fn register(&mut self, wire: &mut Wire<'_>) -> Result<(), Reason> {
        let clients = &self.broker.clients;
        if wire.read_ahead().is_some()
            && wire.has_packet()
            && let Some(predecessor) =
                clients.get(&self.client.id).filter(|other| other.arrival < self.client.arrival)
        {
            let _ = timeout(PREDECESSOR_TIMEOUT, predecessor.ended.wait()).await;
        }

        if !self.check_abandoned(wire)? {
            clients.insert(&self.client).await;
        } else if !clients.insert_if_free(&self.client) {
            return Err(Reason::Abandoned);
        }
        Ok(())
    }

    /// Returns whether the socket has ended. Fails if the CONNECT must not continue; with [`Reason::Abandoned`] if its
    /// messages are still to be published.
    ///
    /// A client closes its socket before it connects again. So this check covers the claims that were read before it.
    pub(super) fn check_abandoned(&mut self, wire: &mut Wire<'_>) -> Result<bool, Reason> {
        let Some(end) = wire.read_ahead() else { return Ok(false) };
        if !wire.has_packet() {
            return Err(end);
        }

        let sessions = &self.broker.sessions;
        let holder = sessions.channels.get(&self.channel.client)?;
        let session = sessions.stored.get_versioned(&self.channel.client)?;
        if holder.is_some_and(|holder| holder.node != self.channel.node)
            || session
                .is_some_and(|session| session.version > self.arrived.version && session.record.expiry_s > 0)
        {
            return Err(Reason::Abandoned);
        }

        for packet in wire.peek() {
            if let Incoming::Publish { message, .. } = packet
                && self.is_superseded(&message)?
            {
                return Err(Reason::Abandoned);
            }
        }

        if self.has_waited(PAUSE_MIN) {
            // A later connection may have come and gone without a trace, and the will must not follow its messages.
            self.session.will = None;
        }
        Ok(true)
    }

    /// Publishes the messages behind the CONNECT, without the client id and without a session. Nothing is answered.
    pub(super) async fn publish_unattached(&self, wire: &mut Wire<'_>) -> Result<(), Reason> {
        let mut inbound = Inbound::default();
        let mut writes = Vec::new();
        let mut rate = self.broker.config.limits.messages_per_second_max.map(RateLimit::new);
        let is_replaced = self.is_replaced()?;

        loop {
            let (id, alias, message) = match wire.receive()? {
                Some(Incoming::Publish { id, alias, message }) => (id, alias, message),
                Some(Incoming::Disconnect { .. }) | None => return Ok(()),
                Some(_) => continue,
            };

            // A durable session repeats a message of QoS 2, and only the session could recognise the repetition.
            let is_repeated = message.qos == 2 && self.session.expiry_s > 0;
            if is_replaced || is_repeated || self.is_superseded(&message)? {
                self.broker.counters.messages_dropped.add(Reason::Abandoned, 1);
                let party = Party { topic: Some(&message.topic), ..self.client.party() };
                self.broker.incidents.log(Incident::PublishRefused, Reason::Abandoned, &party);
                continue;
            }

            if let Some(rate) = &mut rate {
                sleep_until(rate.blocked_until(Instant::now()).unwrap_or_else(Instant::now)).await;
                rate.count(Instant::now());
            }
            inbound.push(self, wire, id, alias, message)?;
            inbound.flush(self, wire, &mut writes).await?;
            self.commit(&mut writes).await?;
        }
    }

    /// Two connections that begin at about the same time have no order, so neither outdates the other.
    fn has_waited(&self, time: Duration) -> bool {
        self.arrived.at.elapsed() >= time
    }

    /// Whether a later connection has the client id.
    fn is_replaced(&self) -> Result<bool, Reason> {
        let here =
            self.broker.clients.get(&self.client.id).is_some_and(|other| other.arrival > self.client.arrival);
        let holder = self.broker.sessions.channels.get_versioned(&self.channel.client)?;
        let elsewhere = holder.is_some_and(|holder| {
            holder.version > self.arrived.version && holder.record.node != self.channel.node
        });
        Ok(self.has_waited(STALL_MIN) && (here || elsewhere))
    }

    /// Whether the message would replace what the client has retained at another broker since.
    fn is_superseded(&self, message: &Message) -> Result<bool, Reason> {
        Ok(message.retain
            && self.has_waited(PAUSE_MIN)
            && retained::is_set_elsewhere(
                &self.broker.node,
                &message.topic,
                &self.client.id,
                self.arrived.version,
            )?)
    }
}
