//! The parts of a running broker that its tasks share.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use rand::seq::IteratorRandom;
use tabularaft::services::Availability;
use tabularaft::{Node, ReadError, Record};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::access::acl::Action;
use crate::access::passwords::Passwords;
use crate::chunks::transactions;
use crate::clients::arrivals::ArrivalLine;
use crate::clients::client::Client;
use crate::clients::full_queues::FullQueues;
use crate::clients::jobs::Orphans;
use crate::clients::own_changes::OwnChanges;
use crate::clients::pending_wills::PendingWills;
use crate::clients::quota_breaches::QuotaBreaches;
use crate::clients::registry::Registry;
use crate::clock::ExpiryClock;
use crate::config::Config;
use crate::metrics::{Counters, Incident, Incidents, Party, Snapshot};
use crate::mqtt::message::Message;
use crate::mqtt::reason::Reason;
use crate::routing::broadcasts::Broadcasts;
use crate::routing::forwarder::Forwarder;
use crate::routing::inbox::Inbox;
use crate::routing::incoming::IncomingLinks;
use crate::routing::order::DeliveryOrder;
use crate::routing::registration::BrokerRegistration;
use crate::routing::route_writer::RouteWriter;
use crate::routing::service::{SERVER_REFERENCE, SERVICE};
use crate::stalls::StallDetector;
use crate::status::Status;
use crate::store::messages::{self, Write};
use crate::store::routes::Routes;
use crate::store::session_tables::SessionTables;
use crate::store::sessions::Sessions;
use crate::store::tables::{Channel, FilterRoute, Queued, Route, Session, Subscription};
use crate::trace::Tracer;
use crate::{runtime, store};

/// How many sessions begin at once, and how many end. The store puts their writes into common log entries, and no
/// other write waits behind more than these.
pub(crate) const SESSION_WRITES_MAX: usize = 512;

pub(crate) struct Broker {
    pub(crate) config: Config,
    pub(crate) node: Node,
    pub(crate) clock: ExpiryClock,
    pub(crate) routes: Routes,
    pub(crate) sessions: Sessions,
    pub(crate) route_writer: RouteWriter,
    pub(crate) forwarder: Forwarder,
    pub(crate) registration: BrokerRegistration,
    pub(crate) inbox: Inbox,
    pub(crate) incoming_links: IncomingLinks,
    pub(crate) order: DeliveryOrder,
    pub(crate) stalls: StallDetector,
    pub(crate) arrivals: ArrivalLine,
    pub(crate) own_changes: OwnChanges,
    pub(crate) clients: Registry,
    pub(crate) passwords: Passwords,
    pub(crate) status: Arc<Status>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) incidents: Incidents,
    pub(crate) tracer: Tracer,
    pub(crate) opening: Semaphore,
    pub(crate) closing: Semaphore,
    /// Orders this broker's queued messages. It starts at random, so that the keys of brokers differ.
    pub(crate) serial: AtomicU64,
    pub(crate) full_queues: FullQueues,
    pub(crate) broadcasts: Broadcasts,
    pub(crate) orphans: Arc<Orphans>,
    pub(crate) pending_wills: PendingWills,
    pub(crate) quota_breaches: QuotaBreaches,
    started_at: Instant,
}

impl Broker {
    /// The node must have the tables.
    pub(crate) fn new(
        config: Config,
        node: Node,
        passwords: Passwords,
        status: Arc<Status>,
    ) -> Result<Self, ReadError> {
        let (counters, orphans) = (Arc::<Counters>::default(), Arc::<Orphans>::default());
        Ok(Self {
            clock: ExpiryClock::default(),
            routes: Routes::open(&node)?,
            sessions: Sessions::open(&node)?,
            route_writer: RouteWriter::default(),
            forwarder: Forwarder::new(node.clone(), Arc::clone(&counters), Arc::clone(&orphans)),
            registration: BrokerRegistration::default(),
            inbox: Inbox::default(),
            incoming_links: IncomingLinks::default(),
            order: DeliveryOrder::default(),
            stalls: StallDetector::new(node.clone()),
            arrivals: ArrivalLine::default(),
            own_changes: OwnChanges::default(),
            clients: Registry::default(),
            tracer: Tracer::default(),
            opening: Semaphore::new(SESSION_WRITES_MAX),
            closing: Semaphore::new(SESSION_WRITES_MAX),
            serial: AtomicU64::new(runtime::random() >> 1),
            incidents: Incidents::default(),
            full_queues: FullQueues::default(),
            broadcasts: Broadcasts::default(),
            pending_wills: PendingWills::default(),
            quota_breaches: QuotaBreaches::default(),
            started_at: Instant::now(),
            config,
            node,
            passwords,
            status,
            counters,
            orphans,
        })
    }

