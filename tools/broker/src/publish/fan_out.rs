//! Hands the messages of one publisher to those who want them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use futures::FutureExt;
use tabularaft::{NodeName, ReadView};

use super::audience::{Audience, Group, Member, Scope, is_entitled};
use super::dispatch::{dispatch, dispatch_or_hold};
use super::queues::Queues;
use super::unconfirmed::UnconfirmedMessages;
use crate::broker::Broker;
use crate::bugs::Bug;
use crate::chunks::CHUNK_RECORDS;
use crate::config::PartitionPolicy;
use crate::mqtt::message::{Delivery, Message, Terms};
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::{QueuedStamp, Stamp};
use crate::routing::backlog::{IfUnreachable, Outcome};
use crate::routing::forwarder::Receipt;
use crate::routing::service::{Parcel, Recipients};
use crate::store::messages::{self, Write};
use crate::store::owed::OwedMessages;
use crate::store::tables::{InFlight, Subscription};

pub(crate) struct Publication {
    pub(crate) message: Arc<Message>,
    /// Why the publisher should not count on the message. One that has it beforehand is skipped.
    pub(crate) refusal: Option<Reason>,
    /// What goes into queues. The caller must commit it before it acknowledges.
    pub(crate) writes: Vec<Write>,
    /// A durable publisher's packet id of QoS 2. It is stored with the queued messages, so none is queued twice.
    pub(crate) packet_id: Option<Box<InFlight>>,
    pub(crate) stamp: Option<Stamp>,
    /// It has gone to a recipient that needs no queue.
    is_sent: bool,
    scope: Scope,
}

impl Publication {
    pub(crate) fn new(message: Arc<Message>, refusal: Option<Reason>) -> Self {
        Self { refusal, ..Self::within(message, Scope::All) }
    }

    pub(super) fn within(message: Arc<Message>, scope: Scope) -> Self {
        Self {
            message,
            refusal: None,
            writes: Vec::new(),
            packet_id: None,
            stamp: None,
            is_sent: false,
            scope,
        }
    }

    pub(crate) fn is_to_be_retained(&self) -> bool {
        self.message.retain && self.refusal.is_none()
    }

    pub(crate) fn take_writes(&mut self) -> impl Iterator<Item = Write> + use<> {
        std::mem::take(&mut self.writes)
            .into_iter()
            .chain(self.packet_id.take().map(|packet| Write::Track(*packet)))
    }

    pub(super) fn is_taken(&self) -> bool {
        self.is_sent || !self.writes.is_empty()
    }

    pub(super) fn stamped(self, stamp: Stamp) -> Self {
        Self { stamp: Some(stamp), ..self }
    }

    fn parcel(&self, to: Recipients) -> Parcel {
        Parcel { stamp: self.stamp, ..Parcel::new(&self.message, to) }
    }

    fn is_spare(&self) -> bool {
        matches!(self.scope, Scope::SpareJob(_) | Scope::LeftJob(_))
    }
}

/// Publishes messages for which no client waits. It retains none.
pub(crate) async fn publish_own(broker: &Broker, mut batch: Vec<Publication>) {
    while !batch.is_empty() {
        let routed = fan_out(broker, &mut batch, true, None, None).await;
        let count = routed.unwrap_or(batch.len());
        let writes: Vec<_> = batch.drain(..count).flat_map(|publication| publication.writes).collect();
        if let Err(reason) = routed.and(broker.commit(None, None, &writes).await) {
            broker.counters.messages_dropped.add(reason, count);
        }
    }
}

