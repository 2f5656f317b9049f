//! Who is to get a message, according to one view of the tables.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use rand::seq::SliceRandom;
use tabularaft::{NodeName, ReadView};

use super::queues::is_stalled;
use crate::broker::Broker;
use crate::mqtt::message::{Message, Options, Terms, from_field, merge_overlapping};
use crate::mqtt::reason::Reason;
use crate::mqtt::topic::{Filter, Interest};
use crate::routing::service::Recipients;
use crate::runtime;
use crate::store::routes::Matches;
use crate::store::tables::{FilterRoute, Subscription};

/// For which of its subscribers a message is.
pub(super) enum Scope {
    All,
    /// A will, for those who do not have it yet.
    Rest(Box<Served>),
    /// A job whose member is gone.
    Job(Arc<Filter>),
    /// A stored job whose session is away, or has left the group. It stays there unless a connected member takes it.
    SpareJob(Arc<Filter>),
    /// A job from the mailbox of a client that has left the group. It returns there unless a connected member takes it.
    LeftJob(Arc<Filter>),
}

#[derive(Default)]
pub(super) struct Served {
    pub(super) sessions: HashSet<u64>,
    pub(super) shares: HashSet<Arc<Filter>>,
    /// The transient subscribers on this node.
    pub(super) here: bool,
}

/// A member of a shared subscription.
pub(super) enum Member {
    Transient(Interest, NodeName),
    /// With its node, if it is connected. If its queue would take the job, that node must be reachable.
    Durable(Subscription, Terms, Option<NodeName>),
}

/// A shared subscription. Its members are to be tried from the end.
pub(super) struct Group {
    pub(super) share: Arc<Filter>,
    pub(super) members: Vec<Member>,
    /// A member whose broker is unreachable. The job is kept for that member if no other member takes the job.
    pub(super) unreachable: Option<(Recipients, NodeName)>,
}

#[derive(Default)]
pub(super) struct Audience<'v> {
    /// Whether it is for the transient subscribers on this node. They need no route, so they are served without a quorum.
    pub(super) here: bool,
    /// The nodes with transient subscribers, this one included.
    pub(super) nodes: Vec<&'v NodeName>,
    /// Each durable session once.
    pub(super) sessions: Vec<(Subscription, Terms)>,
    pub(super) groups: Vec<Group>,
}

impl<'v> Audience<'v> {
    pub(super) fn of(
        broker: &Broker,
        view: &'v ReadView,
        message: &Message,
        scope: &Scope,
    ) -> Result<Self, Reason> {
        let Matches { exact, mut filters, mut durable } = broker.routes.lookup(view, &message.topic)?;
        let mut groups = take_groups(broker, view, message, &mut filters, &mut durable)?;
        if let Scope::Job(share) | Scope::SpareJob(share) | Scope::LeftJob(share) = scope {
            let group = groups.into_iter().find(|group| group.share == *share);
            let mut members = group.map(|group| group.members).unwrap_or_default();
            members.retain(|member| match (scope, member) {
                // The member may return before the move is committed, and a mailbox cannot give the job back.
                (Scope::SpareJob(_), Member::Transient(..)) => message.qos < 2,
                (Scope::LeftJob(_), Member::Durable(_, _, node)) => node.is_some(),
                (Scope::SpareJob(_), Member::Durable(_, terms, node)) => {
                    node.is_some() && (message.qos < 2 || terms.qos > 0)
                }
                _ => true,
            });
            return Ok(Self {
                groups: vec![Group { share: Arc::clone(share), members, unreachable: None }],
                ..Self::default()
            });
        }
        let nodes = exact.into_iter().chain(filters.iter().map(|route| route.node));
        let mut nodes: Vec<_> = nodes.filter_map(|node| view.member_name(node)).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let with_terms = |row| terms_of(&row, message).map(|terms| (row, terms));
        let mut sessions: Vec<_> = durable.into_iter().filter_map(with_terms).collect();
        merge_overlapping(&mut sessions, |row| row.session);
        let mut here = true;
        if let Scope::Rest(served) = scope {
            sessions.retain(|(row, _)| !served.sessions.contains(&row.session));
            groups.retain(|group| !served.shares.contains(&group.share));
            here = !served.here;
        }
        Ok(Self { here, nodes, sessions, groups })
    }
}

/// Members that are connected come first, at random.
fn take_groups(
    broker: &Broker,
    view: &ReadView,
    message: &Message,
    filters: &mut Vec<FilterRoute>,
    durable: &mut Vec<Subscription>,
) -> Result<Vec<Group>, Reason> {
    let mut groups = BTreeMap::<_, Vec<Member>>::new();
    for FilterRoute { pattern, node, group, client } in filters.extract_if(.., |route| route.group.is_some())
    {
        let members = groups.entry(Filter { pattern: pattern.clone(), group: group.clone() }).or_default();
        let node = view.member_name(node).cloned();
        members.extend(node.map(|node| Member::Transient(Interest { pattern, group, client }, node)));
    }
    for row in durable.extract_if(.., |row| row.group.is_some()) {
        if let Some(terms) = terms_of(&row, message)
            && is_entitled(broker, &row, message)?
        {
            let node = broker.sessions.channels.get(&row.client)?.map(|channel| channel.node);
            let node = node.filter(|node| terms.qos == 0 || broker.forwarder.reaches(node));
            let members = groups.entry(Filter { pattern: row.pattern.clone(), group: row.group.clone() });
            members.or_default().push(Member::Durable(row, terms, node));
        }
    }
    for members in groups.values_mut() {
        members.shuffle(&mut runtime::generator());
        members.sort_by_cached_key(|member| match member {
            Member::Transient(..) => (true, true),
            Member::Durable(row, _, node) => (is_stalled(broker, row.session) == Ok(false), node.is_some()),
        });
    }
    Ok(groups
        .into_iter()
        .map(|(share, members)| Group { share: Arc::new(share), members, unreachable: None })
        .collect())
}

/// Whether the session exists, and may have the message. Subscriptions outlast their session until the next sweep.
pub(super) fn is_entitled(broker: &Broker, row: &Subscription, message: &Message) -> Result<bool, Reason> {
    let session = broker.sessions.stored.get(&row.client)?.filter(|session| session.id == row.session);
    Ok(session.is_some_and(|session| {
        broker.config.acl.allows_reading(
            &row.client,
            session.user.as_deref(),
            row.group.as_deref(),
            &message.topic,
        )
    }))
}

fn terms_of(row: &Subscription, message: &Message) -> Option<Terms> {
    from_field::<Options>(&row.options)?.terms(message, &row.client)
}
