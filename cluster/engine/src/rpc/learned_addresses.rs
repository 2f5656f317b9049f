//! The addresses that nodes report themselves when they connect. They are newer than those in the log, and
//! available without a leader: nodes that have moved find each other, elect a leader, and then write their
//! addresses to the log.

use litemap::LiteMap;
use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeId;
use tabularaft_store::Incarnation;
use tokio::sync::watch;

/// How many nodes are remembered; the newest ids are kept.
pub const ADDRESSES_MAX: usize = 1_024;
/// A host name has 253 bytes at most, and a port.
const ADDRESS_BYTES_MAX: usize = 300;

/// The address of a node in one of its incarnations. It never changes within an incarnation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeAddress {
    pub node: NodeId,
    /// Counts the starts of the node under this id.
    pub start: u64,
    pub address: String,
}

/// The addresses learned since the replica started.
#[derive(Default)]
pub(crate) struct LearnedAddresses {
    by_node: watch::Sender<LiteMap<NodeId, (u64, String)>>,
}

impl LearnedAddresses {
    /// Whether the address is newer than the one in the book.
    pub(crate) fn is_news(&self, reported: &NodeAddress) -> bool {
        is_news(&self.by_node.borrow(), reported)
    }

    /// Stores the address if it is newer than the one in the book, and returns whether it was.
    pub(crate) fn learn(&self, reported: &NodeAddress) -> bool {
        self.by_node.send_if_modified(|book| {
            let is_news = is_news(book, reported);
            if is_news {
                book.insert(reported.node, (reported.start, reported.address.clone()));
                if book.len() > ADDRESSES_MAX
                    && let Some((&oldest, _)) = book.first()
                {
                    book.remove(&oldest);
                }
            }
            is_news
        })
    }

    /// Removes an address at which another node was found, or one without an id.
    pub(crate) fn forget(&self, node: NodeId, address: &str) {
        self.by_node.send_if_modified(|book| {
            let is_there = book.get(&node).is_some_and(|(_, known)| known == address);
            is_there && book.remove(&node).is_some()
        });
    }

    /// Signals each change.
    pub(crate) fn changes(&self) -> watch::Receiver<LiteMap<NodeId, (u64, String)>> {
        self.by_node.subscribe()
    }

    /// The address of the node's newest incarnation, out of the one in the log (`logged`) and the one in the book.
    pub(crate) fn newest(&self, node: NodeId, logged: Option<(u64, &str)>) -> Option<(u64, String)> {
        let book = self.by_node.borrow();
        let learned = book.get(&node).map(|(start, address)| (*start, address.as_str()));
        // The log wins if both are equally new, as when two nodes have started on copies of one data directory.
        let starts = |start: u64| Incarnation { node, start }.starts();
        let newest = [learned, logged].into_iter().flatten().max_by_key(|(start, _)| starts(*start));
        newest.map(|(start, address)| (start, address.to_owned()))
    }

    /// The nodes in it.
    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        self.by_node.borrow().keys().copied().collect()
    }
}

fn is_news(book: &LiteMap<NodeId, (u64, String)>, reported: &NodeAddress) -> bool {
    let is_usable =
        reported.node != 0 && !reported.address.is_empty() && reported.address.len() <= ADDRESS_BYTES_MAX;
    is_usable && book.get(&reported.node).is_none_or(|(start, _)| *start < reported.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reported(node: NodeId, start: u64, address: &str) -> NodeAddress {
        NodeAddress { node, start: start << 32, address: address.to_owned() }
    }

    #[test]
    fn only_a_newer_incarnation_moves_a_node() {
        let book = LearnedAddresses::default();
        assert!(book.learn(&reported(1, 3, "here:1")));
        assert!(!book.learn(&reported(1, 2, "before:1")));
        assert!(!book.learn(&reported(1, 3, "elsewhere:1")), "it does not move within an incarnation");
        let newest = |node, logged: Option<(u64, &str)>| {
            book.newest(node, logged.map(|(start, address)| (start << 32, address)))
                .map(|(_, address)| address)
        };
        assert_eq!(newest(1, None).as_deref(), Some("here:1"));
        assert_eq!(newest(1, Some((2, "log:1"))).as_deref(), Some("here:1"));
        assert_eq!(newest(1, Some((3, "log:1"))).as_deref(), Some("log:1"), "the log is believed");
        assert_eq!(newest(1, Some((4, "log:1"))).as_deref(), Some("log:1"));
        assert_eq!(newest(2, Some((1, "log:2"))).as_deref(), Some("log:2"));
        assert_eq!(book.newest(3, None), None);
    }

    #[test]
    fn the_book_has_a_limit_and_takes_no_nonsense() {
        let book = LearnedAddresses::default();
        for node in 1..=ADDRESSES_MAX as u64 {
            assert!(book.learn(&reported(node, 1, "a:1")));
        }
        assert_eq!(book.nodes().len(), ADDRESSES_MAX);
        book.learn(&reported(ADDRESSES_MAX as u64 + 1, 1, "a:1"));
        assert_eq!((book.nodes().len(), book.nodes().first()), (ADDRESSES_MAX, Some(&2)));
        assert!(!book.learn(&reported(0, 1, "a:1")));
        assert!(!book.learn(&reported(9, 9, "")));
        assert!(!book.learn(&reported(9, 9, &"a".repeat(ADDRESS_BYTES_MAX + 1))));
    }
}
