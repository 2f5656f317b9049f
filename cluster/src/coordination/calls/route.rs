//! Where a call goes. It is decided for each call, from this node's view and its address book.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tabularaft_engine::replica::Replica;
use tabularaft_schema::NodeName;
use tabularaft_store::Incarnation;

use super::book::BookEntry;
use super::connections::ServiceConnections;
use crate::coordination::error::CallError;
use crate::coordination::registry::access::store_view;
use crate::coordination::services::provider::{Availability, Provider, availability, providers};
use crate::coordination::services::wire::{Instance, RawError};
use crate::data::member_view::ring::Ring;
use crate::node::shared::NodeShared;

/// What a proxy calls. A `&str` is a name wherever it is registered; a [`&Provider`](Provider) is that one registration.
#[derive(Debug, Clone)]
pub struct Target {
    pub(super) service: Arc<str>,
    pub(super) node: Option<Arc<str>>,
    pub(super) instance: Option<Instance>,
}

impl Target {
    /// The service on one node: a name in the [`AddressBook`](super::AddressBook), or the full name of a member.
    pub fn at(node: &str, service: &str) -> Self {
        Self { node: Some(node.into()), ..service.into() }
    }
}

impl From<&str> for Target {
    fn from(service: &str) -> Self {
        Self { service: service.into(), node: None, instance: None }
    }
}

impl From<&Provider> for Target {
    fn from(provider: &Provider) -> Self {
        Self { instance: Some(instance_of(provider)), ..Self::at(provider.node.as_str(), &provider.name) }
    }
}

fn instance_of(provider: &Provider) -> Instance {
    Instance { incarnation: provider.incarnation, registration: provider.registration }
}

/// Which member of a group gets a call. All policies skip members that are down, unreachable or draining, and move to
/// the next one if a member cannot be connected to.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Pick {
    /// The one on the oldest node.
    First,
    /// Each in turn, over a proxy and its clones.
    #[default]
    RoundRobin,
    /// The one that a [`Ring`] of the members gives for this key.
    ByKey(Vec<u8>),
    /// The one whose node has the fewest calls of this process in flight.
    LeastLoaded,
    /// The one on this node; else those in its zone, in turn; else all.
    Nearest,
}

impl Pick {
    /// Whether equal calls may go to different members, so that a caller cannot rely on their order.
    pub(super) fn spreads(&self) -> bool {
        !matches!(self, Self::First | Self::ByKey(_))
    }
}

#[derive(Clone, PartialEq)]
pub(super) struct Route {
    pub(super) address: String,
    /// The member that must answer there.
    pub(super) member: Option<NodeName>,
    pub(super) instance: Option<Instance>,
}

/// Why an attempt has not sent a call.
pub(super) enum Obstacle {
    /// Waiting does not help.
    Final(RawError),
    /// It may pass.
    Transient(RawError),
}

/// The process from which calls come.
#[derive(Clone)]
pub(super) struct Origin {
    /// `None` for a client.
    pub(super) node: Option<Arc<NodeShared>>,
    pub(super) connections: Arc<ServiceConnections>,
}

impl Origin {
    /// All routes that a call may take now; at least one.
    pub(super) fn routes(&self, target: &Target) -> Result<Vec<Route>, Obstacle> {
        let node = match (&target.node, &self.node) {
            (Some(name), _) => return Ok(vec![self.route_to(name, target)?]),
            (None, Some(node)) => node,
            (None, None) => {
                return Err(Obstacle::Final(CallError::BadRequest(
                    "a client has no registry; name the node with Target::at".to_owned(),
                )));
            }
        };
        let replica = running(node)?;
        let view = replica.store.view();
        let mut providers = providers(node, &view, &target.service)
            .map_err(|error| Obstacle::Transient(CallError::NotSent(error.to_string())))?;
        providers.retain(|provider| provider.callable);
        providers.sort_by_key(|provider| provider.incarnation.node);
        let takes_calls = |provider: &&Provider| {
            provider.state == Availability::Available
                || (provider.unique && provider.state == Availability::Draining)
        };
        let routes: Vec<Route> = providers
            .iter()
            .filter(takes_calls)
            .filter_map(|provider| {
                Some(Route {
                    address: replica.peers.address_of(provider.incarnation.node)?,
                    member: Some(provider.node.clone()),
                    instance: Some(instance_of(provider)),
                })
            })
            .collect();
        match providers.iter().find(|provider| provider.state > Availability::Draining) {
            _ if !routes.is_empty() => Ok(routes),
            Some(down) => Err(Obstacle::Transient(CallError::NodeDown(down.node.to_string()))),
            None => Err(Obstacle::Transient(CallError::NoSuchService {
                name: target.service.to_string(),
                moved: false,
            })),
        }
    }

