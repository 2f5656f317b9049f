//! Messages from a client: its aliases, its quota, and the packet ids of QoS 2.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::attachment::Attachment;
use super::wire::Wire;
use crate::access::acl::Action;
use crate::metrics::{Incident, Party};
use crate::mqtt::message::Message;
use crate::mqtt::packet::{Ack, ID_NOT_FOUND, Outgoing, Version};
use crate::mqtt::reason::Reason;
use crate::mqtt::topic;
use crate::publish::{Publication, fan_out, retain};
use crate::store::messages::Write;
use crate::store::tables::InFlight;

#[derive(Default)]
pub(super) struct Inbound {
    aliases: BTreeMap<u16, String>,
    /// The ids of QoS 2 that wait for their PUBREL.
    unreleased: BTreeSet<u16>,
    /// How many of them an earlier connection has left. The quota of a client begins again with each connection.
    restored: usize,
    /// See [`InFlight::order`].
    generation: u64,
    /// Messages that have arrived together are published together.
    batch: Vec<Publication>,
    ids: Vec<u16>,
    /// How many of the batch have QoS 1.
    unacknowledged: usize,
}

impl Inbound {
    /// Packet ids that have come from a backup are deleted with `writes`. The client has probably released them since, so its
    /// next message under such an id would be acknowledged as a duplicate, and lost.
    pub(super) fn new(
        of: &Attachment<'_>,
        in_flight: &[InFlight],
        writes: &mut Vec<Write>,
    ) -> Result<Self, Reason> {
        let Some(tables) = of.client.session_tables.get() else { return Ok(Self::default()) };
        let generation = tables.generation(&of.broker.node)?;

        let mut unreleased = BTreeSet::new();
        for packet in in_flight.iter().filter(|packet| packet.is_incoming && !packet.is_mark()) {
            if packet.order == generation || packet.order == 0 {
                unreleased.insert(packet.id);
            } else {
                writes.push(Write::Untrack((packet.session, true, packet.id)));
            }
        }
        Ok(Self { restored: unreleased.len(), unreleased, generation, ..Self::default() })
    }

    pub(super) fn is_duplicate(&self, id: u16, message: &Message) -> bool {
        message.qos == 2 && self.unreleased.contains(&id)
    }

    /// A duplicate is answered at once, so the batch must have been flushed before it.
    pub(super) fn push(
        &mut self,
        of: &Attachment<'_>,
        wire: &mut Wire<'_>,
        id: u16,
        alias: Option<u16>,
        mut message: Message,
    ) -> Result<(), Reason> {
        let (broker, limits) = (of.broker, &of.broker.config.limits);
        match alias {
            Some(alias) if !(1..=limits.topic_aliases_max).contains(&alias) => {
                return Err(Reason::TopicAliasInvalid);
            }
            Some(alias) if message.topic.is_empty() => {
                message.topic.clone_from(self.aliases.get(&alias).ok_or(Reason::ProtocolError)?);
                wire.tap.published(id, &message);
            }
            Some(alias) => drop(self.aliases.insert(alias, message.topic.clone())),
            None => {}
        }
        if !topic::is_within_limits(&message.topic, limits.topic_bytes_max.into()) {
            return Err(Reason::TopicInvalid);
        }
        if self.is_duplicate(id, &message) {
            return wire.send(&Outgoing::Ack { kind: Ack::Pubrec, id, code: 0 });
        }
        let is_at_quota = self.unacknowledged + self.unreleased.len()
            >= usize::from(limits.receive_maximum) + self.restored;
        match message.qos {
            0 => {}
            _ if is_at_quota && of.client.version == Version::V5 => return Err(Reason::ReceiveMaximum),
            1 => self.unacknowledged += 1,
            _ => drop(self.unreleased.insert(id)),
        }
        let refusal =
            (!broker.allows(&of.client, Action::Publish, &message.topic)).then_some(Reason::NotAuthorized);
        if let Some(reason) = refusal {
            broker.counters.messages_dropped.add(reason, 1);
            let party = Party { topic: Some(&message.topic), ..of.client.party() };
            broker.incidents.log(Incident::PublishRefused, reason, &party);
        }
        message.publisher = Arc::clone(&of.client.id);
        self.batch.push(Publication::new(Arc::new(message), refusal));
        self.ids.push(id);
        Ok(())
    }

