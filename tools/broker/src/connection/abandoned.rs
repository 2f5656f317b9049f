//! A CONNECT whose socket has ended before its CONNACK.
//!
//! The client may have given up and connected again, or it may have sent CONNECT, PUBLISH and DISCONNECT without waiting.
//! The broker cannot tell which, so it looks for a later connection of the client id:
//!
//! | the broker finds | the CONNECT |
//! |---|---|
//! | no packet behind the CONNECT | does nothing |
//! | no sign of a later connection | is served as usual; if the CONNECT is late, without its will |
//! | that the CONNECT is late, and a later connection holds the id or has retained a message on the same topic | does nothing |
//! | any other claim or durable session that may be later | only has its messages published |

use tokio::time::{Instant, sleep_until};

use super::attachment::Attachment;
use super::inbound::Inbound;
use super::wire::Wire;
use crate::access::rate::RateLimit;
use crate::mqtt::packet::Incoming;
use crate::mqtt::reason::Reason;
use crate::stalls::STALL_MIN;
use crate::store::retained;

impl Attachment<'_> {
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
        let since = self.arrived.version;
        // The registry orders the connections of this node.
        let holder = sessions.channels.get_versioned(&self.channel.client)?;
        if holder.is_some_and(|holder| holder.version > since && holder.record.node != self.channel.node) {
            return Err(self.yield_to_later_connection());
        }

        if self.is_late() {
            // A later connection may have come and gone without a trace, and the will must not follow its messages.
            self.session.will = None;
            if self.has_retained_since(wire)? {
                return Err(Reason::TakenOver);
            }
        }

        let session = sessions.stored.get_versioned(&self.channel.client)?;
        if session.is_some_and(|session| session.version > since && session.record.expiry_s > 0) {
            return Err(Reason::Abandoned);
        }
        Ok(true)
    }

    /// Two connections that begin at about the same time have no order, so the messages of both are published.
    pub(super) fn yield_to_later_connection(&self) -> Reason {
        if self.is_late() { Reason::TakenOver } else { Reason::Abandoned }
    }

    fn is_late(&self) -> bool {
        self.arrived.at.elapsed() >= STALL_MIN
    }

    /// Whether a waiting message would replace what the client has retained at another broker since.
    fn has_retained_since(&self, wire: &Wire<'_>) -> Result<bool, Reason> {
        for packet in wire.peek() {
            if let Incoming::Publish { message, .. } = packet
                && message.retain
                && retained::is_set_elsewhere(
                    &self.broker.node,
                    &message.topic,
                    &self.client.id,
                    self.arrived.version,
                )?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Publishes the messages behind the CONNECT, without the client id and without a session. Nothing is answered.
    pub(super) async fn publish_unattached(&self, wire: &mut Wire<'_>) -> Result<(), Reason> {
        let mut inbound = Inbound::default();
        let mut writes = Vec::new();
        let mut rate = self.broker.config.limits.messages_per_second_max.map(RateLimit::new);

        loop {
            match wire.receive()? {
                // A durable session repeats such a message, and only the session could recognise the repetition.
                Some(Incoming::Publish { message, .. }) if message.qos == 2 && self.session.expiry_s > 0 => {}
                Some(Incoming::Publish { id, alias, message }) => {
                    if let Some(rate) = &mut rate {
                        sleep_until(rate.blocked_until(Instant::now()).unwrap_or_else(Instant::now)).await;
                        rate.count(Instant::now());
                    }
                    inbound.push(self, wire, id, alias, message)?;
                    inbound.flush(self, wire, &mut writes).await?;
                    self.commit(&mut writes).await?;
                }
                Some(Incoming::Disconnect { .. }) | None => return Ok(()),
                Some(_) => {}
            }
        }
    }
}