/// Hands over the first messages of a batch, and returns how many. By then all reachable brokers have
/// them. It stops at about [`CHUNK_RECORDS`] copies for durable sessions, and at a message of QoS 0 that would overtake
/// such a copy. The caller commits the copies before it continues.
///
/// With `unconfirmed`, messages of QoS 0 are only on their way, as long as their links have room. With `owed`, the batch is
/// committed, and a message that is not owed any more gets the refusal [`Reason::TakenOver`].
pub(crate) async fn fan_out(
    broker: &Broker,
    batch: &mut [Publication],
    can_write: bool,
    unconfirmed: Option<&UnconfirmedMessages>,
    owed: Option<&OwedMessages<'_>>,
) -> Result<usize, Reason> {
    broker.hold_messages_after_stall();
    let mut fan_out = FanOut {
        broker,
        can_write,
        unconfirmed,
        owed,
        fullest_link: None,
        has_kept: false,
        receipts: VecDeque::new(),
        to_queue: VecDeque::new(),
    };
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
        if let Some((receipt, offer)) = fan_out.receipts.pop_front() {
            fan_out.settle(receipt.await.unwrap_or(Outcome::Kept), offer, batch);
        } else if let Some(copy) = fan_out.to_queue.pop_front() {
            if let Some(unconfirmed) = unconfirmed {
                Box::pin(unconfirmed.until_confirmed()).await;
            }
            let publication = batch.get_mut(copy.position).expect("it is a position of this batch");
            Box::pin(fan_out.enqueue(&mut queues, copy, publication)).await?;
        } else {
            break;
        }
    }

    if let Some(unconfirmed) = unconfirmed {
        *unconfirmed.fullest_link.lock() = fan_out.fullest_link.take().map(|(node, _)| node);
    }
    broker.inbox.until_room().await;
    if fan_out.has_kept {
        Box::pin(announce_backlogs(broker, owed.is_some())).await?;
    }

    // One abandoned session must not make publishers repeat what all others have.
    for publication in batch.iter_mut().take(routed) {
        let is_kept = publication.is_taken() || publication.message.retain;
        publication.refusal.take_if(|reason| *reason == Reason::QueueFull && is_kept);
    }
    Ok(routed)
}

/// A message that is only kept is not acknowledged before its subscribers would learn of its loss.
async fn announce_backlogs(broker: &Broker, is_committed: bool) -> Result<(), Reason> {
    let announced = broker.registration.announce_backlogs(&broker.node, &broker.forwarder);
    if is_committed {
        announced.await;
        return Ok(());
    }

    match broker.status.unless_lost(announced.map(Ok::<_, Reason>)).await {
        Err(_) if broker.status.policy == PartitionPolicy::ServeLocal => Ok(()),
        outcome => outcome,
    }
}

/// A job for a member on another broker.
struct JobOffer {
    /// That of the message in its batch.
    position: usize,
    member: (Recipients, NodeName),
    if_unreachable: IfUnreachable,
    /// The members that have not been tried.
    others: Group,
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
    can_write: bool,
    unconfirmed: Option<&'a UnconfirmedMessages>,
    owed: Option<&'a OwedMessages<'a>>,
    /// With the bytes for which it had room.
    fullest_link: Option<(NodeName, usize)>,
    /// A message waits for an unreachable broker, or has found no room there.
    has_kept: bool,
    receipts: VecDeque<(Receipt, Option<Box<JobOffer>>)>,
    to_queue: VecDeque<QueueCopy>,
}