    /// Publishes the batch, and answers. A packet id is stored with the queued messages, so none is queued twice.
    pub(super) async fn flush(
        &mut self,
        of: &Attachment<'_>,
        wire: &mut Wire<'_>,
        writes: &mut Vec<Write>,
    ) -> Result<(), Reason> {
        if self.batch.is_empty() {
            return Ok(());
        }
        let (mut batch, mut ids) =
            (std::mem::take(&mut self.batch), std::mem::take(&mut self.ids).into_iter());
        self.unacknowledged = 0;
        of.broker.counters.messages_received.add(batch.len());
        // A message of QoS 0 takes no queue, and must not overtake the copies of earlier ones.
        if batch.iter().any(|publication| publication.message.qos == 0) {
            commit_copies(of, wire, writes).await?;
        }
        // A new subscriber reads a retained message from the store, and must not get an older message afterwards.
        if batch.iter().any(|publication| publication.message.retain) {
            Box::pin(of.unconfirmed.until_confirmed()).await;
        }
        let (can_write, broadcast) = retain(of.broker, &mut batch, &of.unsent, || of.held_channel()).await?;
        loop {
            let routed =
                fan_out(of.broker, &mut batch, can_write, of.is_open.then_some(&of.unconfirmed)).await?;
            for (publication, id) in batch.drain(..routed).zip(&mut ids).filter(|(_, id)| *id != 0) {
                wire.send(&self.answer(of, publication, id, writes)?)?;
            }
            // The last copies wait for the commit of the round, unless another publisher may be waiting for them.
            if !batch.is_empty() || broadcast.is_some() {
                commit_copies(of, wire, writes).await?;
            }
            if batch.is_empty() {
                of.unsent.clear();
                return Ok(());
            }
        }
    }

    fn answer(
        &mut self,
        of: &Attachment<'_>,
        publication: Publication,
        id: u16,
        writes: &mut Vec<Write>,
    ) -> Result<Outgoing<'static>, Reason> {
        let Publication { message, refusal, .. } = publication;
        writes.extend(publication.writes);
        let code = match (refusal, of.client.version) {
            (Some(reason), Version::V5) => reason.code(),
            // MQTT 3.1.1 cannot refuse a message. Its client sends this one again, perhaps to another node.
            (Some(Reason::Unavailable), Version::V3) => return Err(Reason::Unavailable),
            _ => 0,
        };
        if message.qos == 2 && code != 0 {
            self.unreleased.remove(&id);
        } else if let Some(session) = of.durable.filter(|_| message.qos == 2) {
            let order = self.generation;
            writes.push(Write::Track(InFlight { session, is_incoming: true, id, order, delivery: None }));
        }
        Ok(Outgoing::Ack { kind: if message.qos == 2 { Ack::Pubrec } else { Ack::Puback }, id, code })
    }

    /// The answer to a PUBREL.
    pub(super) fn release(
        &mut self,
        id: u16,
        durable: Option<u64>,
        writes: &mut Vec<Write>,
    ) -> Outgoing<'static> {
        let is_known = self.unreleased.remove(&id);
        writes.extend(durable.filter(|_| is_known).map(|session| Write::Untrack((session, true, id))));
        Outgoing::Ack { kind: Ack::Pubcomp, id, code: if is_known { 0 } else { ID_NOT_FOUND } }
    }
}

/// Commits the writes so far if they queue a message. If that fails, the answers that wait for them must not be sent.
async fn commit_copies(
    of: &Attachment<'_>,
    wire: &mut Wire<'_>,
    writes: &mut Vec<Write>,
) -> Result<(), Reason> {
    if writes.iter().any(|write| matches!(write, Write::Enqueue { .. })) {
        of.commit(writes).await.inspect_err(|_| wire.discard())?;
    }
    Ok(())
}
