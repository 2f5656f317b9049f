//! The rows of each listing, in the order of `Kind::columns`. These functions scan, so they run on a blocking thread.

use std::sync::Arc;

use tabularaft::{NodeName, ReadError, ReadView, Record};

use super::listing::{Cell, Kind, Listing, Query};
use crate::broker::Broker;
use crate::listener::Listener;
use crate::mqtt::message::{Message, Options, from_field};
use crate::mqtt::packet::{NEVER, Version};
use crate::store::messages::count_in_flight_of;
use crate::store::routes::exact_routes;
use crate::store::tables::{Ban, Channel, FilterRoute, Queued, Retained, Route, Session, Subscription, User};

/// Adds a row. The cells after the first are evaluated only if the listing wants it.
macro_rules! row {
    ($listing:expr, $query:expr; $first:expr, $($cell:expr),+) => {
        if $listing.wants($query, $first) {
            $listing.add($query, vec![Cell::Text($first.to_string()), $(Cell::from($cell)),+]);
        }
    };
}

/// Whether each broker has rows of its own.
pub(super) fn is_spread(kind: Kind) -> bool {
    matches!(kind, Kind::Clients | Kind::Subscriptions | Kind::Listeners)
}

/// What only this broker knows.
pub(super) fn local(broker: &Broker, listeners: &[Arc<Listener>], query: &Query) -> Listing {
    let (mut listing, node) = (Listing::default(), broker.node.name().as_str());
    match query.kind {
        Kind::Clients => broker.clients.all().iter().for_each(|client| {
            let version = if client.version == Version::V5 { "5" } else { "3.1.1" };
            row!(listing, query; &client.id, node, client.user.as_deref(), &*client.address.to_string(), version,
                client.connected_at.elapsed().as_secs(), client.mailbox.len() as u64);
        }),
        Kind::Subscriptions => {
            for (pattern, group, (client, options)) in broker.route_writer.subscribers().all() {
                row!(listing, query; pattern, group, &*client.id, node, u64::from(options.qos), false);
            }
        }
        Kind::Listeners => listeners.iter().for_each(|port| {
            row!(listing, query; node, &*port.url(), port.connections() as u64, port.connections_max as u64);
        }),
        _ => {}
    }
    listing
}

/// What the tables have.
pub(super) fn stored(broker: &Broker, query: &Query) -> Result<Listing, ReadError> {
    let mut scan = Scan {
        view: broker.node.view()?,
        now_ms: broker.clock.now().earliest_ms,
        query,
        listing: Listing::default(),
    };
    match query.kind {
        Kind::Clients | Kind::Listeners => {}
        Kind::Sessions => scan.sessions()?,
        Kind::Subscriptions => scan.subscriptions()?,
        Kind::Routes => scan.routes()?,
        Kind::Topics => scan.topics()?,
        Kind::Retained => scan.retained()?,
        Kind::Users => scan.users(broker)?,
        Kind::Bans => scan.bans()?,
    }
    Ok(scan.listing)
}

struct Scan<'a> {
    view: ReadView,
    now_ms: u64,
    query: &'a Query,
    listing: Listing,
}

impl Scan<'_> {
    fn sessions(&mut self) -> Result<(), ReadError> {
        let Self { view, now_ms, query, listing } = self;
        each(view, |Session { client, id, user, expiry_s, will, offline_since_ms, .. }| {
            row!(listing, query; &client, node_of(view, &client)?, user.as_deref(),
                (expiry_s != NEVER).then_some(u64::from(expiry_s)),
                offline_since_ms.map(|since_ms| now_ms.saturating_sub(since_ms) / 1_000),
                view.table::<Subscription>()?.index("session").value(id).count()?,
                view.table::<Queued>()?.scan().leading(id..=id).count()?,
                count_in_flight_of(view, id)?,
                will.is_some());
            Ok(())
        })
    }

    fn subscriptions(&mut self) -> Result<(), ReadError> {
        let Self { view, query, listing, .. } = self;
        each(view, |Subscription { pattern, session, group, client, options, .. }| {
            // Those of a session that has ended stay until the next sweep.
            if view.table::<Session>()?.get(&client)?.is_some_and(|current| current.id == session) {
                row!(listing, query; &pattern, group.as_deref(), &*client, node_of(view, &client)?,
                    from_field::<Options>(&options).map(|options| u64::from(options.qos)), true);
            }
            Ok(())
        })
    }

    fn routes(&mut self) -> Result<(), ReadError> {
        let Self { view, query, listing, .. } = self;
        each(view, |Route { topic, node, .. }| {
            row!(listing, query; &topic, view.member_name(node).map(NodeName::as_str), Cell::Empty, Cell::Empty);
            Ok(())
        })?;
        each(view, |FilterRoute { pattern, node, group, client }| {
            row!(listing, query; &pattern, view.member_name(node).map(NodeName::as_str), group.as_deref(), client.as_deref());
            Ok(())
        })
    }

    fn topics(&mut self) -> Result<(), ReadError> {
        let Self { view, query, listing, .. } = self;
        let mut last = String::new();
        // The records of a topic follow each other, so it is counted once for each table at most.
        let mut add = |topic: String| {
            if topic != last {
                let only = || &*topic..=&*topic;
                row!(listing, query; &topic,
                    exact_routes(&view.table()?, &topic)?.len() as u64
                        + view.table::<FilterRoute>()?.scan().leading(only()).count()?,
                    view.table::<Subscription>()?.scan().leading(only()).count()?);
            }
            last = topic;
            Ok(())
        };
        each(view, |route: Route| add(route.topic))?;
        each(view, |route: FilterRoute| add(route.pattern))?;
        each(view, |subscription: Subscription| add(subscription.pattern))
    }

    fn retained(&mut self) -> Result<(), ReadError> {
        each(&self.view, |Retained { topic, message, expires_at_ms }| {
            let left = expires_at_ms.map(|until_ms| seconds_until(until_ms, self.now_ms));
            if left != Some(0)
                && let Some(Message { qos, payload, publisher, .. }) = from_field(&message)
            {
                row!(self.listing, self.query; &topic, u64::from(qos), payload.len() as u64, &*publisher, left);
            }
            Ok(())
        })
    }

    fn users(&mut self, broker: &Broker) -> Result<(), ReadError> {
        for name in broker.passwords.of_file().keys() {
            row!(self.listing, self.query; name, "users_file");
        }
        each(&self.view, |user: User| {
            row!(self.listing, self.query; &user.name, "table");
            Ok(())
        })
    }

    fn bans(&mut self) -> Result<(), ReadError> {
        each(&self.view, |ban: Ban| {
            let left = ban.until_ms.map(|until_ms| seconds_until(until_ms, self.now_ms));
            if left != Some(0)
                && let Some((kind, value)) = ban.subject.split_once(':')
            {
                row!(self.listing, self.query; kind, value, left);
            }
            Ok(())
        })
    }
}

fn each<R: Record>(
    view: &ReadView,
    mut visit: impl FnMut(R) -> Result<(), ReadError>,
) -> Result<(), ReadError> {
    view.table::<R>()?.scan().fold(Ok(()), |so_far, record| so_far.and_then(|()| visit(record)))?
}

fn node_of(view: &ReadView, client: &str) -> Result<Cell, ReadError> {
    Ok(view.table::<Channel>()?.get(client)?.as_ref().map(|channel| channel.node.as_str()).into())
}

fn seconds_until(unix_ms: u64, now_ms: u64) -> u64 {
    unix_ms.saturating_sub(now_ms).div_ceil(1_000)
}
