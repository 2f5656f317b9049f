//! Notices the reads that a transaction's closure makes past its transaction. The closure runs in its caller's thread.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use tabularaft_schema::TableId;

thread_local! {
    /// Apart from the tables, so that all other reads only test a flag.
    static IS_WATCHED: Cell<bool> = const { Cell::new(false) };
    static TABLES: RefCell<BTreeSet<TableId>> = const { RefCell::new(BTreeSet::new()) };
}

/// Collects the tables that this thread reads through plain handles and views, until it is dropped.
pub(crate) struct PlainReads(());

impl PlainReads {
    pub(crate) fn watch() -> Self {
        IS_WATCHED.set(true);
        Self(())
    }

    /// Called for each read outside of a transaction.
    #[inline]
    pub(crate) fn note(table: TableId) {
        if IS_WATCHED.get() {
            Self::remember(table);
        }
    }

    #[cold]
    fn remember(table: TableId) {
        TABLES.with_borrow_mut(|tables| tables.insert(table));
    }

    pub(crate) fn into_tables(self) -> BTreeSet<TableId> {
        TABLES.take()
    }
}

impl Drop for PlainReads {
    fn drop(&mut self) {
        IS_WATCHED.set(false);
        TABLES.take();
    }
}
