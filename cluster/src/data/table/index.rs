//! Finds records of a typed table by a secondary index.

use std::marker::PhantomData;
use std::ops::RangeBounds;

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::{IndexHandle, Record, Value, ValueFor};

use super::Table;
use crate::data::indexes::IndexScan;
use crate::data::indexes::declared::entries;

/// A secondary index of a typed table. Reads are local, as those of the [`Table`] are.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// use serde::{Deserialize, Serialize};
/// use tabularaft::{Node, Record};
///
/// #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
/// #[record(table = "user", copy = "ram", crate = "tabularaft::schema")]
/// struct User { #[key] id: u64, #[index(unique)] mail: String, #[index] city: Option<String> }
///
/// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// node.create_table::<User>().await?;
/// let users = node.table::<User>()?;
/// users.insert(&User { id: 1, mail: "ann@x.org".into(), city: Some("Bern".into()) }).await?;
/// users.insert(&User { id: 2, mail: "bob@x.org".into(), city: None }).await?;
///
/// assert_eq!(users.index("city")?.get("Bern")?[0].id, 1);
/// assert_eq!(users.index("city")?.get(None::<String>)?[0].id, 2);
/// assert_eq!(users.index("mail")?.first_of("bob@x.org")?.map(|user| user.id), Some(2));
/// let taken = users.insert(&User { id: 3, mail: "bob@x.org".into(), city: None }).await.unwrap_err();
/// assert!(taken.to_string().contains("is taken by the record with key 2"));
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
pub struct Index<'t, R> {
    table: &'t Table<R>,
    name: String,
}

impl_debug!(Index<'t, R>, name);

/// # Secondary indexes
impl<R: Record> Table<R> {
    /// A secondary index that the record type declares; [`Record::indexes`] has the handles.
    pub fn by<V>(&self, index: IndexHandle<R, V> /* from `R::indexes()` */) -> TypedIndex<'_, R, V> {
        TypedIndex::new(IndexScan::in_table(self, index.name()))
    }

    /// The secondary index of this name. Use [`Table::by`], unless the index was added at run time.
    ///
    /// # Errors
    ///
    /// [`ReadError::Index`] if there is none, or it cannot be read on this node: while it is being built
    /// [`Node::wait_for_index`](crate::Node::wait_for_index) waits for it.
    pub fn index(&self, name: &str) -> Result<Index<'_, R>, ReadError> {
        self.read(|reading| entries(reading.copy, R::declaration(), name, None).map(drop))?;
        Ok(Index { table: self, name: name.to_owned() })
    }
}

impl<'t, R: Record> Index<'t, R> {
    /// All records with this value, in the order of their keys.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn get(&self, value: impl Into<Value>) -> Result<Vec<R>, ReadError> {
        self.scan().value(value).records()
    }

    /// The first record with this value: of a unique index, the only one.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn first_of(&self, value: impl Into<Value>) -> Result<Option<R>, ReadError> {
        self.scan().value(value).first()
    }

    /// How many records have this value.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn count(&self, value: impl Into<Value>) -> Result<u64, ReadError> {
        self.scan().value(value).count()
    }

    /// A record with the lowest value.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn first(&self) -> Result<Option<R>, ReadError> {
        self.scan().first()
    }

    /// A record with the highest value.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn last(&self) -> Result<Option<R>, ReadError> {
        self.scan().reverse().first()
    }

    /// Begins a scan: ranges, prefixes, the other direction, keys, pages.
    pub fn scan(&self) -> IndexScan<'t, R> {
        IndexScan::in_table(self.table, &self.name)
    }
}

/// A secondary index that takes only values of its type `V`. An index over several fields takes a tuple with the values of
/// all its fields, or of the first ones.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// # use serde::{Deserialize, Serialize};
/// # use tabularaft::{Node, Record};
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "player", copy = "ram", index(name = "ranking", fields(league, score)))]
/// struct Player { #[key] id: u64, #[index(unique)] name: String, league: u8, score: u32 }
///
/// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// # node.create_table::<Player>().await?;
/// let (players, index) = (node.table::<Player>()?, Player::indexes());
/// for (id, name, league, score) in [(1, "ann", 1, 30), (2, "bob", 1, 50), (3, "cid", 2, 90)] {
///     players.insert(&Player { id, name: name.into(), league, score }).await?;
/// }
/// assert_eq!(players.by(index.name).first_of("cid")?.unwrap().id, 3);
/// assert_eq!(players.by(index.ranking).value((1,)).reverse().first()?.unwrap().name, "bob");
/// assert_eq!(players.by(index.ranking).range((1, 40)..(2, 0)).count()?, 1);
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[must_use]
pub struct TypedIndex<'t, R, V> {
    scan: IndexScan<'t, R>,
    values: PhantomData<fn(V)>,
}

impl_debug!(TypedIndex<'t, R, V>);

impl<'t, R: Record, V> TypedIndex<'t, R, V> {
    pub(crate) fn new(scan: IndexScan<'t, R>) -> Self {
        Self { scan, values: PhantomData }
    }

    /// All records with this value.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn get(self, value: impl ValueFor<V>) -> Result<Vec<R>, ReadError> {
        self.value(value).records()
    }

    /// The first record with this value: of a unique index, the only one.
    ///
    /// # Errors
    ///
    /// As [`IndexScan::records`].
    pub fn first_of(self, value: impl ValueFor<V>) -> Result<Option<R>, ReadError> {
        self.value(value).first()
    }

    /// Begins a scan of the records with this value.
    pub fn value(self, value: impl ValueFor<V>) -> IndexScan<'t, R> {
        self.scan.value(value.into_value())
    }

    /// Begins a scan of the records with values in the range. As [`IndexScan::range`], it has no `None`.
    pub fn range<Q: ValueFor<V> + Clone>(self, range: impl RangeBounds<Q>) -> IndexScan<'t, R> {
        let (low, high) = (range.start_bound().cloned(), range.end_bound().cloned());
        self.scan.range((low.map(Q::into_value), high.map(Q::into_value)))
    }

    /// Begins a scan of all records, in the order of their values.
    pub fn scan(self) -> IndexScan<'t, R> {
        self.scan
    }
}
