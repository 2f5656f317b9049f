//! The requests of clients and their outcomes, as the clients saw them.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use tabularaft::WriteError;

/// Returns the microseconds since the beginning of a run; all clients share the clock.
type Clock = dyn Fn() -> u64 + Send + Sync;

/// All operations of a run, shared by all clients.
#[derive(Clone)]
pub(crate) struct ClientLog {
    clock: Arc<Clock>,
    book: Arc<Mutex<Book>>,
}

#[derive(Debug, Default)]
struct Book {
    operations: Vec<Operation>,
    /// How often all copies of the ram tables were lost; each loss may take any earlier write.
    losses: u32,
    /// When all processes had ended, the last time.
    died_us: Option<u64>,
    /// When the last restore of each table ran. A restore that was not acknowledged has no end.
    restored_us: BTreeMap<String, Range<u64>>,
}

/// One operation of one client. A client runs one operation at a time; one that dies, or does not learn the
/// outcome, continues under a new number, as checkers of histories expect. Its caller stays the same.
#[derive(Debug, Clone)]
pub(crate) struct Operation {
    pub(crate) client: u64,
    /// `None`: the order of its writes is not checked.
    pub(crate) caller: Option<Caller>,
    pub(crate) table: &'static str,
    pub(crate) key: String,
    pub(crate) what: What,
    pub(crate) began_us: u64,
    /// `None`: the client died first, or the run ended.
    pub(crate) end: Option<End>,
}

/// A `Node` or a `Client` with its clones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Caller {
    /// The node on this machine, in this start of its process.
    Member(usize, u64),
    /// A client on a machine of its own, which outlives the nodes.
    Outside(u64),
}

/// The requested operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum What {
    /// Put this value under the key.
    Write(u64),
    /// The same, if the record still has this version.
    Swap { expected: u64, value: u64 },
    /// A linearizable read.
    Read,
    /// Add one to the counter.
    Count,
    /// Add this element to the set.
    Add(u64),
    /// Look for this element, whose addition was given up, and delete the element only if it is there.
    Undo(u64),
    /// Move an amount between two accounts.
    Transfer { from: u64, to: u64, amount: u64 },
}

/// How an operation ended.
#[derive(Debug, Clone)]
pub(crate) struct End {
    pub(crate) at_us: u64,
    pub(crate) reply: Reply,
}

/// The outcome that the client received.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Reply {
    /// It is done, and the record has this version.
    Version(u64),
    /// This is what the key holds: a version (0: no record) and a value.
    Value { version: u64, value: u64 },
    /// The counter has this value now.
    Sum(u64),
    /// It is done.
    Done,
    /// It did not happen and never will.
    No(String),
    /// It may happen, or may have happened.
    Unknown,
}

impl Reply {
    /// The outcome of a failed write.
    pub(crate) fn error(error: &WriteError) -> Self {
        match error {
            WriteError::Unknown { .. } => Self::Unknown,
            other => Self::No(other.to_string()),
        }
    }

    /// Whether the operation took effect for certain.
    pub(crate) fn is_yes(&self) -> bool {
        !matches!(self, Self::No(_) | Self::Unknown)
    }
}

impl ClientLog {
    /// An empty log; `clock` returns microseconds.
    pub(crate) fn new(clock: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self { clock: Arc::new(clock), book: Arc::default() }
    }

    fn book(&self) -> MutexGuard<'_, Book> {
        self.book.lock()
    }

    /// The time, by the clock of all clients.
    pub(crate) fn now_us(&self) -> u64 {
        (self.clock)()
    }

    /// Records an operation before it is sent, and returns its number.
    pub(crate) fn begin(&self, client: u64, table: &'static str, key: &str, what: What) -> usize {
        self.begin_as(None, client, table, key, what)
    }

    /// The same for a known caller.
    pub(crate) fn begin_as(
        &self,
        caller: Option<Caller>,
        client: u64,
        table: &'static str,
        key: &str,
        what: What,
    ) -> usize {
        let mut book = self.book();
        let began_us = (self.clock)();
        book.operations.push(Operation {
            client,
            caller,
            table,
            key: key.to_owned(),
            what,
            began_us,
            end: None,
        });
        book.operations.len() - 1
    }

    /// Records its end.
    pub(crate) fn end(&self, number: usize, reply: Reply) {
        let mut book = self.book();
        let end = End { at_us: (self.clock)(), reply };
        if let Some(operation) = book.operations.get_mut(number) {
            operation.end = Some(end);
        }
    }

    /// Notes that all copies of the ram tables are lost.
    pub(crate) fn lose_ram(&self) {
        self.book().losses += 1;
    }

    /// Notes that every process has just ended.
    pub(crate) fn note_death_of_all(&self) {
        let now_us = self.now_us();
        self.book().died_us = Some(now_us);
    }

    /// When all processes had ended, the last time.
    pub(crate) fn died_us(&self) -> Option<u64> {
        self.book().died_us
    }

    /// Notes that a restore of this table begins.
    pub(crate) fn note_restore(&self, table: &str) {
        let now_us = self.now_us();
        self.book().restored_us.insert(table.to_owned(), now_us..u64::MAX);
    }

    /// Notes that the last restore of this table was acknowledged.
    pub(crate) fn note_restored(&self, table: &str) {
        let now_us = self.now_us();
        if let Some(restore_us) = self.book().restored_us.get_mut(table) {
            restore_us.end = now_us;
        }
    }

    /// When the last restore of each table ran.
    pub(crate) fn restored_us(&self) -> BTreeMap<String, Range<u64>> {
        self.book().restored_us.clone()
    }

    /// How often all copies of the ram tables were lost.
    pub(crate) fn losses(&self) -> u32 {
        self.book().losses
    }

    /// Everything so far.
    pub(crate) fn operations(&self) -> Vec<Operation> {
        self.book().operations.clone()
    }

    /// How many operations are known to have taken effect.
    pub(crate) fn successes(&self) -> usize {
        self.book().operations.iter().filter(|op| op.is_done()).count()
    }
}

impl Operation {
    /// Whether it took effect for certain.
    pub(crate) fn is_done(&self) -> bool {
        self.end.as_ref().is_some_and(|end| end.reply.is_yes())
    }

    /// Whether it certainly did not take effect.
    pub(crate) fn is_refused(&self) -> bool {
        matches!(&self.end, Some(End { reply: Reply::No(_), .. }))
    }

    /// Whether its table is in memory alone.
    pub(crate) fn is_in_ram(&self) -> bool {
        self.table.starts_with("ram")
    }
}