impl FanOut<'_> {
    fn route(&mut self, position: usize, publication: &mut Publication) -> Result<(), Reason> {
        let (broker, view) = (self.broker, self.broker.node.view()?);
        if let Some(owed) = self.owed
            && !owed.contains(&view, &publication.message)?
        {
            publication.refusal = Some(Reason::TakenOver);
            return Ok(());
        }

        let Audience { here, nodes, sessions, groups } =
            Audience::of(broker, &view, &publication.message, &publication.scope)?;
        if let Some(stamp) = &mut publication.stamp {
            stamp.routed_at = view.logical_time();
        }
        groups.into_iter().for_each(|group| self.offer(position, publication, group));
        if here {
            dispatch_or_hold(broker, publication.parcel(Recipients::Subscribers), None);
        }
        publication.is_sent |= !nodes.is_empty();
        for node in nodes.into_iter().filter(|node| *node != broker.node.name()) {
            self.send(node, publication, publication.parcel(Recipients::Subscribers));
        }
        self.serve_sessions(&view, position, publication, sessions)
    }

    async fn enqueue(
        &mut self,
        queues: &mut Queues<'_>,
        QueueCopy { position, row, terms, others }: QueueCopy,
        publication: &mut Publication,
    ) -> Result<(), Reason> {
        let (broker, message) = (self.broker, Arc::clone(&publication.message));
        if self.can_write && queues.reserve(row.session, &row.client, &message).await? {
            let share = others.map(|group| group.share);
            let cluster_id = broker.node.cluster_id()?;
            let stamp = publication.stamp.map(|stamp| QueuedStamp::new(stamp, cluster_id));
            publication.writes.push(queues.write(row.session, Delivery { message, terms, share }, stamp));
        } else if let Some(others) =
            others.filter(|others| !others.members.is_empty() || others.unreachable.is_some())
        {
            self.offer(position, publication, others);
        } else if !publication.is_spare() && is_entitled(broker, &row, &message)? {
            let reason = if self.can_write { Reason::QueueFull } else { Reason::Unavailable };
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
            let parcel = Parcel { after, ..publication.parcel(Recipients::Sessions(sessions)) };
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
            if node != *self.broker.node.name() {
                let if_unreachable = IfUnreachable::GiveBack;
                return self.send_job(
                    publication,
                    JobOffer { position, member: (to, node), if_unreachable, others: group },
                );
            }

            let parcel = Parcel { share: Some(Arc::clone(&group.share)), ..publication.parcel(to) };
            if dispatch(self.broker, parcel, None) {
                publication.is_sent = true;
                return;
            }
        }

        let if_unreachable = self.if_unreachable(publication);
        match group.unreachable.take() {
            _ if publication.is_spare() => {}
            Some(member) if if_unreachable == IfUnreachable::Keep => {
                self.send_job(publication, JobOffer { position, member, if_unreachable, others: group });
            }
            _ => self.broker.counters.messages_dropped.add(Reason::NoMember, 1),
        }
    }

    fn send_job(&mut self, publication: &Publication, offer: JobOffer) {
        let (to, node) = &offer.member;
        let parcel =
            Parcel { share: Some(Arc::clone(&offer.others.share)), ..publication.parcel(to.clone()) };
        let (receipt, _) = self.forward(node, parcel, offer.if_unreachable);
        self.receipts.push_back((receipt, Some(Box::new(offer))));
    }

    fn send(&mut self, node: &NodeName, publication: &Publication, parcel: Parcel) {
        if node == self.broker.node.name() {
            dispatch_or_hold(self.broker, parcel, None);
            return;
        }

        let (receipt, has_room) = self.forward(node, parcel, self.if_unreachable(publication));
        // The next retained message of the topic may come from another broker, and waits only for this fan-out.
        let needs_receipt = publication.message.qos > 0 || publication.message.retain || !self.can_write;
        match self.unconfirmed {
            Some(unconfirmed) if has_room && !needs_receipt => unconfirmed.note(node, receipt),
            _ => self.receipts.push_back((receipt, None)),
        }
    }

    /// Also returns whether the link has room left.
    fn forward(&mut self, node: &NodeName, parcel: Parcel, if_unreachable: IfUnreachable) -> (Receipt, bool) {
        let (receipt, room_bytes) = self.broker.forwarder.send(node, parcel, if_unreachable);
        if self.fullest_link.as_ref().is_none_or(|(_, least)| room_bytes < *least) {
            self.fullest_link = Some((node.clone(), room_bytes));
        }
        (receipt, room_bytes > 0)
    }

    /// Under `serve-local`, QoS 0 stays on this side of a partition. Such a message may ask to be retained, and is not.
    fn if_unreachable(&self, publication: &Publication) -> IfUnreachable {
        if (self.can_write && !Bug::BacklogLacksQos0.is_back()) || publication.message.qos > 0 {
            IfUnreachable::Keep
        } else {
            IfUnreachable::GiveBack
        }
    }

    fn settle(&mut self, outcome: Outcome, offer: Option<Box<JobOffer>>, batch: &mut [Publication]) {
        self.has_kept |= outcome == Outcome::Kept;
        match offer {
            Some(offer) => self.settle_job(outcome, *offer, batch),
            None if outcome == Outcome::Unreachable => {
                self.broker.counters.messages_dropped.add(Reason::NodeUnreachable, 1);
            }
            None => {}
        }
    }

    fn settle_job(&mut self, outcome: Outcome, offer: JobOffer, batch: &mut [Publication]) {
        let JobOffer { position, member, if_unreachable, others } = offer;
        let publication = batch.get_mut(position).expect("it is a position of this batch");
        match (outcome, if_unreachable) {
            (Outcome::Taken, _) | (Outcome::Kept, IfUnreachable::Keep) => publication.is_sent = true,
            // Without an answer the member may have the message, and only QoS 1 allows it twice.
            (Outcome::Kept, _) if publication.message.qos != 1 => publication.is_sent = true,
            (Outcome::Refused, _) => self.offer(position, publication, others),
            (_, IfUnreachable::GiveBack) => {
                self.offer(position, publication, Group { unreachable: Some(member), ..others });
            }
            (Outcome::Unreachable, IfUnreachable::Keep) => {
                self.has_kept = true;
                self.broker.counters.messages_dropped.add(Reason::NodeUnreachable, 1);
                publication.refusal = Some(Reason::QueueFull);
            }
        }
    }
}
