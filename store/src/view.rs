//! A view: all tables and what belongs to them at one log index.
//!
//! # Invariants
//!
//! A view never changes, and keeps at most one old copy of each page. The copy-on-write maps in `maps/`
//! ensure both (decision 0003).

use std::sync::{Arc, Weak};

use bytes::Bytes;
use tabularaft_schema::{Schema, TableId, TableName};

use crate::entry::position::{LogIndex, Position};
use crate::entry::request::{RequestId, Seen};
use crate::replicated::cluster_state::ClusterState;
use crate::replicated::membership::SystemState;
use crate::replicated::version_clock::ClockMark;
use crate::table::view::TableView;

/// An immutable, consistent state of all tables that this node holds. Taking and holding one costs next to nothing;
/// while it is held, what the writer overwrites in memory and on disk is kept.
#[derive(Debug, Default)]
pub struct View {
    pub(crate) cluster: ClusterState,
    pub(crate) tables: TableViews,
    /// Shared by all views of one [`ViewPeriod`].
    pub(crate) period: Arc<()>,
    pub(crate) system_changes: u64,
}

/// The views that were made between two calls of [`Store::end_view_period`](crate::store::Store::end_view_period).
#[derive(Debug)]
pub struct ViewPeriod(pub(crate) Weak<()>);

impl ViewPeriod {
    /// Whether one of them still exists, other than the newest view of the store.
    pub fn is_held(&self, newest: &View) -> bool {
        self.0.strong_count() > usize::from(std::ptr::eq(self.0.as_ptr(), Arc::as_ptr(&newest.period)))
    }
}

impl View {
    /// The last entry that the view includes; `None` before the first.
    pub fn applied(&self) -> Option<Position> {
        self.cluster.applied
    }

    /// The log index of the last entry that the view includes; 0 before the first.
    pub fn applied_index(&self) -> LogIndex {
        self.cluster.applied_index()
    }

    /// The Raft group whose log the view follows; always 0 so far.
    pub fn group(&self) -> u32 {
        self.cluster.group
    }

    /// All table definitions.
    pub fn schema(&self) -> &Arc<Schema> {
        &self.cluster.schema
    }

    /// The cluster and its members.
    pub fn system(&self) -> &Arc<SystemState> {
        &self.cluster.system
    }

    /// A number that differs between two views of this store if an entry between them has changed the members, or a table with a
    /// reserved name.
    #[doc(hidden)]
    pub fn system_changes(&self) -> u64 {
        self.system_changes
    }

    /// The last Raft membership, as it was given to [`Applier::apply_membership`](crate::apply::applier::Applier::apply_membership).
    pub fn membership(&self) -> Option<&Bytes> {
        self.cluster.membership.as_ref()
    }

    /// The greatest version that any record has had. The next one is greater.
    pub fn last_version(&self) -> u64 {
        self.cluster.last_version
    }

    /// The number of the last batch of this term that was applied, see [`Link`](crate::entry::batch::Link); 0 if none was.
    pub fn last_batch(&self, term: u64) -> u64 {
        self.cluster.last_batch(term)
    }

    /// The time of the cluster's clock that was logged last, in milliseconds; `None` if none was, since no table
    /// has a time to live.
    pub fn logged_ms(&self) -> Option<u64> {
        self.cluster.clock.logged_ms()
    }

    /// The newest mark of the cluster's clock.
    pub fn last_clock_mark(&self) -> Option<ClockMark> {
        self.cluster.clock.last_mark()
    }

    /// The greatest version that is certain to have been written at or before a time by the cluster's clock.
    pub fn written_by(&self, at_ms: u64) -> Option<u64> {
        self.cluster.clock.written_by(at_ms)
    }

    /// The time of the first mark of the cluster's clock after a time. For all times before it,
    /// [`written_by`](Self::written_by) returns the same version.
    pub fn next_clock_mark(&self, after_ms: u64) -> Option<u64> {
        self.cluster.clock.next_mark(after_ms)
    }

    /// The outcome of a request, as far as the exactly-once window reaches.
    pub fn outcome(&self, request: &RequestId) -> Seen {
        self.cluster.outcome(request)
    }

    /// The highest sequence number of the incarnation in the exactly-once window.
    #[doc(hidden)]
    pub fn newest_request_of(&self, incarnation: crate::data_dir::incarnation::Incarnation) -> Option<u64> {
        self.cluster.newest_request_of(incarnation)
    }

    /// The copy of a table; `None` if this node holds none.
    pub fn table(&self, id: TableId) -> Option<&Arc<TableView>> {
        self.tables.get(id)
    }

    /// The copy of a table by its name.
    pub fn table_named(&self, name: &TableName) -> Option<&Arc<TableView>> {
        self.table(self.cluster.schema.table(name)?.id)
    }

    /// The copies that this node holds, by table id.
    pub fn tables(&self) -> impl Iterator<Item = &Arc<TableView>> {
        self.tables.iter()
    }

    /// Everything but the records, to be installed on another node together with copies of the tables of this view.
    pub fn snapshot_meta(&self) -> Bytes {
        self.cluster.seal().into()
    }
}

const TABLES_PER_CHUNK: usize = 32;

type Chunk = [Option<Arc<TableView>>; TABLES_PER_CHUNK];

/// Table views by id, in chunks, so that publishing one changed table among thousands copies little.
#[derive(Debug, Clone, Default)]
pub(crate) struct TableViews {
    /// Sorted by the numbers of the chunks.
    chunks: Vec<(u64, Arc<Chunk>)>,
}

impl TableViews {
    fn get(&self, id: TableId) -> Option<&Arc<TableView>> {
        let (number, place) = chunk_and_place(id);
        let (_, chunk) = self.chunks.get(self.find(number).ok()?)?;
        chunk.get(place)?.as_ref()
    }

    fn iter(&self) -> impl Iterator<Item = &Arc<TableView>> {
        self.chunks.iter().flat_map(|(_, chunk)| chunk.iter().flatten())
    }

    /// `None` removes the table's view.
    pub(crate) fn set(&mut self, id: TableId, view: Option<Arc<TableView>>) {
        let (number, place) = chunk_and_place(id);
        let found = self.find(number).unwrap_or_else(|free| {
            self.chunks.insert(free, (number, Arc::default()));
            free
        });
        let (_, chunk) = self.chunks.get_mut(found).expect("the chunk was found or inserted");
        *Arc::make_mut(chunk).get_mut(place).expect("the remainder is below the length") = view;

        if chunk.iter().all(Option::is_none) {
            self.chunks.remove(found);
        }
    }

    fn find(&self, number: u64) -> Result<usize, usize> {
        self.chunks.binary_search_by_key(&number, |(number, _)| *number)
    }
}

fn chunk_and_place(id: TableId) -> (u64, usize) {
    let size = TABLES_PER_CHUNK as u64;
    (id.0 / size, (id.0 % size) as usize)
}
