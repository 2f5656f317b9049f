//! Finds who wants the messages of one publisher, and hands them over.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rand::seq::SliceRandom;
use tabularaft::{NodeName, ReadView};

use super::dispatch::dispatch;
use super::queues::{Queues, is_stalled};
use crate::access::acl::Action;
use crate::broker::Broker;
use crate::chunks::CHUNK_RECORDS;
use crate::mqtt::message::{Delivery, Message, Options, Terms, from_field, merge_overlapping};
use crate::mqtt::reason::Reason;
use crate::mqtt::topic::Interest;
use crate::routing::forwarder::Receipt;
use crate::routing::service::{Envelope, Recipients};
use crate::store::messages::Write;
use crate::store::routes::Matches;
use crate::store::tables::{Channel, FilterRoute, Subscription};

pub(crate) struct Publication {
    pub(crate) message: Arc<Message>,
    /// Why the publisher should not count on the message. One that has it beforehand is skipped.
    pub(crate) refusal: Option<Reason>,
    /// What goes into queues. The caller must commit it before it acknowledges.
    pub(crate) writes: Vec<Write>,
    /// It has gone to a recipient that needs no queue.
    is_sent: bool,
}

impl Publication {
    pub(crate) fn new(message: Arc<Message>, refusal: Option<Reason>) -> Self {
        Self { message, refusal, writes: Vec::new(), is_sent: false }
    }
}

/// The step before [`fan_out`]: commits the retained messages. Returns whether the broker can write.
/// `held_channel` is asked for the publisher's claim on its client id when this node has caught up.
pub(crate) async fn retain<'a>(
    broker: &Broker,
    batch: &mut [Publication],
    held_channel: impl FnOnce() -> Result<Option<&'a Channel>, Reason>,
) -> Result<bool, Reason> {
    let makes_promises = batch.iter().any(|Publication { message, .. }| message.qos > 0 || message.retain);
    let can_write = makes_promises && broker.status.can_write().await?;
    let holder = if can_write { held_channel()? } else { None };
    // This comes before the look-up, so a client that subscribes meanwhile gets the message one way or the other.
    let mut retained = Vec::new();
    for Publication { message, refusal, .. } in
        batch.iter_mut().filter(|one| one.message.retain && one.refusal.is_none())
    {
        if can_write {
            retained.push(Write::Retain(Arc::clone(message)));
        } else {
            broker.counters.messages_dropped.add(Reason::Unavailable, 1);
            *refusal = (message.qos > 0).then_some(Reason::Unavailable);
        }
    }
    broker.commit(holder, &retained).await?;
    Ok(can_write)
}

/// Publishes messages for which no client waits. It retains none.
pub(crate) async fn publish_own(broker: &Broker, messages: Vec<Arc<Message>>) {
    let mut batch: Vec<_> = messages.into_iter().map(|message| Publication::new(message, None)).collect();
    while !batch.is_empty() {
        let routed = fan_out(broker, &mut batch, true).await;
        let count = routed.unwrap_or(batch.len());
        let writes: Vec<_> = batch.drain(..count).flat_map(|publication| publication.writes).collect();
        if let Err(reason) = routed.and(broker.commit(None, &writes).await) {
            broker.counters.messages_dropped.add(reason, count);
        }
    }
}

/// The transaction that took a will out of its session has retained it.
pub(crate) async fn publish_wills(broker: &Broker, wills: Vec<Arc<Message>>) {
    broker.counters.wills_published.add(wills.len());
    publish_own(broker, wills).await;
}

