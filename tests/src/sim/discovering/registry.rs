//! A discovery that lists the simulated machines, as badly as a test asks for.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tabularaft::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};

use crate::sim::random::Random;

#[derive(Clone, Default)]
pub(super) struct Registry(Arc<Mutex<Listing>>);

#[derive(Default)]
pub(super) struct Listing {
    pub(super) addresses: Vec<String>,
    /// With it, an answer is a random subset with duplicates and garbage, or an error.
    pub(super) random: Option<Random>,
    /// The method that fails.
    pub(super) failing: Option<&'static str>,
    /// The node and the method of each call.
    pub(super) calls: Vec<(String, &'static str)>,
}

impl Registry {
    pub(super) fn listing(&self) -> MutexGuard<'_, Listing> {
        self.0.lock()
    }

    fn answer<T: Send + 'static>(
        &self,
        node: &LocalNode,
        method: &'static str,
        value: T,
    ) -> DiscoveryFuture<'_, T> {
        let mut listing = self.listing();
        listing.calls.push((node.name.clone(), method));
        let fails = listing.failing == Some(method)
            || listing.random.as_mut().is_some_and(|random| random.once_in(20));
        Box::pin(async move {
            if fails { Err(DiscoveryError("the registry is away".to_owned())) } else { Ok(value) }
        })
    }
}

impl Listing {
    fn listed(&mut self) -> Vec<String> {
        let Some(random) = &mut self.random else { return self.addresses.clone() };
        let all = [self.addresses.clone(), vec!["127.0.0.1:9".to_owned(), "no address".to_owned()]].concat();
        (0..random.below(all.len() as u64)).filter_map(|_| random.pick(&all).cloned()).collect()
    }
}

impl Discovery for Registry {
    fn discover<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        let listed = self.listing().listed();
        self.answer(node, "discover", listed)
    }

    /// It excludes nobody: the rule of formation must be safe without a lock.
    fn lock<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        self.answer(node, "lock", ())
    }

    fn unlock<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        self.answer(node, "unlock", ())
    }

    fn register<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        self.answer(node, "register", ())
    }

    fn unregister<'a>(&'a self, node: &'a LocalNode) -> DiscoveryFuture<'a, ()> {
        self.answer(node, "unregister", ())
    }
}
