//! Messages to a client: their packet ids, and how many may be unacknowledged.

use std::collections::{BTreeMap, VecDeque};

use super::attachment::Attachment;
use super::stale_ids::StaleIds;
use super::wire::Wire;
use crate::clients::jobs::{Job, Loan};
use crate::metrics::Incident;
use crate::mqtt::message::Delivery;
use crate::mqtt::packet::{Ack, ID_NOT_FOUND, Outgoing};
use crate::mqtt::reason::Reason;
use crate::runtime;
use crate::store::messages::Write;
use crate::store::tables::InFlight;

pub(super) struct Outbound {
    durable: Option<u64>,
    window: usize,
    bytes: usize,
    bytes_max: usize,
    /// What each packet id waits for, and the bytes that the store holds for it; it has those of `to_resend` too.
    awaited: BTreeMap<u16, (Ack, usize)>,
    /// What an earlier connection has left unacknowledged. Without a message it is a PUBREL.
    to_resend: VecDeque<(u16, Option<Delivery>)>,
    /// The jobs of a transient session that wait for their first answer, each with its order.
    jobs: BTreeMap<u16, (u64, Job)>,
    stale_ids: StaleIds,
    last_id: u16,
    last_order: u64,
}

impl Outbound {
    pub(super) fn new(
        of: &Attachment<'_>,
        window: u16,
        mut in_flight: Vec<InFlight>,
        writes: &mut Vec<Write>,
    ) -> Result<Self, Reason> {
        let stale_ids = StaleIds::new(of, &in_flight, writes)?;

        in_flight.retain(|packet| !packet.is_incoming);
        in_flight.sort_by_key(|packet| packet.order);
        // An answer that the client repeats after a reconnect should not meet a new message under its id.
        let first = (of.durable.map_or(0, |_| runtime::random() as u16), 0);
        let (last_id, last_order) = in_flight.last().map_or(first, |packet| (packet.id, packet.order));
        let to_resend: VecDeque<_> = in_flight
            .iter()
            .map(|packet| (packet.id, packet.delivery.as_deref().and_then(Delivery::from_field)))
            .collect();
        let awaited: BTreeMap<_, _> =
            to_resend.iter().map(|(id, delivery)| (*id, answer_to(delivery.as_ref()))).collect();
        let (bytes, bytes_max) = (
            awaited.values().map(|(_, bytes)| bytes).sum(),
            of.broker.config.limits.queue_bytes_max as usize,
        );
        Ok(Self {
            durable: of.durable,
            window: window.into(),
            bytes,
            bytes_max,
            awaited,
            to_resend,
            jobs: BTreeMap::new(),
            stale_ids,
            last_id,
            last_order,
        })
    }

    /// How many new messages may get a packet id.
    pub(super) fn room(&self) -> usize {
        let is_full = self.durable.is_some() && self.bytes > self.bytes_max;
        let window = self.window.min(self.stale_ids.id_max().into());
        if self.to_resend.is_empty() && !is_full { window.saturating_sub(self.awaited.len()) } else { 0 }
    }

    /// How many packets the client has got and not answered.
    pub(super) fn unanswered(&self) -> usize {
        self.awaited.len() - self.to_resend.len()
    }

    /// Whether there is room for a message, but one of QoS 2 needs [`Self::release_stale_ids`] first.
    pub(super) fn has_stale_ids(&self) -> bool {
        self.stale_ids.are_unreleased() && self.room() > 0
    }

    /// There is no room until the client has answered.
    pub(super) fn release_stale_ids(
        &mut self,
        of: &Attachment<'_>,
        wire: &mut Wire<'_>,
        writes: &mut Vec<Write>,
    ) -> Result<(), Reason> {
        let is_in_exchange = |id| matches!(self.awaited.get(&id), Some((Ack::Pubrec | Ack::Pubcomp, _)));
        self.stale_ids.release(of, wire, is_in_exchange, writes)
    }

    pub(super) fn resend(
        &mut self,
        of: &Attachment<'_>,
        wire: &mut Wire<'_>,
        writes: &mut Vec<Write>,
    ) -> Result<(), Reason> {
        while self.unanswered() < self.window && !wire.is_backlogged() {
            match self.to_resend.pop_front() {
                Some((id, None)) => wire.send(&Outgoing::Ack { kind: Ack::Pubrel, id, code: 0 })?,
                Some((id, Some(delivery))) if !transmit(of, wire, id, true, &delivery) => {
                    self.forget(id, writes)
                }
                Some(_) => {}
                None => break,
            }
        }
        Ok(())
    }