/// Hands over the first messages of a batch, and returns how many: all, or as many as have about [`CHUNK_RECORDS`] copies
/// for durable sessions. By then the mailboxes on all reachable brokers have them.
pub(crate) async fn fan_out(
    broker: &Broker,
    batch: &mut [Publication],
    can_write: bool,
) -> Result<usize, Reason> {
    let (mut fan_out, mut routed) =
        (FanOut { broker, receipts: VecDeque::new(), to_queue: VecDeque::new() }, 0);
    while let Some(publication) = batch.get_mut(routed).filter(|_| fan_out.to_queue.len() < CHUNK_RECORDS) {
        if publication.refusal.is_none() {
            fan_out.route(routed, publication)?;
        }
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
            let publication = batch.get_mut(copy.fallback.0).expect("it is a position of this batch");
            Box::pin(fan_out.enqueue(&mut queues, copy, publication, can_write)).await?;
        } else {
            break;
        }
    }
    // One abandoned session must not make publishers repeat what all others have.
    for Publication { message, refusal, writes, is_sent } in batch.iter_mut().take(routed) {
        refusal.take_if(|reason| {
            *reason == Reason::QueueFull && (*is_sent || message.retain || !writes.is_empty())
        });
    }
    Ok(routed)
}

/// A member of a shared subscription.
enum Member {
    Transient(Interest, NodeName),
    /// With its node, if it is connected and takes messages.
    Durable(Subscription, Option<NodeName>),
}

/// The position of a message in its batch, and the members that have not been tried.
type Fallback = (usize, Vec<Member>);

/// A message for a durable session that wants it above QoS 0.
struct QueueCopy {
    row: Subscription,
    terms: Terms,
    fallback: Fallback,
}

struct FanOut<'a> {
    broker: &'a Broker,
    receipts: VecDeque<(Receipt, Option<Fallback>)>,
    to_queue: VecDeque<QueueCopy>,
}

