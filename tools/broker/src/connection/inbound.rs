//! Messages from a client: its aliases, its quota, and the packet ids of QoS 2.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tabularaft::LogIndex;

use super::attachment::Attachment;
use super::wire::Wire;
use crate::access::acl::Action;
use crate::bugs::Bug;
use crate::chunks::CHUNK_BYTES;
use crate::clients::quota_breaches::ReturningClient;
use crate::metrics::Incident;
use crate::mqtt::message::Message;
use crate::mqtt::packet::{Ack, ID_NOT_FOUND, Outgoing, Version};
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::Stamp;
use crate::mqtt::topic;
use crate::publish::{Publication, RetainedBatch, fan_out};
use crate::store::messages::Write;
use crate::store::retained;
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
    /// What the batch adds to the commit of its retained messages.
    retained_bytes: usize,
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

    /// A batch has one stamp, so the batch must end where the commit of its retained messages ends.
    pub(super) fn is_full(&self) -> bool {
        self.retained_bytes >= CHUNK_BYTES && !Bug::RetainedBatchSplit.is_back()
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
        if message.qos == 2 {
            self.check_quota(of)?;
            self.unreleased.insert(id);
        }
        let refusal =
            (!broker.allows(&of.client, Action::Publish, &message.topic)).then_some(Reason::NotAuthorized);
        if let Some(reason) = refusal {
            broker.counters.messages_dropped.add(reason, 1);
            broker.incidents.log(Incident::PublishRefused, reason, &of.client.party());
        }
        message.publisher = Arc::clone(&of.client.id);
        let session = of.durable.filter(|_| message.qos == 2);
        let mut publication = Publication::new(Arc::new(message), refusal);
        publication.packet_id = session.map(|session| {
            Box::new(InFlight { session, is_incoming: true, id, order: self.generation, delivery: None })
        });
        if publication.is_to_be_retained() {
            self.retained_bytes += retained::commit_bytes(&publication.message);
        }
        self.batch.push(publication);
        self.ids.push(id);
        Ok(())
    }

    /// Only the packet ids of QoS 2 are kept. A burst of QoS 1 waits in the socket until a round reads and answers it.
    fn check_quota(&self, of: &Attachment<'_>) -> Result<(), Reason> {
        let quota = usize::from(of.broker.config.limits.receive_maximum) + self.restored;
        let is_exceeded = of.client.version == Version::V5 && self.unreleased.len() >= quota;
        let client = || match of.has_assigned_id {
            true => ReturningClient::Address(of.client.address.ip()),
            false => ReturningClient::Id(Arc::clone(&of.client.id)),
        };
        if is_exceeded && of.broker.quota_breaches.is_first(client()) {
            return Err(Reason::ReceiveMaximum);
        }
        Ok(())
    }

    /// Publishes the batch, and answers.
    pub(super) async fn flush(
        &mut self,
        of: &mut Attachment<'_>,
        wire: &mut Wire<'_>,
        writes: &mut Vec<Write>,
    ) -> Result<(), Reason> {
        if self.batch.is_empty() {
            return Ok(());
        }
        let mut batch = std::mem::take(&mut self.batch);
        let mut ids = std::mem::take(&mut self.ids).into_iter();
        self.retained_bytes = 0;
        of.broker.counters.messages_received.add(batch.len());

        // A message of QoS 0 takes no queue, and a retained message has its own commits. Neither may overtake earlier copies.
        if batch.iter().any(|publication| publication.message.qos == 0 || publication.message.retain) {
            commit_copies(of, wire, writes).await?;
        }
        let stamp = stamp(of, writes)
            .await
            .inspect_err(|reason| of.broker.counters.messages_dropped.add(*reason, batch.len()))?;
        batch.iter_mut().for_each(|publication| publication.stamp = stamp);

        let mut is_published = false;
        match stamp {
            Some(stamp) if batch.iter().any(Publication::is_to_be_retained) => {
                // Boxed, since each idle connection would otherwise carry the room for it.
                batch = Box::pin(publish_retained(of, batch, stamp.has_claim)).await?;
                is_published = true;
            }
            Some(_) => {}
            None => refuse_retained(of, &mut batch),
        }

        loop {
            let routed = match is_published {
                true => batch.len(),
                // Boxed for the same reason.
                false => {
                    Box::pin(fan_out(of.broker, &mut batch, stamp.is_some(), Some(&of.unconfirmed), None))
                        .await?
                }
            };
            for (publication, id) in batch.drain(..routed).zip(&mut ids).filter(|(_, id)| *id != 0) {
                wire.send(&self.answer(of, publication, id, writes)?)?;
            }

            // The last copies wait for the commit of the round.
            if batch.is_empty() {
                return Ok(());
            }
            commit_copies(of, wire, writes)
                .await
                .inspect_err(|reason| of.broker.counters.messages_dropped.add(*reason, batch.len()))?;
        }
    }

    fn answer(
        &mut self,
        of: &Attachment<'_>,
        mut publication: Publication,
        id: u16,
        writes: &mut Vec<Write>,
    ) -> Result<Outgoing<'static>, Reason> {
        let qos = publication.message.qos;
        let code = match (publication.refusal, of.client.version) {
            (Some(reason), Version::V5) => reason.code(),
            // MQTT 3.1.1 cannot refuse a message. Its client sends this one again, perhaps to another node.
            (Some(Reason::Unavailable), Version::V3) => return Err(Reason::Unavailable),
            _ => 0,
        };
        if qos == 2 && code != 0 {
            self.unreleased.remove(&id);
            publication.packet_id = None;
        }
        writes.extend(publication.take_writes());
        Ok(Outgoing::Ack { kind: if qos == 2 { Ack::Pubrec } else { Ack::Puback }, id, code })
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