    /// Above QoS 0 there must be room.
    pub(super) fn send(
        &mut self,
        of: &Attachment<'_>,
        wire: &mut Wire<'_>,
        delivery: Delivery,
        loan: Option<Loan>,
        writes: &mut Vec<Write>,
    ) {
        if delivery.message.has_expired(&of.broker.clock) {
            return of.broker.counters.messages_dropped.add(Reason::Expired, 1);
        }
        let id = if delivery.terms.qos == 0 { 0 } else { self.free_id() };
        if transmit(of, wire, id, false, &delivery) && id != 0 {
            self.track(id, Some(&delivery), writes);
            if let Some(share) = delivery.share.filter(|_| self.durable.is_none()) {
                self.jobs.insert(id, (self.last_order, Job::new(delivery.message, share, loan)));
            }
        }
    }

    /// At the end of a connection: the jobs that another member may get, and how many are lost. One that was sent with
    /// QoS 2 must not reach a second client.
    pub(super) fn take_jobs(&mut self) -> (Vec<Job>, usize) {
        let (mut again, lost): (Vec<_>, Vec<_>) = std::mem::take(&mut self.jobs)
            .into_iter()
            .partition(|(id, _)| matches!(self.awaited.get(id), Some((Ack::Puback, _))));
        again.sort_by_key(|(_, (order, _))| *order);
        (again.into_iter().map(|(_, (_, job))| job).collect(), lost.len())
    }

    /// Returns the PUBREL for a PUBREC. An unknown id is no error: a client may repeat an answer after a reconnect.
    pub(super) fn acknowledge(
        &mut self,
        kind: Ack,
        id: u16,
        is_failure: bool,
        writes: &mut Vec<Write>,
    ) -> Result<Option<Outgoing<'static>>, Reason> {
        if kind == Ack::Pubcomp && self.stale_ids.complete(id, writes) {
            return Ok(None);
        }

        let pubrel = |code| {
            (kind == Ack::Pubrec && !is_failure).then_some(Outgoing::Ack { kind: Ack::Pubrel, id, code })
        };
        self.to_resend.retain(|(other, _)| *other != id);
        match (self.awaited.get(&id).map(|(answer, _)| answer), kind) {
            (None, _) => return Ok(pubrel(ID_NOT_FOUND)),
            (Some(Ack::Pubrec | Ack::Pubcomp), Ack::Pubrec) if !is_failure => self.track(id, None, writes),
            (Some(awaited), _) if *awaited == kind => self.forget(id, writes),
            (Some(_), _) => return Err(Reason::ProtocolError),
        }
        Ok(pubrel(0))
    }

    /// There must be room.
    fn free_id(&mut self) -> u16 {
        loop {
            self.last_id = self.last_id % self.stale_ids.id_max() + 1;
            if !self.awaited.contains_key(&self.last_id) {
                return self.last_id;
            }
        }
    }

    fn track(&mut self, id: u16, delivery: Option<&Delivery>, writes: &mut Vec<Write>) {
        let (answer, bytes) = answer_to(delivery);
        self.jobs.remove(&id);
        self.bytes += bytes;
        self.bytes -= self.awaited.insert(id, (answer, bytes)).map_or(0, |(_, bytes)| bytes);
        self.last_order += 1;
        if let Some(session) = self.durable {
            writes.push(Write::Track(InFlight {
                session,
                is_incoming: false,
                id,
                order: self.last_order,
                delivery: delivery.map(Delivery::to_field),
            }));
        }
    }

    fn forget(&mut self, id: u16, writes: &mut Vec<Write>) {
        self.jobs.remove(&id);
        self.bytes -= self.awaited.remove(&id).map_or(0, |(_, bytes)| bytes);
        writes.extend(self.durable.map(|session| Write::Untrack((session, false, id))));
    }
}

fn answer_to(delivery: Option<&Delivery>) -> (Ack, usize) {
    let Some(Delivery { message, terms, .. }) = delivery else { return (Ack::Pubcomp, 0) };
    (if terms.qos == 2 { Ack::Pubrec } else { Ack::Puback }, message.bytes())
}

/// False if the client may not have the message, or cannot take its size.
fn transmit(of: &Attachment<'_>, wire: &mut Wire<'_>, id: u16, dup: bool, delivery: &Delivery) -> bool {
    let is_allowed = of.broker.allows_reading(&of.client, delivery.group(), &delivery.message.topic);
    let sent = if is_allowed {
        wire.send(&Outgoing::Publish { id, dup, delivery })
    } else {
        Err(Reason::NotAuthorized)
    };
    match sent {
        Ok(()) => of.broker.counters.messages_sent.add(1),
        Err(reason) => of.broker.counters.messages_dropped.add(reason, 1),
    }
    if sent == Err(Reason::PacketTooLarge) {
        of.broker.incidents.log(Incident::NotDelivered, Reason::PacketTooLarge, &of.client.party());
    }
    sent.is_ok()
}
