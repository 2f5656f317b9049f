//! A CONNECT whose socket has ended before its CONNACK.
//!
//! The client may have given up and connected again, or it may have sent CONNECT, PUBLISH and DISCONNECT without waiting.
//! The broker cannot tell which. Such a CONNECT is an ordinary connection, unless it is discarded whole for one of these reasons:
//!
//! * No packet follows the CONNECT.
//! * A later connection has the client id, and still has it 1 s after the CONNECT's arrival.
//! * The CONNECT has waited 250 ms, and the client has since changed its durable session, or one of the CONNECT's retained topics, at
//!   another broker. For a durable session with a message of QoS 2, any wait counts.
//!
//! A client closes its socket before it connects again. So the check of a claim reads the tables first, and then looks at the socket.

use std::time::Duration;

use tabularaft::Versioned;
use tokio::time::sleep;

use super::attachment::Attachment;
use super::wire::Wire;
use crate::bugs::Bug;
use crate::mqtt::message::{Will, from_field};
use crate::mqtt::reason::Reason;
use crate::stalls::{PAUSE_MIN, STALL_MIN};
use crate::store::retained;
use crate::store::tables::Channel;

const RELEASE_POLL_INTERVAL: Duration = Duration::from_millis(5);

impl Attachment<'_> {
    /// Enters the registry, and waits for the end of the connection that has the client id on this node.
    pub(super) async fn register(&self, wire: &mut Wire<'_>) -> Result<(), Reason> {
        let clients = &self.broker.clients;
        // The line waits only briefly for a socket whose CONNECT has not come.
        let is_passed = clients.get(&self.client.id).is_some_and(|other| other.arrival > self.client.arrival);
        if has_ended(wire)? && is_passed {
            return Err(Reason::Abandoned);
        }

        clients.insert(&self.client).await;
        Ok(())
    }

    /// The claim that this CONNECT may take over, if there is a claim.
    pub(super) async fn claim_to_evict(
        &self,
        wire: &mut Wire<'_>,
    ) -> Result<Option<Versioned<Channel>>, Reason> {
        loop {
            let holder = self.broker.sessions.channels.get_versioned(&self.channel.client)?;
            let is_later = holder.as_ref().is_some_and(|holder| {
                holder.version > self.arrived.version && holder.record.node != self.channel.node
            });
            if !(has_ended(wire)? && is_later) {
                return Ok(holder);
            }

            if self.has_waited(STALL_MIN) {
                return Err(Reason::Abandoned);
            }
            sleep(RELEASE_POLL_INTERVAL).await;
        }
    }

    /// Fails if the CONNECT would undo what its client has done since. To be called before an eviction, and again after the claim.
    pub(super) fn check_abandoned(&mut self, wire: &mut Wire<'_>) -> Result<(), Reason> {
        if !(has_ended(wire)? && (self.has_waited(PAUSE_MIN) || self.may_be_repeated(wire))) {
            return Ok(());
        }

        self.session.will.take_if(|_| Bug::LateWillDiscarded.is_back());
        if self.is_session_changed()? || self.is_topic_changed(wire)? {
            Err(Reason::Abandoned)
        } else {
            Ok(())
        }
    }

    /// Two connections that begin at about the same time have no order, so neither outdates the other.
    fn has_waited(&self, time: Duration) -> bool {
        self.arrived.at.elapsed() >= time
    }

    /// A durable session repeats a message of QoS 2. Once the repetition is complete, nothing recognises the first attempt.
    fn may_be_repeated(&self, wire: &Wire<'_>) -> bool {
        self.session.expiry_s > 0 && wire.peek_messages().any(|message| message.qos == 2)
    }

    /// The version after which a record is news. The session and the will of a connection that this broker has evicted are none.
    fn changes_count_from(&self) -> u64 {
        self.arrived.version.max(self.broker.own_changes.last_eviction(&self.client.id))
    }

    fn is_session_changed(&self) -> Result<bool, Reason> {
        let session = self.broker.sessions.stored.get_versioned(&self.channel.client)?;
        Ok(session.is_some_and(|session| {
            session.record.expiry_s > 0
                && session.version > self.changes_count_from()
                && session.version != self.broker.own_changes.last_write(&self.client.id)
        }))
    }

    fn is_topic_changed(&self, wire: &Wire<'_>) -> Result<bool, Reason> {
        let will = self.session.will.as_deref().and_then(from_field::<Will>).map(|will| will.message);
        for message in wire.peek_messages().chain(will).filter(|message| message.retain) {
            if retained::is_set_elsewhere(
                &self.broker.node,
                &message.topic,
                &self.client.id,
                self.changes_count_from(),
            )? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Whether the socket has ended. Fails if it has ended without a further packet.
fn has_ended(wire: &mut Wire<'_>) -> Result<bool, Reason> {
    match wire.read_ahead().filter(|_| !Bug::AbandonedConnectServed.is_back()) {
        Some(_) if !wire.has_packet() => Err(Reason::Abandoned),
        end => Ok(end.is_some()),
    }
}
