//! The first method of a node. It has a module of its own so that it is also the first one on the API page.

use crate::node::handle::Node;
use crate::server::builder::NodeBuilder;

/// # Starting
///
/// [`Node::wait_for_tables`] waits until a started node has caught up, and [`Node::shutdown`] stops it.
impl Node {
    /// Starts to describe a node. The name is `name@host`; it is the node's identity, whatever its address.
    pub fn builder(name: impl Into<String>) -> NodeBuilder {
        NodeBuilder::new(name.into())
    }
}
