//! The transaction whose closure this thread is running. A read through a handle that the closure has captured joins that
//! transaction. A read that cannot join fails the transaction, whatever the closure does with the error.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::rc::Rc;

use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::{Rejection, not_applicable};
use tabularaft_schema::{Record, TableDef, TableName};

use crate::data::ddl::sequence::Counter;

thread_local! {
    /// Apart from the transaction, so that all other reads only test a flag.
    static IS_OPEN: Cell<bool> = const { Cell::new(false) };
    static OPEN: RefCell<Option<Open>> = const { RefCell::new(None) };
}

struct Open {
    /// A `Tx`, or a `RemoteTx` of the layer above.
    transaction: Rc<dyn Any>,
    captures: Option<Box<Captures>>,
}

/// What a closure has done through captured handles. Most closures have none.
#[derive(Default)]
pub(crate) struct Captures {
    /// The first call that could not join, which has to fail the transaction.
    pub(crate) refusal: Option<Rejection>,
    read_tables: Vec<TableName>,
}

fn with_captures(change: impl FnOnce(&mut Captures)) {
    OPEN.with_borrow_mut(|open| open.as_mut().map(|open| change(open.captures.get_or_insert_default())));
}

/// Brings back what was open before, also after a panic.
struct Ending<'c> {
    outer: Option<Open>,
    captures: &'c mut Option<Box<Captures>>,
}

impl Drop for Ending<'_> {
    #[inline]
    fn drop(&mut self) {
        IS_OPEN.set(self.outer.is_some());
        *self.captures = OPEN.replace(self.outer.take()).and_then(|open| open.captures);
    }
}

/// Runs a closure, or polls its future once. `captures` passes from one poll to the next.
#[inline]
pub(crate) fn within(
    transaction: Rc<dyn Any>,
    captures: &mut Option<Box<Captures>>,
    closure: &mut dyn FnMut(),
) {
    let outer = OPEN.replace(Some(Open { transaction, captures: captures.take() }));
    let _ending = Ending { outer, captures };
    IS_OPEN.set(true);
    closure();
}

/// The transaction that a read of this table joins, or fails if the transaction is no `T`. Local content is in no
/// transaction. Nor are the store's own tables, which its calls read by themselves.
#[inline]
pub(crate) fn joined_by<T: Any>(def: &TableDef) -> Result<Option<Rc<T>>, ReadError> {
    if IS_OPEN.get() { join(def) } else { Ok(None) }
}

#[cold]
fn join<T: Any>(def: &TableDef) -> Result<Option<Rc<T>>, ReadError> {
    if !is_concerned(def) {
        return Ok(None);
    }
    with_captures(|captures| {
        if !captures.read_tables.contains(&def.name) {
            captures.read_tables.push(def.name.clone());
        }
    });
    current().map(Some).ok_or_else(|| refuse(def, "a handle of another kind than the transaction"))
}

/// Fails the open transaction, because a view has its own moment.
#[inline]
pub(crate) fn note_read_of_view(def: &TableDef) {
    if IS_OPEN.get() && is_concerned(def) {
        refuse(def, "a view, or an iterator from before the transaction");
    }
}

/// Refuses a write outside the open transaction to a table that a captured handle has read. The write would fail the
/// transaction's check of that read, and happen again in each attempt.
#[inline]
pub(crate) fn check_outside_write(def: &TableDef) -> Result<(), Rejection> {
    let has_read =
        |open: &Open| open.captures.iter().any(|captures| captures.read_tables.contains(&def.name));
    if !IS_OPEN.get() || !OPEN.with_borrow(|open| open.iter().any(has_read)) {
        return Ok(());
    }
    let why = "a transaction's closure has read it through a captured handle, and a write through a handle is no part of the \
               transaction; write the table through `tx`";
    Err(fail(not_applicable(def, why)))
}

pub(crate) fn current<T: Any>() -> Option<Rc<T>> {
    OPEN.with_borrow(|open| Rc::clone(&open.as_ref()?.transaction).downcast().ok())
}

fn is_concerned(def: &TableDef) -> bool {
    !def.options.local_content
        && !def.name.starts_with(TableName::RESERVED_PREFIX)
        && def.name.as_str() != Counter::TABLE
}

/// Fails the open transaction, and returns the error for the read.
#[cold]
pub(crate) fn refuse(def: &TableDef, through: &str) -> ReadError {
    let why = format!(
        "a transaction's closure has read it through {through}, so the transaction cannot check that read; read the table \
         through `tx`, or before the transaction"
    );
    ReadError::Refused(fail(not_applicable(def, why)))
}

fn fail(refusal: Rejection) -> Rejection {
    with_captures(|captures| _ = captures.refusal.get_or_insert_with(|| refusal.clone()));
    refusal
}
