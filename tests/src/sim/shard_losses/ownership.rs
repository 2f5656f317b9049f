//! Which shard serves each slot, as an observer of all clusters sees it.

use std::collections::{BTreeMap, BTreeSet};

/// The name of a shard, or of a home that is no shard. A replacement has the name of the cluster that it replaces.
pub(super) type Name = &'static str;

/// What a cluster has stored about its slots.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Holding {
    pub(super) cluster_id: u128,
    pub(super) held: BTreeSet<u16>,
    pub(super) sealed: BTreeSet<u16>,
    pub(super) is_importing: bool,
    pub(super) decided: u64,
}

/// The shard that has served a slot last. It stays while the slot is sealed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Server {
    pub(super) name: Name,
    pub(super) since_ms: u64,
}

#[derive(Debug, Default)]
pub(super) struct Ownership {
    /// Of the clusters that are not lost.
    pub(super) holdings: BTreeMap<Name, Holding>,
    /// The ids that a home has ever listed. Clients use no other cluster.
    pub(super) listed: BTreeSet<u128>,
    /// The slot of each owner.
    slots: BTreeMap<u64, u16>,
    /// By owner. An owner whose server is lost has no entry.
    servers: BTreeMap<u64, Server>,
}

impl Ownership {
    pub(super) fn new(slots: BTreeMap<u64, u16>) -> Self {
        Self { slots, ..Self::default() }
    }

    /// The shard of each slot that is served now. Fails if two shards serve a slot.
    pub(super) fn served(&self) -> Result<BTreeMap<u16, Name>, String> {
        let mut served = BTreeMap::new();
        for (name, holding) in self.holdings.iter().filter(|(_, it)| self.listed.contains(&it.cluster_id)) {
            for slot in holding.held.difference(&holding.sealed) {
                if let Some(other) = served.insert(*slot, *name) {
                    return Err(format!("the shards {other} and {name} both serve slot {slot}"));
                }
            }
        }
        Ok(served)
    }

    /// Follows a change of `holdings` or `listed`. Returns the owners that have another server now.
    pub(super) fn update(&mut self, now_ms: u64) -> Result<Vec<(u64, Name)>, String> {
        let served = self.served()?;
        let mut changed = Vec::new();
        for (owner, slot) in &self.slots {
            let before = self.servers.get(owner).map(|server| server.name);
            if let Some(&name) = served.get(slot).filter(|name| Some(**name) != before) {
                self.servers.insert(*owner, Server { name, since_ms: now_ms });
                changed.push((*owner, name));
            }
        }
        Ok(changed)
    }

    pub(super) fn server(&self, owner: u64) -> Option<Server> {
        self.servers.get(&owner).copied()
    }

    pub(super) fn owners_at(&self, name: Name) -> Vec<u64> {
        self.servers.iter().filter(|(_, server)| server.name == name).map(|(owner, _)| *owner).collect()
    }

    /// The owners of a shard, and those that it may have taken without having applied that yet.
    pub(super) fn owners_in_memory_of(&self, name: Name) -> Vec<u64> {
        let mut owners = self.owners_at(name);
        if self.holdings.get(name).is_some_and(|holding| holding.is_importing) {
            let is_sealed = |slot| self.holdings.values().any(|holding| holding.sealed.contains(slot));
            owners.extend(self.slots.iter().filter(|(_, slot)| is_sealed(*slot)).map(|(owner, _)| *owner));
        }
        owners
    }

    /// Forgets a cluster, and returns its owners. If the source of an owner's last move still has the owner's records, the
    /// time of that move comes with the owner.
    pub(super) fn lose(&mut self, name: Name) -> Vec<(u64, Option<u64>)> {
        self.holdings.remove(name);
        let mut lost = Vec::new();
        for (owner, slot) in &self.slots {
            let Some(server) = self.servers.get(owner).copied().filter(|it| it.name == name) else {
                continue;
            };
            let has_source = self.holdings.values().any(|holding| holding.sealed.contains(slot));
            self.servers.remove(owner);
            lost.push((*owner, has_source.then_some(server.since_ms)));
        }
        lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holding(cluster_id: u128, sealed: &[u16]) -> Holding {
        Holding {
            cluster_id,
            held: [5].into(),
            sealed: sealed.iter().copied().collect(),
            ..Holding::default()
        }
    }

    #[test]
    fn a_second_holder_serves_once_it_is_listed_and_has_not_sealed_the_slot() {
        let mut ownership = Ownership::new([(0, 5)].into());
        ownership.holdings = [("a", holding(1, &[])), ("b", holding(2, &[]))].into();
        ownership.listed.insert(1);
        assert_eq!(ownership.update(10), Ok(vec![(0, "a")]));

        ownership.listed.insert(2);
        assert!(ownership.update(20).is_err());

        ownership.holdings.insert("a", holding(1, &[5]));
        assert_eq!(ownership.update(30), Ok(vec![(0, "b")]));
        assert_eq!(ownership.lose("b"), [(0, Some(30))]);
    }
}
