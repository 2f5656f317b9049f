//! Assigns keys to nodes.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::NodeName;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Assigns keys to nodes by rendezvous hashing (Thaler and Ravishankar, 1996). The result depends on the names
/// alone. When a node comes or goes, only its own keys move. A lookup hashes the key once per node.
///
/// ```
/// let ring: tabularaft::Ring = ["a@host".parse()?, "b@host".parse()?].into_iter().collect();
/// assert_eq!(ring.node("room/7"), Some(ring.nodes("room/7", 2)[0]));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone)]
pub struct Ring {
    seeds: BTreeMap<NodeName, u64>,
}

impl Ring {
    /// The node for a key; `None` if the ring is empty.
    pub fn node(&self, key: impl AsRef<[u8]>) -> Option<&NodeName> {
        self.weights(key.as_ref()).max().map(|(_, name)| name)
    }

    /// At most `count` nodes for a key, in the order in which they take it over.
    pub fn nodes(&self, key: impl AsRef<[u8]>, count: usize) -> Vec<&NodeName> {
        let weights: BTreeSet<_> = self.weights(key.as_ref()).collect();
        weights.into_iter().rev().take(count).map(|(_, name)| name).collect()
    }

    // Persistent: nodes of different versions must agree.
    fn weights(&self, key: &[u8]) -> impl Iterator<Item = (u64, &NodeName)> {
        self.seeds.iter().map(move |(name, seed)| (xxh3_64_with_seed(key, *seed), name))
    }
}

impl FromIterator<NodeName> for Ring {
    fn from_iter<I: IntoIterator<Item = NodeName>>(names: I) -> Self {
        Self {
            seeds: names
                .into_iter()
                .map(|name| (name.clone(), xxh3_64(name.as_str().as_bytes())))
                .lean_collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// EK-55
    #[test]
    fn a_new_node_takes_its_share_of_the_keys_and_no_other_key_moves() {
        let ring = |nodes: u8| (0..nodes).map(|n| format!("n{n}@h").parse().unwrap()).collect::<Ring>();
        let (four, five) = (ring(4), ring(5));
        let moved: Vec<_> =
            (0..10_000).map(|key| key.to_string()).filter(|key| four.node(key) != five.node(key)).collect();
        assert!((1_800..2_200).contains(&moved.len()), "{}", moved.len());
        for key in moved {
            assert_eq!(five.nodes(&key, 2), [&"n4@h".parse().unwrap(), four.node(&key).unwrap()]);
        }
        assert_eq!(ring(0).node("key"), None);
    }
}
