//! The subscriptions of this node that end with their connections, and the routes that they need.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::Bound::{Included, Unbounded};
use std::sync::Arc;

use crate::clients::client::Client;
use crate::mqtt::message::{Message, Options, Terms, merge_overlapping};
use crate::mqtt::topic::{self, Filter, Interest};
use crate::runtime::{IteratedMap, IteratedSet};

pub(crate) type Subscriber = (Arc<Client>, Options);

#[derive(Default)]
pub(crate) struct Subscribers {
    /// By pattern, then by connection. A pattern has one route, however many subscribe to it.
    by_pattern: IteratedMap<String, IteratedMap<u64, Subscriber>>,
    /// Those keys of `by_pattern` that have a wildcard.
    wildcards: BTreeSet<String>,
    /// The members of shared subscriptions, each with a route of its own.
    members: IteratedMap<Interest, Subscriber>,
    /// The routes that were added or removed since the last write.
    changed: IteratedSet<Interest>,
    count: usize,
}

impl Subscribers {
    pub(crate) fn insert(&mut self, filter: &Filter, client: &Arc<Client>, options: Options) {
        let (route, subscriber) = (route_of(filter, client), (Arc::clone(client), options));
        if !self.needs(&route) {
            self.changed.insert(route.clone());
        }
        let replaced = if filter.group.is_some() {
            self.members.insert(route, subscriber)
        } else {
            self.wildcards.extend(topic::has_wildcard(&route.pattern).then(|| route.pattern.clone()));
            self.by_pattern.entry(route.pattern).or_default().insert(client.connection, subscriber)
        };
        self.count += usize::from(replaced.is_none());
    }

    pub(crate) fn remove(&mut self, filter: &Filter, client: &Client) {
        let route = route_of(filter, client);
        let removed = match filter.group {
            Some(_) => self.members.remove(&route),
            None => self.by_pattern.get_mut(&filter.pattern).and_then(|all| all.remove(&client.connection)),
        };
        self.count -= usize::from(removed.is_some());
        if self.by_pattern.get(&filter.pattern).is_some_and(IteratedMap::is_empty) {
            self.by_pattern.remove(&filter.pattern);
            self.wildcards.remove(&filter.pattern);
        }
        if !self.needs(&route) {
            self.changed.insert(route);
        }
    }

    /// Each client once. Shared subscriptions are left out: the publisher's node chooses among them.
    pub(crate) fn matching(&self, message: &Message) -> Vec<(&Client, Terms)> {
        let seek = |from: &str| {
            Ok::<_, Infallible>(self.wildcards.range::<str, _>((Included(from), Unbounded)).next())
        };
        let Ok(wildcards) = topic::search(&message.topic, seek);
        let (mut matches, mut patterns) = (Vec::new(), 0);
        for all in
            wildcards.into_iter().chain([&message.topic]).filter_map(|pattern| self.by_pattern.get(pattern))
        {
            matches.extend(
                all.values()
                    .filter_map(|(client, options)| Some((&**client, options.terms(message, &client.id)?))),
            );
            patterns += 1;
        }
        if patterns > 1 {
            merge_overlapping(&mut matches, |client| client.connection);
        }
        matches
    }

    pub(crate) fn member(&self, route: &Interest) -> Option<&Subscriber> {
        self.members.get(route)
    }

    /// Each subscription with its pattern and its group.
    pub(crate) fn all(&self) -> impl Iterator<Item = (&str, Option<&str>, &Subscriber)> {
        let plain = self
            .by_pattern
            .iter()
            .flat_map(|(pattern, all)| all.values().map(|one| (pattern.as_str(), None, one)));
        plain.chain(self.members.iter().map(|(route, one)| (&*route.pattern, route.group.as_deref(), one)))
    }

    pub(crate) fn len(&self) -> usize {
        self.count
    }

    /// The routes to add (true) and to delete.
    pub(super) fn take_changes(&mut self) -> Vec<(Interest, bool)> {
        let with_need = |route| {
            let is_needed = self.needs(&route);
            (route, is_needed)
        };
        let changes = self.changed.iter().cloned().map(with_need).collect();
        self.changed = IteratedSet::default();
        changes
    }

    /// The next write covers these routes, and all that are needed.
    pub(super) fn invalidate(&mut self, stored: Vec<Interest>) {
        let plain = self.by_pattern.keys().cloned().map(Interest::unshared);
        self.changed.extend(plain.chain(self.members.keys().cloned()).chain(stored));
    }

    fn needs(&self, route: &Interest) -> bool {
        if route.group.is_some() {
            self.members.contains_key(route)
        } else {
            self.by_pattern.contains_key(&route.pattern)
        }
    }
}

fn route_of(filter: &Filter, client: &Client) -> Interest {
    let Filter { pattern, group } = filter.clone();
    Interest { pattern, client: group.is_some().then(|| client.id.to_string()), group }
}
