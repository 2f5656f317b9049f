//! Hands the messages of one publisher to those who want them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use tabularaft::{NodeName, ReadView};

use super::audience::{Audience, Group, Member, Scope, is_entitled};
use super::dispatch::dispatch;
use super::queues::Queues;
use crate::broker::Broker;
use crate::chunks::CHUNK_RECORDS;
use crate::mqtt::message::{Delivery, Message, Terms};
use crate::mqtt::reason::Reason;
use crate::routing::forwarder::Receipt;
use crate::routing::service::{Parcel, Recipients};
use crate::store::messages::{self, Write};
use crate::store::tables::Subscription;

pub(crate) struct Publication {
    pub(crate) message: Arc<Message>,
    /// Why the publisher should not count on the message. One that has it beforehand is skipped.
    pub(crate) refusal: Option<Reason>,
    /// What goes into queues. The caller must commit it before it acknowledges.
    pub(crate) writes: Vec<Write>,
    /// It has gone to a recipient that needs no queue.
    is_sent: bool,
    scope: Scope,
}

impl Publication {
    pub(crate) fn new(message: Arc<Message>, refusal: Option<Reason>) -> Self {
        Self { refusal, ..Self::within(message, Scope::All) }
    }

    pub(super) fn within(message: Arc<Message>, scope: Scope) -> Self {
        Self { message, refusal: None, writes: Vec::new(), is_sent: false, scope }
    }

    pub(super) fn is_taken(&self) -> bool {
        self.is_sent || !self.writes.is_empty()
    }

    fn is_spare(&self) -> bool {
        matches!(self.scope, Scope::SpareJob(_))
    }
}

/// Publishes messages for which no client waits. It retains none.
pub(crate) async fn publish_own(broker: &Broker, mut batch: Vec<Publication>) {
    while !batch.is_empty() {
        let routed = fan_out(broker, &mut batch, true).await;
        let count = routed.unwrap_or(batch.len());
        let writes: Vec<_> = batch.drain(..count).flat_map(|publication| publication.writes).collect();
        if let Err(reason) = routed.and(broker.commit(None, None, &writes).await) {
            broker.counters.messages_dropped.add(reason, count);
        }
    }
}

/// Hands over the first messages of a batch, and returns how many. By then the mailboxes on all reachable brokers have
/// them. It stops at about [`CHUNK_RECORDS`] copies for durable sessions, and at a message of QoS 0 that would overtake
/// such a copy. The caller commits the copies before it continues.
pub(crate) async fn fan_out(
    broker: &Broker,
    batch: &mut [Publication],
    can_write: bool,
) -> Result<usize, Reason> {
    let mut fan_out = FanOut { broker, receipts: VecDeque::new(), to_queue: VecDeque::new() };
    let (mut routed, mut queued) = (0, Vec::<Arc<Message>>::new());
    while let Some(publication) = batch.get_mut(routed).filter(|_| fan_out.to_queue.len() < CHUNK_RECORDS) {
        let (message, copies) = (&publication.message, fan_out.to_queue.len());
        if message.qos == 0 && queued.iter().any(|earlier| earlier.topic == message.topic) {
            break;
        }
        if publication.refusal.is_none() {
            fan_out.route(routed, publication)?;
        }
        queued.extend((fan_out.to_queue.len() > copies).then(|| Arc::clone(&publication.message)));
        routed += 1;
    }
    let mut queues = Queues::new(broker);
    // Both steps may pass a message on to the next member of a shared subscription.
    loop {
        if let Some((receipt, shared)) = fan_out.receipts.pop_front() {
            let answer = receipt.await;
            let Some((position, others)) = shared else { continue };
            let publication = batch.get_mut(position).expect("it is a position of this batch");
            // Without an answer the member may have the message, and only QoS 1 allows it twice.
            if answer.map_or(publication.message.qos == 1, |is_taken| !is_taken) {
                fan_out.offer(position, publication, others);
            } else {
                publication.is_sent = true;
            }
        } else if let Some(copy) = fan_out.to_queue.pop_front() {
            let publication = batch.get_mut(copy.position).expect("it is a position of this batch");
            Box::pin(fan_out.enqueue(&mut queues, copy, publication, can_write)).await?;
        } else {
            break;
        }
    }
    // One abandoned session must not make publishers repeat what all others have.
    for publication in batch.iter_mut().take(routed) {
        let is_kept = publication.is_taken() || publication.message.retain;
        publication.refusal.take_if(|reason| *reason == Reason::QueueFull && is_kept);
    }
    Ok(routed)
}

/// A message for a durable session that wants it above QoS 0.
struct QueueCopy {
    /// That of the message in its batch.
    position: usize,
    row: Subscription,
    terms: Terms,
    /// For a job: the members that have not been tried.
    others: Option<Group>,
}

