//! The selected changes of a node, read from the store's history as they come.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Instant;

use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::replica::read_index::ReadIndex;
use tabularaft_engine::replica::readable::ready;
use tabularaft_schema::TableName;
use tabularaft_store::{Change, HistoryEntry, LogIndex, Position, Store, SystemState};
use tokio::sync::watch;

use super::error::SubscribeError;
use super::position::ClusterPosition;
use super::selector::Selector;
use super::succession::{Succession, Successor};
use crate::node::call_span::yield_if_retryable;
use crate::node::shared::NodeShared;

/// How many entries a subscriber takes from the history at once. They stay in memory until it has used them, at most
/// a megabyte each.
const ENTRIES_AT_ONCE: usize = 16;

/// A position in the history, and the changes after it that were read but not returned yet.
pub(crate) struct Feed {
    /// Weak, so that a subscriber does not keep a stopped store's files open.
    store: Weak<Store>,
    applied: watch::Receiver<u64>,
    /// Changes only with the selector's scope: a write to another table does not wake the feed.
    touched: watch::Receiver<()>,
    /// Finds the cluster's newest committed index; `None`: the node did not participate in Raft yet.
    read_index: Option<ReadIndex>,
    selector: Selector,
    /// The cluster whose changes these are, as of `read_upto` or later.
    system: Arc<SystemState>,
    /// Every change up to here has been returned; `None`: none has, and the first one may be in the log's first
    /// entry.
    after: Option<Position>,
    /// Up to here the history has been read. Invariant: `after <= read_upto`.
    read_upto: Option<Position>,
    read: VecDeque<Arc<HistoryEntry>>,
    /// The selected changes of the first entry in `read`, by their positions in it.
    selected: VecDeque<usize>,
    ended: bool,
    /// The last read has found nothing more. The position then passes the changes of other scopes without a further read.
    is_caught_up: bool,
    /// Set for a caller's subscription. Any other feed ends with its incarnation.
    succession: Option<Succession>,
    /// Set from a change of the incarnation until the next [`reposition`](Self::reposition).
    gap: Option<SubscribeError>,
}

/// One selected change.
pub(crate) struct SelectedChange {
    /// Its log index.
    pub(crate) index: LogIndex,
    /// Another selected change of the same log index follows.
    pub(crate) more: bool,
    pub(crate) change: Change,
}

impl Feed {
    /// Begins after an entry that this node has applied, if the history reaches back to it.
    pub(crate) fn begin(
        replica: &Replica,
        selector: Selector,
        after: Option<Position>,
    ) -> Result<Self, SubscribeError> {
        let mut feed = Self::new(replica, selector);
        feed.reposition(after)?;
        Ok(feed)
    }

    /// Starts before the log's first entry; `resume` or `reposition` sets another position.
    pub(crate) fn new(replica: &Replica, selector: Selector) -> Self {
        Self {
            store: Arc::downgrade(&replica.store),
            applied: replica.applied.clone(),
            touched: replica.scope_signals.subscribe(selector.scope()),
            read_index: replica.read_index().cloned(),
            selector,
            system: Arc::clone(replica.store.view().system()),
            after: None,
            read_upto: None,
            read: VecDeque::new(),
            selected: VecDeque::new(),
            ended: false,
            is_caught_up: false,
            succession: None,
            gap: None,
        }
    }

    /// The feed goes on with the node's next incarnation. `table` is the name of the table that it follows.
    pub(crate) fn outlasting(self, node: &Arc<NodeShared>, table: Option<&TableName>) -> Self {
        Self { succession: Some(Succession { node: Arc::downgrade(node), table: table.cloned() }), ..self }
    }

    /// If the feed's incarnation has ended, moves to the next one. Returns whether there is or will be a next one.
    pub(super) fn follow_node(&mut self) -> bool {
        let has_ended = self.touched.has_changed().is_err() || self.store.strong_count() == 0;
        let Some(succession) = self.succession.as_ref().filter(|_| has_ended).cloned() else { return false };
        let replica = match succession.after(&self.store) {
            Successor::Ready(replica) => replica,
            Successor::Awaited => return true,
            Successor::None => return false,
        };

        let view = replica.store.view();
        let gap = SubscribeError::Compacted { wanted: self.position().index(), oldest: view.applied_index() };
        let selector = succession.selector_in(&view, &self.system, self.selector.clone());
        // The position stays that of the last change that was given.
        let (system, after) = (Arc::clone(&self.system), self.after);
        *self = Self {
            succession: Some(succession),
            gap: Some(gap),
            system,
            after,
            ..Self::new(&replica, selector)
        };
        true
    }