/// Checks the connection's claim, and returns the place of its next messages; `None` if the broker serves without a quorum.
async fn stamp(of: &Attachment<'_>, writes: &[Write]) -> Result<Option<Stamp>, Reason> {
    // QoS 0 waits too: a node that has not caught up cannot know whether the client has connected elsewhere.
    if !of.broker.status.can_write().await? {
        return Ok(None);
    }

    // A message of another topic may reach a mailbox before the copies that wait for the round's commit, so it shares their index.
    let of_copies = writes.iter().rev().find_map(|write| match write {
        Write::Enqueue { stamp: Some(stamp), .. } => Some(LogIndex(stamp.index)),
        _ => None,
    });
    // The index is read before the claim, so it is below the claim of any later connection.
    let index = of_copies.unwrap_or_else(|| of.broker.node.applied());
    Ok(Some(Stamp::at(index, of.held_channel()?.is_some())))
}

async fn publish_retained(
    of: &mut Attachment<'_>,
    publications: Vec<Publication>,
    has_claim: bool,
) -> Result<Vec<Publication>, Reason> {
    let batch = RetainedBatch {
        publications,
        client: Arc::clone(&of.client),
        channel: of.channel.clone(),
        has_claim,
        session_tables: of.durable_tables(),
        unconfirmed: std::mem::take(&mut of.unconfirmed),
    };
    let published = of.unfinished.run(&of.broker.status, Box::pin(batch.publish(of.broker))).await;
    let published = published.map_err(|reason| of.explain_by_restore(reason))?;

    of.unconfirmed = published.unconfirmed;
    Ok(published.publications)
}

/// Without a quorum nothing is retained. A message of QoS 0 still reaches the subscribers on this node.
fn refuse_retained(of: &Attachment<'_>, batch: &mut [Publication]) {
    for publication in batch.iter_mut().filter(|publication| publication.is_to_be_retained()) {
        of.broker.counters.messages_dropped.add(Reason::Unavailable, 1);
        publication.refusal = (publication.message.qos > 0).then_some(Reason::Unavailable);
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
