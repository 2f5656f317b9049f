//! Subscriptions to one table.

use std::ops::RangeBounds;
use std::sync::Arc;

use tabularaft_engine::error::ReadError;
use tabularaft_schema::{KeyFor, KeyPrefix, Record, TableId};
use tabularaft_store::View;

use super::change::as_type;
use super::error::SubscribeError;
use super::feed::Feed;
use super::selector::Selector;
use super::subscription::Subscription;
use crate::data::table::Table;
use crate::data::table::record_iter::Records;

/// # Following changes
impl<R: Record> Table<R> {
    /// Every record of the table as of now, and every change from then on. No write is missing and none is
    /// returned twice: each one is either in the records or a later change. Drop the records when they have been
    /// used: they are a view, which keeps overwritten records in memory.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// use std::collections::BTreeMap;
    /// use serde::{Deserialize, Serialize};
    /// use tabularaft::{ChangeKind, Node, Record};
    ///
    /// #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// #[record(table = "followed_route", kind = "set", copy = "ram", crate = "tabularaft::schema")]
    /// struct Route { #[key] topic: String, node: String }
    ///
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// node.create_table::<Route>().await?;
    /// let routes = node.table::<Route>()?;
    /// routes.insert(&Route { topic: "a".into(), node: "n1".into() }).await?;
    ///
    /// let (records, mut changes) = routes.subscribe()?;
    /// let mut cache: BTreeMap<String, String> =
    ///     records.map(|route| route.map(|route| (route.topic, route.node))).collect::<Result<_, _>>()?;
    ///
    /// routes.insert(&Route { topic: "a".into(), node: "n2".into() }).await?;
    /// let change = changes.next().await?.expect("the table is there");
    /// assert_eq!(change.old.as_ref().map(|route| route.node.as_str()), Some("n1"));
    /// match change.kind {
    ///     ChangeKind::Put => {
    ///         let route = change.new.expect("a put has a new record");
    ///         cache.insert(route.topic, route.node);
    ///     }
    ///     ChangeKind::Delete => drop(change.old.map(|route| cache.remove(&route.topic))),
    ///     ChangeKind::Clear => cache.clear(),
    ///     _ => {}
    /// }
    /// assert_eq!(cache["a"], "n2");
    ///
    /// // Later, or on another node: on from where this one has come to.
    /// let position = changes.position();
    /// drop(changes);
    /// routes.delete("a").await?;
    /// let (_, resumed) = routes.subscribe()?;
    /// let missed = resumed.after(position).await?.next().await?.expect("the table is there");
    /// assert_eq!(missed.kind, ChangeKind::Delete);
    /// # node.shutdown().await;
    /// # Ok::<(), Box<dyn std::error::Error>>(()) }).unwrap();
    /// ```
    ///
    /// # Errors
    ///
    /// When the table cannot be read here, or does not allow subscriptions; see [`SubscribeError`].
    pub fn subscribe(&self) -> Result<(Records<R>, Subscription<R>), SubscribeError> {
        self.follow(|table| table.iter())
    }

    /// As [`Table::subscribe`], for the record with one key; for a bag, for all records with that key.
    ///
    /// # Errors
    ///
    /// As [`Table::subscribe`].
    pub fn subscribe_key(
        &self,
        key: impl KeyFor<R::Key>,
    ) -> Result<(Records<R>, Subscription<R>), SubscribeError> {
        let key = key.to_key();
        self.follow(|table| table.of_key(key))
    }

    /// As [`Table::subscribe`], for the records whose keys lie in a range.
    ///
    /// # Errors
    ///
    /// As [`Table::subscribe`].
    pub fn subscribe_range<K: KeyFor<R::Key>>(
        &self,
        range: impl RangeBounds<K>,
    ) -> Result<(Records<R>, Subscription<R>), SubscribeError> {
        self.follow(|table| table.range(range))
    }

    /// As [`Table::subscribe`], for the records that [`Table::prefix`] returns.
    ///
    /// # Errors
    ///
    /// As [`Table::subscribe`], and as [`Table::prefix`].
    pub fn subscribe_prefix(&self, prefix: &str) -> Result<(Records<R>, Subscription<R>), SubscribeError> {
        self.follow(|table| table.prefix(prefix))
    }

    /// As [`Table::subscribe`], for the records that [`Table::under`] returns.
    ///
    /// # Errors
    ///
    /// As [`Table::subscribe`].
    pub fn subscribe_under(
        &self,
        fields: impl KeyPrefix<R::Key>,
    ) -> Result<(Records<R>, Subscription<R>), SubscribeError> {
        self.follow(|table| table.under(fields))
    }

    fn follow(
        &self,
        records: impl FnOnce(&Self) -> Result<Records<R>, ReadError>,
    ) -> Result<(Records<R>, Subscription<R>), SubscribeError> {
        let running = || self.node().replica_to_read();
        let replica = running()?;
        let records = records(self)?.with_due();
        // If the node has restarted meanwhile, the records could be those of the new replica.
        if !Arc::ptr_eq(&replica, &running()?) {
            return Err(ReadError::Stopped.into());
        }
        let (view, id, bounds) = records.selection();
        check_followed(view, id)?;
        let selector = Selector::Table { id, bounds: bounds.clone() };
        let feed =
            Feed::begin(&replica, selector, view.applied())?.outlasting(self.node(), Some(self.name()));
        let mut subscription = Subscription::new(feed, as_type::<R>);
        subscription.in_use = Some(Arc::clone(&self.own));
        subscription.table = Some(self.name().clone());
        Ok((records, subscription))
    }
}

/// Whether the log has the table's changes.
pub(crate) fn check_followed(view: &View, id: TableId) -> Result<(), SubscribeError> {
    match view.table(id) {
        Some(copy) if copy.def().options.local_content => {
            Err(SubscribeError::LocalContent(copy.def().name.clone()))
        }
        _ => Ok(()),
    }
}

impl<R: Record> Subscription<R> {
    /// The records as of now. They replace the changes that this subscription has not returned yet; it continues
    /// after them.
    ///
    /// # Errors
    ///
    /// When the table or this node's copy of it no longer exists, or the node is restarting.
    pub fn resync(&mut self) -> Result<Records<R>, SubscribeError> {
        let name = R::table_def().name;
        self.feed.follow_node();
        let Selector::Table { id, bounds } = self.feed.selector().clone() else {
            return Err(ReadError::NoSuchTable(name).into());
        };
        let view = self.go_to_newest_view()?;
        let copy = match view.table(id) {
            Some(copy) if copy.is_ready() => Arc::clone(copy),
            Some(copy) => return Err(ReadError::Loading(copy.def().name.clone()).into()),
            None if view.schema().table_by_id(id).is_some() => return Err(ReadError::NoCopy(name).into()),
            None => return Err(ReadError::NoSuchTable(name).into()),
        };
        Ok(Records::new(view, &copy, bounds, None))
    }
}
