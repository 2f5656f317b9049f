//! Subscriptions to all tables.

use super::error::SubscribeError;
use super::feed::Feed;
use super::selector::Selector;
use super::subscription::Subscription;
use crate::data::transaction::ReadView;
use crate::node::any_record::{AnyRecord, as_any};
use crate::node::handle::Node;

/// # Following all changes
impl Node {
    /// All tables of this node as of now, and every change from then on: of the records of the tables that it holds, of
    /// all tables' definitions, and of the cluster's members.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// use serde::{Deserialize, Serialize};
    /// use tabularaft::{ChangeKind, Node, Record};
    ///
    /// #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// #[record(table = "job", kind = "set", copy = "ram", crate = "tabularaft::schema")]
    /// struct Job { #[key] number: u64 }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// let (_view, mut changes) = node.subscribe()?;
    /// node.create_table::<Job>().await?;
    /// node.table::<Job>()?.insert(&Job { number: 7 }).await?;
    /// let mut seen = Vec::new();
    /// while seen.last() != Some(&ChangeKind::Put) {
    ///     let change = changes.next().await?.expect("a node's changes have no end");
    ///     if let Some(record) = &change.new {
    ///         assert_eq!(record.def().name.as_str(), "job");
    ///         assert_eq!(record.decode::<Job>()?, Job { number: 7 });
    ///     }
    ///     seen.push(change.kind);
    /// }
    /// assert!(seen.contains(&ChangeKind::Created));
    /// # node.shutdown().await;
    /// # Ok::<(), Box<dyn std::error::Error>>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// [`SubscribeError::Off`] without a history; [`SubscribeError::Read`] when the node is restarting.
    pub fn subscribe(&self) -> Result<(ReadView, Subscription<AnyRecord>), SubscribeError> {
        let replica = self.inner.replica_to_read()?;
        let view = replica.store.view();
        let feed = Feed::begin(&replica, Selector::Store, view.applied())?.outlasting(&self.inner, None);
        Ok((ReadView::as_stored(&self.inner, view), Subscription::new(feed, as_any)))
    }

    /// All tables as of now. This view replaces the changes that the subscription has not returned yet; it
    /// continues after the view.
    ///
    /// # Errors
    ///
    /// As [`Node::subscribe`].
    pub fn resync(&self, subscription: &mut Subscription<AnyRecord>) -> Result<ReadView, SubscribeError> {
        Ok(ReadView::as_stored(&self.inner, subscription.go_to_newest_view()?))
    }
}