    /// Moves to a position that was returned before, perhaps by another node. After an error the feed is still at
    /// its old position. If the cluster has committed the position but this node has not applied it yet, this
    /// waits for the node.
    pub(crate) async fn resume(
        &mut self,
        position: ClusterPosition,
        deadline: Instant,
    ) -> Result<(), SubscribeError> {
        self.system = Arc::clone(self.store()?.view().system());
        if position.cluster_id() != self.position().cluster_id() {
            return Err(match self.system.was(position.cluster_id()) {
                true => SubscribeError::BeforeRecovery(position),
                false => SubscribeError::OtherCluster(position),
            });
        }
        if position.index().0 > *self.applied.borrow() {
            let read_index = self.read_index.as_ref().ok_or(ReadError::NoLeader)?;
            let newest = read_index.index(deadline).await?;
            if position.index() > newest {
                return Err(SubscribeError::Ahead { position, newest });
            }
            read_index.wait_for(position.index(), deadline).await?;
        }
        self.reposition(Some(position.entry()))
    }

    /// Fails unless the selected table, which the subscriber has opened as `name`, is the table that it had at the feed's
    /// position. A position does not name its table, so whoever resumes from a stored position must call this.
    pub(crate) fn check_same_table(&self, name: &TableName) -> Result<(), SubscribeError> {
        let Some((table, after)) = self.selector.table().zip(self.after) else { return Ok(()) };
        let store = self.store()?;
        // If the history has moved past the position meanwhile, the next read fails.
        if store.history().may_name_other_table(&store.view(), after, table, name) {
            return Err(SubscribeError::OtherTable { table: name.clone(), position: self.position() });
        }
        Ok(())
    }

    /// Fails unless this node still holds the selected table under `name`. A feed that has moved ahead, as on a node that
    /// lagged, may have passed the end of its table, and would then wait for ever.
    pub(super) fn check_still_held(&self, name: &TableName) -> Result<(), SubscribeError> {
        let view = self.store()?.view();
        let present = view.schema().table(name.as_str()).map(|table| table.id);
        let Some(table) = present.filter(|table| Some(*table) == self.selector.table()) else {
            return Err(SubscribeError::OtherTable { table: name.clone(), position: self.position() });
        };
        ready(view.table(table), name)?;
        Ok(())
    }

    /// Moves to another entry that this node has applied.
    pub(crate) fn reposition(&mut self, after: Option<Position>) -> Result<(), SubscribeError> {
        let store = self.store()?;
        self.system = Arc::clone(store.view().system());
        let page = store.history().read_scope(after, self.selector.scope(), 0);
        page.map_err(|error| SubscribeError::of(error, ClusterPosition::new(&self.system, after)))?;
        (self.after, self.read_upto, self.ended) = (after, after, false);
        self.is_caught_up = false;
        self.gap = None;
        self.read.clear();
        self.selected.clear();
        Ok(())
    }

    /// The position up to which every selected change has been returned.
    pub(crate) fn position(&self) -> ClusterPosition {
        match self.unchanged_until() {
            Some((system, until)) => ClusterPosition::new(&system, Some(until)),
            None => ClusterPosition::new(&self.system, self.after),
        }
    }

    /// How far a feed that has caught up may move without passing a change of its scope, with the cluster as of then or later.
    fn unchanged_until(&self) -> Option<(Arc<SystemState>, Position)> {
        let store = self.is_caught_up.then(|| self.store.upgrade())??;
        let until = store.history().unchanged_until(self.read_upto, self.selector.scope())?;
        Some((Arc::clone(store.read().system()), until))
    }

    /// Moves as far as [`Self::position`] may have reported, so that the position never goes back.
    fn pass_other_changes(&mut self) {
        if let Some((system, until)) = self.unchanged_until() {
            self.system = system;
            self.after = Some(until);
            self.read_upto = Some(until);
        }
        self.is_caught_up = false;
    }

    /// The error after the last entry of the replica. The feed keeps its newest position, since the store is about to close.
    pub(super) fn stopped(&mut self) -> SubscribeError {
        self.pass_other_changes();
        ReadError::Stopped.into()
    }

    pub(crate) fn selector(&self) -> &Selector {
        &self.selector
    }

