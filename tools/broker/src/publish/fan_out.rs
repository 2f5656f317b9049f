//! Finds who wants the messages of one publisher, and hands them over.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rand::seq::SliceRandom;
use tabularaft::NodeName;

use super::dispatch::dispatch;
use crate::broker::Broker;
use crate::clock;
use crate::mqtt::message::{Delivery, Message, Options, Terms, Will, from_field, merge_overlapping};
use crate::reason::Reason;
use crate::routing::forwarder::Receipt;
use crate::routing::service::{Envelope, Recipients};
use crate::store::messages::{self, Write};
use crate::store::routes::Matches;
use crate::store::tables::{FilterRoute, Subscription};

pub(crate) struct Publication {
    pub(crate) message: Arc<Message>,
    /// Why the message was not published, or did not reach a durable session. One that has it beforehand is skipped.
    pub(crate) refusal: Option<Reason>,
}

/// Returns when retained messages are committed, and the mailboxes on all reachable brokers have theirs. What goes into
/// queues is added to `writes`, which the caller must commit before it acknowledges.
pub(crate) async fn publish(
    broker: &Broker,
    batch: &mut [Publication],
    writes: &mut Vec<Write>,
) -> Result<(), Reason> {
    let makes_promises = batch.iter().any(|Publication { message, .. }| message.qos > 0 || message.retain);
    let can_write = makes_promises && broker.status.can_write().await?;
    // This comes before the look-up, so a client that subscribes meanwhile gets the message one way or the other.
    let mut retained = Vec::new();
    for Publication { message, refusal } in
        batch.iter_mut().filter(|one| one.message.retain && one.refusal.is_none())
    {
        if can_write {
            retained.push(Write::Retain(Arc::clone(message)));
        } else {
            broker.counters.messages_dropped.add(Reason::Unavailable, 1);
            *refusal = (message.qos > 0).then_some(Reason::Unavailable);
        }
    }
    broker.commit(None, &retained).await?;

    let (queue_sizes, receipts) = Default::default();
    let mut fan_out = FanOut { broker, can_write, writes, queue_sizes, receipts };
    for (position, publication) in batch.iter_mut().enumerate().filter(|(_, one)| one.refusal.is_none()) {
        fan_out.route(position, publication)?;
    }
    while let Some((receipt, shared)) = fan_out.receipts.pop_front() {
        let answer = receipt.await;
        let Some((position, others)) = shared else { continue };
        let publication = batch.get_mut(position).expect("it is a position of this batch");
        // Without an answer the member may have the message, and only QoS 1 allows it twice.
        if answer.map_or(publication.message.qos == 1, |is_taken| !is_taken) {
            fan_out.offer(position, publication, others);
        }
    }
    Ok(())
}

/// Publishes messages for which no client waits.
pub(crate) async fn publish_own(broker: &Broker, messages: Vec<Message>) {
    let publication = |message| Publication { message: Arc::new(message), refusal: None };
    let (mut batch, mut writes): (Vec<_>, _) = (messages.into_iter().map(publication).collect(), Vec::new());
    let published = publish(broker, &mut batch, &mut writes).await;
    if let Err(reason) = published.and(broker.commit(None, &writes).await) {
        broker.counters.messages_dropped.add(reason, batch.len());
    }
}

pub(crate) async fn publish_wills(broker: &Broker, wills: Vec<Will>) {
    broker.counters.wills_published.add(wills.len());
    let expiry = |seconds| clock::after(clock::unix_ms(), seconds);
    let message = |will: Will| Message { expires_at_ms: will.expiry_s.map(expiry), ..will.message };
    publish_own(broker, wills.into_iter().map(message).collect()).await;
}

/// A member of a shared subscription.
enum Member {
    Transient(FilterRoute),
    /// With its node, if it is connected.
    Durable(Subscription, Option<NodeName>),
}

/// The position of a message in its batch, and the members that have not been tried.
type Fallback = (usize, Vec<Member>);

struct FanOut<'a> {
    broker: &'a Broker,
    can_write: bool,
    writes: &'a mut Vec<Write>,
    /// Messages and bytes by session, with those in `writes`.
    queue_sizes: BTreeMap<u64, (u64, u64)>,
    receipts: VecDeque<(Receipt, Option<Fallback>)>,
}