    /// Chooses one of the routes. `failed` has the addresses that come last, and `counter` counts the choices.
    pub(super) fn pick<'r>(
        &self,
        routes: &'r [Route],
        pick: &Pick,
        counter: &AtomicUsize,
        failed: &[String],
    ) -> &'r Route {
        let mut routes = match routes {
            [only] => return only,
            _ => Vec::from_iter(routes),
        };
        keep_least(&mut routes, |route| failed.contains(&route.address));
        let Some(node) = self.node.as_ref().filter(|_| routes.len() > 1) else {
            return routes.swap_remove(0);
        };
        let view = store_view(node).unwrap_or_default();
        let zone = |name: &NodeName| view.system().member_named(name).and_then(|(_, member)| member.zone());
        match pick {
            Pick::First => routes.truncate(1),
            Pick::RoundRobin => {}
            Pick::ByKey(key) => {
                let ring: Ring = routes.iter().filter_map(|route| route.member.clone()).collect();
                let chosen = ring.node(key);
                routes.retain(|route| route.member.as_ref() == chosen);
            }
            Pick::LeastLoaded => keep_least(&mut routes, |route| self.connections.in_flight(&route.address)),
            Pick::Nearest => keep_least(&mut routes, |route| {
                route.member.as_ref().map(|name| (*name != node.name, zone(name) != zone(&node.name)))
            }),
        }
        routes.swap_remove(counter.fetch_add(1, Ordering::Relaxed) % routes.len())
    }

    /// The state of the member at the end of a route, if that is known.
    pub(super) fn availability(&self, route: &Route) -> Option<Availability> {
        let (node, name) = self.node.as_ref().zip(route.member.as_ref())?;
        let view = store_view(node).ok()?;
        let (id, member) = view.system().member_named(name)?;
        Some(availability(node, &view, Incarnation { node: id, start: member.start }))
    }

    fn route_to(&self, asked: &str, &Target { instance, .. }: &Target) -> Result<Route, Obstacle> {
        let (book, down) = (self.connections.book.0.borrow(), || CallError::NodeDown(asked.to_owned()));
        let name = match book.follow(asked) {
            (_, Some(BookEntry::Address(address))) => {
                return Ok(Route { address: address.clone(), member: None, instance });
            }
            (_, Some(_)) => return Err(Obstacle::Final(down())),
            (name, None) => name,
        };
        let unknown = || Obstacle::Transient(CallError::UnknownNode(asked.to_owned()));
        let node = self.node.as_ref().ok_or_else(unknown)?;
        let replica = running(node)?;
        let view = replica.store.view();
        let (&id, member) = view
            .system()
            .members
            .iter()
            .find(|(_, member)| member.name.as_str() == name)
            .ok_or_else(unknown)?;
        if availability(node, &view, Incarnation { node: id, start: member.start }) > Availability::Draining {
            return Err(Obstacle::Transient(down()));
        }
        Ok(Route {
            address: replica.peers.address_of(id).ok_or_else(unknown)?,
            member: Some(member.name.clone()),
            instance,
        })
    }
}

fn running(node: &NodeShared) -> Result<Arc<Replica>, Obstacle> {
    node.replica().ok_or_else(|| match node.coordination.is_closed() {
        true => Obstacle::Final(CallError::NotSent("this node has stopped".to_owned())),
        false => Obstacle::Transient(CallError::NotSent(node.why_no_replica())),
    })
}

/// Each key is computed once, since a load changes at any time.
fn keep_least<K: Ord + Copy>(routes: &mut Vec<&Route>, key: impl Fn(&Route) -> K) {
    if routes.len() > 1 {
        let keyed: Vec<_> = routes.drain(..).map(|route| (key(route), route)).collect();
        let least = keyed.iter().map(|(key, _)| *key).min();
        routes.extend(keyed.into_iter().filter(|(key, _)| Some(*key) == least).map(|(_, route)| route));
    }
}
