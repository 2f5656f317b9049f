//! What a node keeps for its own remote tables.

use std::any::Any;
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::Mutex;

use super::seen::Seen;
use super::write_order::WriteOrder;

/// The newest state that an answer has shown.
pub(super) type SharedSeen = Arc<Mutex<Option<Seen>>>;

/// It outlives the handles, so that a read through a new handle is no older than the reads before.
#[derive(Default)]
pub(crate) struct RemoteState {
    /// The node's `Link`. It is weak, because the link keeps the node alive, and untyped, because the link's file imports the node.
    pub(super) link: Mutex<Option<Weak<dyn Any + Send + Sync>>>,
    pub(super) seen: SharedSeen,
    /// For the node's writes to other clusters, such as shards.
    pub(super) order: WriteOrder,
    /// The voter that has served the last read.
    pub(super) home: Mutex<Option<Arc<str>>>,
    /// Until when this node tells its clients that it follows the log, without another look.
    pub(super) current_until: Mutex<Option<Instant>>,
}