impl FanOut<'_> {
    fn route(&mut self, position: usize, publication: &mut Publication) -> Result<(), Reason> {
        let Matches { exact, mut filters, mut durable } =
            self.broker.routes.lookup(&publication.message.topic)?;
        for members in self.take_groups(&mut filters, &mut durable)? {
            self.offer(position, publication, members);
        }
        // The subscribers here need no route, so they are served also without a quorum.
        dispatch(self.broker, &publication.message, Recipients::Subscribers);
        let nodes = exact.iter().map(|route| &route.node).chain(filters.iter().map(|route| &route.node));
        let mut others: Vec<_> = nodes.filter(|node| *node != self.broker.node.name()).collect();
        others.sort_unstable();
        others.dedup();
        others.into_iter().for_each(|node| self.send(node, &publication.message, Recipients::Subscribers));
        self.serve_sessions(publication, &durable)
    }

    fn serve_sessions(
        &mut self,
        publication: &mut Publication,
        subscriptions: &[Subscription],
    ) -> Result<(), Reason> {
        let Publication { message, refusal } = publication;
        let mut sessions: Vec<_> =
            subscriptions.iter().filter_map(|row| Some((row, terms_of(row, message)?))).collect();
        merge_overlapping(&mut sessions, |row| row.session);
        let mut connected = BTreeMap::<NodeName, Vec<_>>::new();
        for (row, terms) in sessions {
            if terms.qos == 0 {
                if let Some(channel) = self.broker.sessions.channels.get(&row.client)? {
                    connected.entry(channel.node).or_default().push((row.session, terms));
                }
            } else if let Err(reason) = self.enqueue(row.session, message, terms)
                && self.has_session(row)?
            {
                self.broker.counters.messages_dropped.add(reason, 1);
                *refusal = Some(reason);
            }
        }
        connected
            .into_iter()
            .for_each(|(node, sessions)| self.send(&node, message, Recipients::Sessions(sessions)));
        Ok(())
    }

    /// The members of each shared subscription, to be tried from the end: those that are connected first, at random.
    fn take_groups(
        &self,
        filters: &mut Vec<FilterRoute>,
        durable: &mut Vec<Subscription>,
    ) -> Result<Vec<Vec<Member>>, Reason> {
        let mut groups = BTreeMap::<_, Vec<Member>>::new();
        for route in filters.extract_if(.., |route| route.group.is_some()) {
            groups
                .entry((route.group.clone(), route.pattern.clone()))
                .or_default()
                .push(Member::Transient(route));
        }
        for row in durable.extract_if(.., |row| row.group.is_some()) {
            if self.has_session(&row)? {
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
            members.sort_by_key(|member| !matches!(member, Member::Durable(_, None)));
        }
        Ok(groups.into_values().collect())
    }

    /// Tries members until one takes the message, or another broker has to answer.
    fn offer(&mut self, position: usize, publication: &mut Publication, mut members: Vec<Member>) {
        let (message, mut refusal) = (&publication.message, None);
        while let Some(member) = members.pop() {
            let is_taken = match member {
                Member::Transient(route) if route.node == *self.broker.node.name() => {
                    dispatch(self.broker, message, Recipients::Member(route))
                }
                Member::Transient(route) => {
                    let (node, to) = (route.node.clone(), Recipients::Member(route));
                    let receipt =
                        self.broker.forwarder.send(&node, Envelope { message: Arc::clone(message), to });
                    self.receipts.push_back((receipt, Some((position, members))));
                    return;
                }
                Member::Durable(row, node) => match (terms_of(&row, message), node) {
                    (Some(terms), _) if terms.qos > 0 => {
                        refusal = self.enqueue(row.session, message, terms).err();
                        refusal.is_none()
                    }
                    (Some(terms), Some(node)) => {
                        self.send(&node, message, Recipients::Sessions(vec![(row.session, terms)]));
                        true
                    }
                    _ => false,
                },
            };
            if is_taken {
                return;
            }
        }
        self.broker.counters.messages_dropped.add(refusal.unwrap_or(Reason::NoMember), 1);
        publication.refusal = publication.refusal.or(refusal);
    }

    fn send(&mut self, node: &NodeName, message: &Arc<Message>, to: Recipients) {
        if node == self.broker.node.name() {
            dispatch(self.broker, message, to);
        } else {
            let receipt = self.broker.forwarder.send(node, Envelope { message: Arc::clone(message), to });
            self.receipts.push_back((receipt, None));
        }
    }

    /// Publishers do not wait for each other, so together they may exceed the limit by one batch each.
    fn enqueue(&mut self, session: u64, message: &Arc<Message>, terms: Terms) -> Result<(), Reason> {
        if !self.can_write {
            return Err(Reason::Unavailable);
        }
        let known = self.queue_sizes.get(&session).copied();
        let size = known.map_or_else(|| messages::queue_size(&self.broker.node, session), Ok)?;
        let ((count, bytes), limits) =
            (self.queue_sizes.entry(session).or_insert(size), &self.broker.config.limits);
        if *count >= limits.queue_messages_max.into() || *bytes >= limits.queue_bytes_max.into() {
            return Err(Reason::QueueFull);
        }
        *count += 1;
        *bytes += message.bytes() as u64;
        let serial = self.broker.serial.fetch_add(1, Ordering::Relaxed);
        self.writes.push(Write::Enqueue {
            session,
            serial,
            delivery: Delivery { message: Arc::clone(message), terms },
        });
        Ok(())
    }

    /// The subscriptions of a session that has ended stay until the next sweep.
    fn has_session(&self, row: &Subscription) -> Result<bool, Reason> {
        Ok(self.broker.sessions.stored.get(&row.client)?.is_some_and(|session| session.id == row.session))
    }
}

fn terms_of(row: &Subscription, message: &Message) -> Option<Terms> {
    from_field::<Options>(&row.options)?.terms(message, &row.client)
}