impl FanOut<'_> {
    fn route(&mut self, position: usize, publication: &mut Publication) -> Result<(), Reason> {
        let view = self.broker.node.view()?;
        let Matches { exact, mut filters, mut durable } =
            self.broker.routes.lookup(&view, &publication.message.topic)?;
        for members in self.take_groups(&view, &publication.message, &mut filters, &mut durable)? {
            self.offer(position, publication, members);
        }
        // The subscribers here need no route, so they are served also without a quorum.
        dispatch(self.broker, &publication.message, Recipients::Subscribers);
        let nodes = exact.iter().map(|route| route.node).chain(filters.iter().map(|route| route.node));
        let mut others: Vec<_> = nodes.filter_map(|node| view.member_name(node)).collect();
        publication.is_sent |= !others.is_empty();
        others.retain(|node| *node != self.broker.node.name());
        others.sort_unstable();
        others.dedup();
        others.into_iter().for_each(|node| self.send(node, publication, Recipients::Subscribers));
        self.serve_sessions(position, publication, durable)
    }

    async fn enqueue(
        &mut self,
        queues: &mut Queues<'_>,
        QueueCopy { row, terms, fallback: (position, others) }: QueueCopy,
        publication: &mut Publication,
        can_write: bool,
    ) -> Result<(), Reason> {
        let (broker, message) = (self.broker, Arc::clone(&publication.message));
        if can_write && queues.reserve(row.session, &row.client, &message).await? {
            let (session, serial) = (row.session, broker.serial.fetch_add(1, Ordering::Relaxed));
            publication.writes.push(Write::Enqueue {
                session,
                serial,
                delivery: Delivery { message, terms },
            });
        } else if !others.is_empty() {
            self.offer(position, publication, others);
        } else if is_entitled(broker, &row, &message)? {
            let reason = if can_write { Reason::QueueFull } else { Reason::Unavailable };
            broker.counters.messages_dropped.add(reason, 1);
            publication.refusal = Some(reason);
        }
        tokio::task::coop::consume_budget().await;
        Ok(())
    }

    fn serve_sessions(
        &mut self,
        position: usize,
        publication: &mut Publication,
        rows: Vec<Subscription>,
    ) -> Result<(), Reason> {
        let with_terms = |row| terms_of(&row, &publication.message).map(|terms| (row, terms));
        let mut sessions: Vec<_> = rows.into_iter().filter_map(with_terms).collect();
        merge_overlapping(&mut sessions, |row| row.session);
        let mut connected = BTreeMap::<NodeName, Vec<_>>::new();
        for (row, terms) in sessions {
            if terms.qos > 0 {
                self.to_queue.push_back(QueueCopy { row, terms, fallback: (position, Vec::new()) });
            } else if let Some(channel) = self.broker.sessions.channels.get(&row.client)? {
                connected.entry(channel.node).or_default().push((row.session, terms));
            }
        }
        connected
            .into_iter()
            .for_each(|(node, sessions)| self.send(&node, publication, Recipients::Sessions(sessions)));
        Ok(())
    }

    /// The members of each shared subscription, to be tried from the end: those that are connected first, at random.
    fn take_groups(
        &self,
        view: &ReadView,
        message: &Message,
        filters: &mut Vec<FilterRoute>,
        durable: &mut Vec<Subscription>,
    ) -> Result<Vec<Vec<Member>>, Reason> {
        let mut groups = BTreeMap::<_, Vec<Member>>::new();
        for FilterRoute { pattern, node, group, client } in
            filters.extract_if(.., |route| route.group.is_some())
        {
            let members = groups.entry((group.clone(), pattern.clone())).or_default();
            let node = view.member_name(node).cloned();
            members.extend(node.map(|node| Member::Transient(Interest { pattern, group, client }, node)));
        }
        for row in durable.extract_if(.., |row| row.group.is_some()) {
            if is_entitled(self.broker, &row, message)? {
                let node = self.broker.sessions.channels.get(&row.client)?.map(|channel| channel.node);
                let node = node.filter(|node| self.broker.forwarder.reaches(node));
                groups
                    .entry((row.group.clone(), row.pattern.clone()))
                    .or_default()
                    .push(Member::Durable(row, node));
            }
        }
        for members in groups.values_mut() {
            members.shuffle(&mut rand::rng());
            members.sort_by_cached_key(|member| match member {
                Member::Transient(..) => (true, true),
                Member::Durable(row, node) => {
                    (is_stalled(self.broker, row.session) == Ok(false), node.is_some())
                }
            });
        }
        Ok(groups.into_values().collect())
    }

    /// Tries members until one takes the message, or another broker has to answer.
    fn offer(&mut self, position: usize, publication: &mut Publication, mut members: Vec<Member>) {
        while let Some(member) = members.pop() {
            match member {
                Member::Transient(route, node) if node == *self.broker.node.name() => {
                    if dispatch(self.broker, &publication.message, Recipients::Member(route)) {
                        publication.is_sent = true;
                        return;
                    }
                }
                Member::Transient(route, node) => {
                    let message = Arc::clone(&publication.message);
                    let receipt = self
                        .broker
                        .forwarder
                        .send(&node, Envelope { message, to: Recipients::Member(route) });
                    return self.receipts.push_back((receipt, Some((position, members))));
                }
                Member::Durable(row, node) => match (terms_of(&row, &publication.message), node) {
                    (Some(terms), _) if terms.qos > 0 => {
                        return self.to_queue.push_back(QueueCopy {
                            row,
                            terms,
                            fallback: (position, members),
                        });
                    }
                    (Some(terms), Some(node)) => {
                        return self.send(
                            &node,
                            publication,
                            Recipients::Sessions(vec![(row.session, terms)]),
                        );
                    }
                    _ => {}
                },
            }
        }
        self.broker.counters.messages_dropped.add(Reason::NoMember, 1);
    }

    fn send(&mut self, node: &NodeName, publication: &mut Publication, to: Recipients) {
        publication.is_sent = true;
        if node == self.broker.node.name() {
            dispatch(self.broker, &publication.message, to);
        } else {
            let receipt =
                self.broker.forwarder.send(node, Envelope { message: Arc::clone(&publication.message), to });
            self.receipts.push_back((receipt, None));
        }
    }
}

/// Whether the session exists, and may have the message. Subscriptions outlast their session until the next sweep.
fn is_entitled(broker: &Broker, row: &Subscription, message: &Message) -> Result<bool, Reason> {
    let session = broker.sessions.stored.get(&row.client)?.filter(|session| session.id == row.session);
    Ok(session.is_some_and(|session| {
        broker.config.acl.allows(Action::Subscribe, &row.client, session.user.as_deref(), &message.topic)
    }))
}

fn terms_of(row: &Subscription, message: &Message) -> Option<Terms> {
    from_field::<Options>(&row.options)?.terms(message, &row.client)
}