    /// Commits in order, and in one transaction if that holds them.
    pub(crate) async fn commit(
        &self,
        holder: Option<&Channel>,
        tables: Option<SessionTables>,
        writes: &[Write],
    ) -> Result<(), Reason> {
        for chunk in transactions(writes) {
            // Boxed, since each idle connection would otherwise carry the room for it.
            Box::pin(self.status.unless_lost(messages::commit(&self.node, holder, tables, chunk))).await?;
        }
        Ok(())
    }

    pub(crate) fn allows(&self, client: &Client, action: Action, topic: &str) -> bool {
        self.config.acl.allows(action, &client.id, client.user.as_deref(), topic)
    }

    /// Whether the client may have a filter, or a message, with the group of a shared subscription.
    pub(crate) fn allows_reading(&self, client: &Client, group: Option<&str>, topic: &str) -> bool {
        self.config.acl.allows_reading(&client.id, client.user.as_deref(), group, topic)
    }

    /// Counts and logs messages that a subscriber does not get for want of room. The last of them was `message`.
    pub(crate) fn report_dropped(&self, subscriber: &str, message: &Message, reason: Reason, count: usize) {
        self.counters.messages_dropped.add(reason, count);
        let address = |client| self.clients.get(client).map(|client| client.address);
        let party = Party {
            client: Some(subscriber),
            user: None,
            address: address(subscriber),
            publisher: Some(&message.publisher),
            publisher_address: address(&message.publisher),
        };
        self.incidents.log(Incident::NotDelivered, reason, &party);
    }

    /// Disconnects all subscribers, since it is not known whose messages are lost.
    pub(crate) fn report_gap(&self, why: &str) {
        let clients = self.clients.all();
        if !clients.is_empty() {
            tracing::warn!(why, "the subscribers may have missed messages, and are disconnected");
        }
        clients.iter().for_each(|client| client.mailbox.report_gap());
    }

    /// To be called before messages are handed to clients. The caller may be the first task that runs after a stall.
    pub(crate) fn hold_messages_after_stall(&self) {
        if self.stalls.is_tick_overdue() {
            self.inbox.hold();
        }
    }

    pub(crate) fn is_banned(&self, client: &Client) -> Result<bool, ReadError> {
        let is_banned =
            |subject: String| store::access::is_banned(&self.node, &subject, self.clock.now().earliest_ms);
        client.ban_subjects().try_fold(false, |any, subject| Ok(any || is_banned(subject)?))
    }

    /// Another broker, for a client that this one sends away.
    pub(crate) fn server_reference(&self, reason: Reason) -> Option<String> {
        let peers = (reason == Reason::Moved).then(|| self.node.providers(SERVICE))?.ok()?.into_iter();
        let available =
            peers.filter(|peer| peer.state == Availability::Available && peer.node != *self.node.name());
        available.choose(&mut runtime::generator())?.metadata.remove(SERVER_REFERENCE)
    }

    pub(crate) fn snapshot(&self) -> Snapshot {
        Snapshot {
            ready: self.why_not_ready().is_none().into(),
            uptime_seconds: self.started_at.elapsed().as_secs(),
            connections: self.clients.len() as u64,
            subscriptions: self.route_writer.subscribers().len() as u64,
            cluster_connections: self.count::<Channel>(),
            cluster_sessions: self.count::<Session>(),
            cluster_subscriptions: self.count::<Subscription>(),
            cluster_routes: self.count::<Route>() + self.count::<FilterRoute>(),
            cluster_retained: self.node.view().and_then(|view| store::retained::count(&view)).unwrap_or(0),
            cluster_queued: self.count::<Queued>(),
            cluster_in_flight: store::messages::count_in_flight(&self.node).unwrap_or(0),
            applied_index: self.node.applied().0,
            ..Snapshot::of(&self.counters)
        }
    }

    /// 0 while the table is being loaded.
    pub(crate) fn count<R: Record>(&self) -> u64 {
        self.node.view().and_then(|view| view.table::<R>()?.count()).unwrap_or(0)
    }
}