struct FanOut<'a> {
    broker: &'a Broker,
    /// That of a job has its position in the batch, and the members that have not been tried.
    receipts: VecDeque<(Receipt, Option<(usize, Group)>)>,
    to_queue: VecDeque<QueueCopy>,
}

impl FanOut<'_> {
    fn route(&mut self, position: usize, publication: &mut Publication) -> Result<(), Reason> {
        let (broker, view) = (self.broker, self.broker.node.view()?);
        let Audience { here, nodes, sessions, groups } =
            Audience::of(broker, &view, &publication.message, &publication.scope)?;
        groups.into_iter().for_each(|group| self.offer(position, publication, group));
        if here {
            dispatch(broker, Parcel::new(&publication.message, Recipients::Subscribers), None);
        }
        publication.is_sent |= !nodes.is_empty();
        for node in nodes.into_iter().filter(|node| *node != broker.node.name()) {
            self.send(node, publication, Parcel::new(&publication.message, Recipients::Subscribers));
        }
        self.serve_sessions(&view, position, publication, sessions)
    }

    async fn enqueue(
        &mut self,
        queues: &mut Queues<'_>,
        QueueCopy { position, row, terms, others }: QueueCopy,
        publication: &mut Publication,
        can_write: bool,
    ) -> Result<(), Reason> {
        let (broker, message) = (self.broker, Arc::clone(&publication.message));
        if can_write && queues.reserve(row.session, &row.client, &message).await? {
            let share = others.map(|group| group.share);
            publication.writes.push(queues.write(row.session, Delivery { message, terms, share }));
        } else if let Some(others) = others.filter(|others| !others.members.is_empty()) {
            self.offer(position, publication, others);
        } else if !publication.is_spare() && is_entitled(broker, &row, &message)? {
            let reason = if can_write { Reason::QueueFull } else { Reason::Unavailable };
            broker.report_dropped(&row.client, &message, reason, 1);
            publication.refusal = Some(reason);
        }
        tokio::task::coop::consume_budget().await;
        Ok(())
    }

    fn serve_sessions(
        &mut self,
        view: &ReadView,
        position: usize,
        publication: &mut Publication,
        sessions: Vec<(Subscription, Terms)>,
    ) -> Result<(), Reason> {
        let mut connected = BTreeMap::<NodeName, (Vec<_>, bool)>::new();
        for (row, terms) in sessions {
            if terms.qos > 0 {
                self.to_queue.push_back(QueueCopy { position, row, terms, others: None });
            } else if let Some(channel) = self.broker.sessions.channels.get(&row.client)? {
                let (sessions, has_queued) = connected.entry(channel.node).or_default();
                sessions.push((row.session, terms));
                *has_queued = *has_queued || messages::has_queued(view, row.session)?;
            }
        }
        for (node, (sessions, has_queued)) in connected {
            // The view has all that this publisher has queued before.
            let after = if has_queued { view.logical_time() } else { 0 };
            let parcel =
                Parcel { after, ..Parcel::new(&publication.message, Recipients::Sessions(sessions)) };
            publication.is_sent = true;
            self.send(&node, publication, parcel);
        }
        Ok(())
    }

    /// Tries members until one takes the message, or another broker has to answer.
    fn offer(&mut self, position: usize, publication: &mut Publication, mut group: Group) {
        while let Some(member) = group.members.pop() {
            let (to, node) = match member {
                Member::Transient(route, node) => (Recipients::Member(route), node),
                Member::Durable(row, terms, _) if terms.qos > 0 => {
                    return self.to_queue.push_back(QueueCopy { position, row, terms, others: Some(group) });
                }
                Member::Durable(row, terms, Some(node)) => {
                    (Recipients::Sessions(vec![(row.session, terms)]), node)
                }
                Member::Durable(..) => continue,
            };
            let parcel =
                Parcel { share: Some(Arc::clone(&group.share)), ..Parcel::new(&publication.message, to) };
            if node != *self.broker.node.name() {
                let receipt = self.broker.forwarder.send(&node, parcel, false);
                return self.receipts.push_back((receipt, Some((position, group))));
            } else if dispatch(self.broker, parcel, None) {
                publication.is_sent = true;
                return;
            }
        }
        self.broker.counters.messages_dropped.add(Reason::NoMember, usize::from(!publication.is_spare()));
    }

    fn send(&mut self, node: &NodeName, publication: &Publication, parcel: Parcel) {
        if node == self.broker.node.name() {
            dispatch(self.broker, parcel, None);
        } else {
            // A will is often due just when a partition ends, and other brokers still count as unreachable.
            let may_wait = publication.message.qos > 0 || matches!(publication.scope, Scope::Rest(_));
            self.receipts.push_back((self.broker.forwarder.send(node, parcel, may_wait), None));
        }
    }
}