    pub(crate) fn store(&self) -> Result<Arc<Store>, SubscribeError> {
        self.store.upgrade().ok_or(SubscribeError::Read(ReadError::Stopped))
    }

    /// The next change, as soon as there is one; `None` after the table's end.
    ///
    /// # Cancel safety
    ///
    /// Nothing is lost if the future is dropped.
    pub(crate) async fn next(&mut self) -> Result<Option<SelectedChange>, SubscribeError> {
        yield_if_retryable(self.await_change()).await
    }

    async fn await_change(&mut self) -> Result<Option<SelectedChange>, SubscribeError> {
        loop {
            // Marked as seen before reading: an entry that is published meanwhile notifies this task again.
            self.touched.borrow_and_update();
            let given = self.try_next()?;
            if given.is_some() || self.ended {
                return Ok(given);
            }
            if self.touched.changed().await.is_err() && !self.successor().await {
                return Err(self.stopped());
            }
        }
    }

    /// Leaves out the next changes, which are of one log index.
    pub(crate) async fn skip(&mut self, count: usize) -> Result<(), SubscribeError> {
        if count > 0 && self.next().await?.is_some() {
            self.selected.drain(..self.selected.len().min(count - 1));
        }
        Ok(())
    }

    /// Resolves when the scope is touched after this call; with `false` if the replica has stopped.
    pub(super) fn more(&self) -> impl Future<Output = bool> + Send + Sync + use<> {
        let mut touched = self.touched.clone();
        touched.borrow_and_update();
        let successor = self.successor();
        async move { touched.changed().await.is_ok() || successor.await }
    }

    /// Resolves once the next incarnation is ready; false if there is none.
    fn successor(&self) -> impl Future<Output = bool> + Send + Sync + use<> {
        let (succession, store) = (self.succession.clone(), Weak::clone(&self.store));
        async move {
            match succession {
                Some(succession) => succession.until_after(&store).await,
                None => false,
            }
        }
    }

    /// The next change, if there is one already.
    pub(crate) fn try_next(&mut self) -> Result<Option<SelectedChange>, SubscribeError> {
        let next = self.gap.clone().map_or_else(|| self.next_of_incarnation(), Err);
        let is_exhausted = matches!(next, Ok(None) | Err(SubscribeError::Read(ReadError::Stopped)));
        if is_exhausted && !self.ended && self.follow_node() {
            return self.gap.clone().map_or(Ok(None), Err);
        }
        next
    }

    fn next_of_incarnation(&mut self) -> Result<Option<SelectedChange>, SubscribeError> {
        while !self.ended {
            if let Some(given) = self.give() {
                return Ok(Some(given));
            }
            if !self.read_on()? {
                break;
            }
        }
        Ok(None)
    }

    /// Whether the table, or this node's copy of it, was deleted.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended
    }

    fn give(&mut self) -> Option<SelectedChange> {
        loop {
            let entry = self.read.front()?;
            let Some(at) = self.selected.pop_front() else {
                self.after = Some(entry.position);
                self.read.pop_front();
                self.select();
                continue;
            };
            let change = entry.changes.get(at)?.clone();
            let (position, more) = (entry.position, !self.selected.is_empty());
            self.ended = self.selector.ends_with(&change);
            if !more || self.ended {
                self.after = Some(position);
            }
            return Some(SelectedChange { index: position.log_index(), more: more && !self.ended, change });
        }
    }

    /// Looks for selected changes in the first entry that was read.
    fn select(&mut self) {
        let Some(entry) = self.read.front() else {
            self.after = self.read_upto;
            return;
        };
        let wanted = entry.changes.iter().enumerate().filter(|(_, change)| self.selector.wants(change));
        self.selected = wanted.map(|(at, _)| at).collect();
    }

    /// Reads more of the history. False if there is nothing more at the moment.
    fn read_on(&mut self) -> Result<bool, SubscribeError> {
        self.pass_other_changes();
        let store = self.store()?;
        let page = store.history().read_scope(self.read_upto, self.selector.scope(), ENTRIES_AT_ONCE);
        // After the page, which may hold the founding of the cluster or the beginning of an epoch.
        self.system = Arc::clone(store.read().system());
        let page = page.map_err(|error| SubscribeError::of(error, self.position()))?;
        self.is_caught_up = page.entries.is_empty();
        self.read_upto = page.upto;
        self.read = page.entries.into();
        self.select();
        Ok(!self.is_caught_up)
    }
}
