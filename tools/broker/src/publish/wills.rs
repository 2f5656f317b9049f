//! A will, from its session to its subscribers.
//!
//! The transaction that takes it also retains it and queues it, so no failure loses those copies. Subscribers without a
//! queue get it afterwards.

use std::sync::Arc;

use tabularaft::{LogIndex, Transacted, TransactionError};

use super::audience::{Audience, Member, Scope, Served};
use super::committed::fan_out_committed;
use super::fan_out::Publication;
use super::queues::Queues;
use crate::broker::Broker;
use crate::chunks::{CHUNK_BYTES, CHUNK_RECORDS};
use crate::mqtt::message::{Delivery, Message};
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::{QueuedStamp, Stamp};
use crate::routing::broadcasts::OwnBroadcast;
use crate::status::Quorum;
use crate::store::messages::Write;
use crate::store::owed::{Claim, OwedMessages};
use crate::store::sessions::{SessionUpdate, TakenWill, WillPlan};
use crate::store::tables::Session;

/// A change of a session that is committed.
#[must_use = "it may have a will to publish"]
pub(crate) struct Updated<'a> {
    pub(crate) session: Option<u64>,
    broker: &'a Broker,
    holder: Option<u64>,
    index: LogIndex,
    will: Option<TakenWill>,
    served: Served,
    broadcast: Option<OwnBroadcast<'a>>,
}

/// As [`Sessions::update`](crate::store::sessions::Sessions::update), with the copies of the will that `change` takes.
pub(crate) async fn update_session<'a>(
    broker: &'a Broker,
    (client, holder): (&str, Option<u64>),
    releases: bool,
    change: impl Fn(&mut Option<Session>) -> Option<Arc<Message>>,
) -> Result<Updated<'a>, TransactionError> {
    let expected = broker.sessions.stored.get(client).ok().and_then(|mut session| change(&mut session));
    let broadcast = expected
        .as_ref()
        .filter(|will| will.retain)
        .map(|_| broker.broadcasts.begin(&broker.node, &broker.clock));
    let mut plan = WillPlan {
        expected,
        copies: Vec::new(),
        broadcast: broadcast.as_ref().map(|own| own.broadcast.clone()),
    };
    if let Some(will) = &plan.expected {
        // The fan-out serves all who have no copy.
        plan.copies = Box::pin(queue_copies(broker, will)).await.unwrap_or_default();
    }
    let Transacted { value: SessionUpdate { session, is_changed, will }, index, .. } =
        broker.sessions.update((client, holder), releases, change, &plan).await?;
    if let Some(session) = session.as_ref().filter(|_| is_changed) {
        broker.own_changes.note_written(&broker.sessions, session);
    }

    let mut served = Served::default();
    for copy in plan.copies.into_iter().filter(|_| will.as_ref().is_some_and(|will| will.is_queued)) {
        match copy {
            Write::Enqueue { delivery: Delivery { share: Some(share), .. }, .. } => {
                served.shares.insert(share)
            }
            Write::Enqueue { session, .. } => served.sessions.insert(session),
            _ => continue,
        };
    }
    broker.counters.wills_published.add(usize::from(will.is_some()));
    Ok(Updated { session: session.map(|session| session.id), broker, holder, index, will, served, broadcast })
}

impl Updated<'_> {
    /// The transient subscribers on this node have the will already.
    pub(crate) fn served_here(mut self, here: bool) -> Self {
        self.served.here = here;
        self
    }

    /// Hands the will to all who do not have it, unless a later connection of its client may have published by now.
    pub(crate) async fn publish_will(self) {
        let Self { broker, holder, index, will, served, broadcast, .. } = self;
        let Some(TakenWill { message, replaced, .. }) = will else { return };
        // The commit may be the first sign that a lost quorum is back.
        broker.status.until(Quorum::Present).await;
        if let Some(own) = &broadcast {
            own.follow(replaced.into_iter().collect(), &broker.node, &broker.forwarder).await;
        }

        let owed = OwedMessages {
            client: &message.publisher,
            claim: Claim::Uncontested(holder),
            broadcast: broadcast.as_ref().map(|own| &own.broadcast),
            session_tables: None,
        };
        let publication = Publication::within(Arc::clone(&message), Scope::Rest(Box::new(served)))
            .stamped(Stamp::at(index, true));
        // No publisher waits for the outcome, and the fan-out counts what it drops.
        let _ = Box::pin(fan_out_committed(broker, &mut [publication], &owed, None)).await;
    }
}

/// The copies for durable sessions that have room, as far as one transaction holds them.
async fn queue_copies(broker: &Broker, will: &Arc<Message>) -> Result<Vec<Write>, Reason> {
    let Audience { sessions, groups, .. } = Audience::of(broker, &broker.node.view()?, will, &Scope::All)?;
    let members = groups.into_iter().filter_map(|mut group| match group.members.pop()? {
        Member::Durable(row, terms, _) => Some((row, terms, Some(group.share))),
        Member::Transient(..) => None,
    });
    let wanted: Vec<_> = sessions.into_iter().map(|(row, terms)| (row, terms, None)).chain(members).collect();
    let stamp = QueuedStamp::of_will(broker.node.applied(), broker.node.cluster_id()?);
    // The transaction also has the session, and the retained copy.
    let (mut queues, mut copies, mut bytes) = (Queues::new(broker), Vec::new(), 0);
    for (row, terms, share) in wanted {
        let delivery = Delivery { message: Arc::clone(will), terms, share };
        if bytes + delivery.bytes() > CHUNK_BYTES || copies.len() >= CHUNK_RECORDS {
            break;
        }
        if delivery.terms.qos > 0 && queues.reserve(row.session, &row.client, will).await? {
            bytes += delivery.bytes();
            copies.push(queues.write(row.session, delivery, Some(stamp)));
        }
    }
    Ok(copies)
}
