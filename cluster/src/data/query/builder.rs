//! Queries of a typed table.

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::progress::{OnProgress, Progress};
use tabularaft_engine::error::ReadError;
use tabularaft_schema::Record;

use super::wanted::Wanted;
use crate::data::table::Table;
use crate::data::transaction::{ReadTable, Reading};

/// A query of a typed table. It reads one view of the local copy, on the fastest access path that the table
/// offers: by key, by a range of keys, through a secondary index, or else by a scan of all records.
///
/// ```
/// # tokio::runtime::Runtime::new().unwrap().block_on(async {
/// use serde::{Deserialize, Serialize};
/// use tabularaft::{Node, Record};
///
/// #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
/// #[record(table = "employee", copy = "ram", crate = "tabularaft::schema")]
/// struct Employee { #[key] number: u64, #[index] room: u64, salary: u64 }
///
/// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
/// node.create_table::<Employee>().await?;
/// let employees = node.table::<Employee>()?;
/// for number in 0..100 {
///     employees.insert(&Employee { number, room: number % 10, salary: number * 7 % 50 }).await?;
/// }
/// let employee = Employee::fields();
/// let query = employees.query().filter(employee.room.eq(3).and(employee.salary.gt(20))).order_by(employee.salary).limit(2);
/// assert_eq!(
///     query.explain()?.to_string(),
///     "table employee: index room, room = 3, 10 records looked at; of these where salary > 20; sorted by salary; at most 2"
/// );
/// assert_eq!(query.records()?.iter().map(|found| found.salary).collect::<Vec<_>>(), [21, 21]);
/// let paid = employees.query().filter(employee.room.is_in([1, 2])).fold(0, |sum, found| sum + found.salary)?;
/// assert_eq!(paid, 510);
/// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
/// ```
#[must_use]
pub struct Query<'t, R> {
    pub(super) table: &'t Table<R>,
    pub(super) wanted: Wanted<'static>,
    pub(super) tests: Vec<Test<'t, R>>,
    pub(super) on_progress: Option<Box<OnProgress<'t>>>,
}

impl_debug!(Query<'t, R>);

/// A [`Query`] in a transaction or a view. In a transaction it sees that one's writes, and all that it has looked at counts as
/// read: a query that needs a scan conflicts with any change of the table.
#[must_use]
pub struct ReadQuery<'t, R> {
    pub(super) reading: Reading<'t>,
    pub(super) wanted: Wanted<'static>,
    pub(super) tests: Vec<Test<'t, R>>,
}

impl_debug!(ReadQuery<'t, R>);

/// A caller's predicate on whole records.
pub(super) type Test<'t, R> = Box<dyn Fn(&R) -> bool + Send + Sync + 't>;

/// # Queries
impl<R: Record> Table<R> {
    /// Begins a query, which returns all records unless it is narrowed.
    pub fn query(&self) -> Query<'_, R> {
        let wanted = Wanted::all(R::declaration());
        Query { table: self, wanted, tests: Vec::new(), on_progress: None }
    }
}

impl<'t, R: Record> ReadTable<'t, R> {
    /// Begins a query, which returns all records unless it is narrowed.
    pub fn query(&self) -> ReadQuery<'t, R> {
        ReadQuery { reading: self.reading, wanted: Wanted::all(R::declaration()), tests: Vec::new() }
    }
}

impl<'t, R: Record> Query<'t, R> {
    /// [`delete`](Query::delete) and [`update`](Query::update) call this after each step.
    pub fn on_progress(mut self, on_progress: impl Fn(Progress) + Send + Sync + 't) -> Self {
        self.on_progress = Some(Box::new(on_progress));
        self
    }

    pub(super) fn read<T>(
        &self,
        read: impl FnOnce(Reading<'_>) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        self.table.read(read)
    }
}

impl<R> ReadQuery<'_, R> {
    pub(super) fn read<T>(&self, read: impl FnOnce(Reading<'_>) -> T) -> T {
        self.reading.note_use();
        read(self.reading)
    }
}
