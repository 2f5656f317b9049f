//! A fixed list. It runs in simulations, so it must use no I/O, time or randomness.

use crate::address::checked_list;
use crate::discovery::{Discovery, DiscoveryError, DiscoveryFuture, LocalNode};

pub(crate) struct Seeds(Vec<String>);

impl Seeds {
    pub(crate) fn new(seeds: &[String]) -> Result<Self, DiscoveryError> {
        checked_list("discovery.seeds", seeds.iter().cloned()).map(Self)
    }
}

impl Discovery for Seeds {
    fn discover<'a>(&'a self, _node: &'a LocalNode) -> DiscoveryFuture<'a, Vec<String>> {
        Box::pin(async { Ok(self.0.clone()) })
    }
}
