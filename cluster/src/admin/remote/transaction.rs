//! Transactions over remote tables. Each read brings back its guards, and one request has the leader check them all.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_schema::{Record, TableId};

use super::failure::Failure;
use super::link::Link;
use super::message::{Ask, Opened, What};
use super::source::Source;
use super::table::RemoteTable;
use super::tx_table::RemoteTxTable;
use crate::base::debug::impl_debug;
use crate::base::runtime;
use crate::data::transaction::conflict::{key_as_text, pause};
use crate::data::transaction::{TransactionError, TxError, check_size};
use crate::engine::error::{ReadError, RemoteError, TooLarge, WriteError};
use crate::engine::write::{Durability, Guard, Op, Rejection, Request, not_applicable};

/// What an operation takes beside its key and its record.
const OP_BYTES: usize = 16;
/// No attempt begins this close to the deadline, since its outcome might be unknown.
const LAST_ATTEMPT: Duration = Duration::from_millis(200);

/// One attempt of a transaction over remote tables; see [`Client::transaction`](super::Client::transaction).
#[derive(Clone)]
pub struct RemoteTx {
    link: Arc<Link>,
    attempt: Arc<Attempt>,
}
impl_debug!(RemoteTx);

pub(super) struct Attempt {
    pub(super) deadline: Instant,
    collected: Mutex<Collected>,
}

#[derive(Default)]
struct Collected {
    /// The handles that were opened, each with the shape that it had then.
    tables: Vec<(Source, Arc<Opened>)>,
    guards: Vec<Guard>,
    /// Their records are in the shapes of their tables.
    ops: Vec<Op>,
    bytes: usize,
    durability: Durability,
    has_ended: bool,
}

impl RemoteTx {
    /// The table of a handle of the same client or node. One with local content is refused.
    pub fn open<R: Record>(&self, table: &RemoteTable<R>) -> Result<RemoteTxTable<R>, TxError> {
        let mut source = table.source.clone();
        let opened = source.opened();
        let refused = |why| Err(not_applicable(&opened.shape.def, why).into());
        if !self.link.is_same_as(&source.link) {
            return refused("its handle is of another client or node than the transaction");
        }
        if opened.shape.def.options.local_content {
            return refused("its content is local to each node, so it cannot be used in transactions");
        }
        self.attempt.note_reads(source.guards.clone());
        let tables = &mut self.attempt.collected.lock().tables;
        if !tables.iter().any(|(_, known)| Arc::ptr_eq(known, &opened)) {
            tables.push((source.clone(), Arc::clone(&opened)));
        }
        source.attempt = Some((Arc::clone(&self.attempt), opened));
        Ok(RemoteTxTable::new(source, Arc::clone(&self.attempt)))
    }

    /// As [`Tx::set_durability`](crate::Tx::set_durability).
    pub fn set_durability(&self, durability: Durability) {
        self.attempt.collected.lock().durability = durability;
    }

    /// As [`Tx::abort`](crate::Tx::abort).
    pub fn abort<T>(
        &self,
        reason: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Result<T, TxError> {
        Err(TxError::abort(reason))
    }
}

impl Attempt {
    /// The writes so far that a read may meet.
    pub(super) fn written(&self, table: TableId, what: &What) -> Vec<Op> {
        let is_met = |op: &&Op| match (op, what) {
            _ if op.table() != Some(table) => false,
            (
                Op::Put { key, .. }
                | Op::Delete { key, .. }
                | Op::DeleteObject { key, .. }
                | Op::Update { key, .. },
                What::Keys(keys),
            ) => keys.contains(key),
            _ => true,
        };
        self.collected.lock().ops.iter().filter(is_met).cloned().collect()
    }

    pub(super) fn note_reads(&self, guards: Vec<Guard>) {
        let mut collected = self.collected.lock();
        collected.bytes += guards.iter().map(Guard::bytes).sum::<usize>();
        collected.guards.extend(guards);
    }

    pub(super) fn push(&self, op: Op) -> Result<(), TxError> {
        let mut collected = self.collected.lock();
        if collected.has_ended {
            return Err(ReadError::from(RemoteError::Invalid(
                "the transaction has ended; write inside its closure".to_owned(),
            ))
            .into());
        }
        collected.bytes += op.bytes() + OP_BYTES;
        collected.ops.push(op);
        Ok(collected.check_size()?)
    }
}

impl Collected {
    fn check_size(&self) -> Result<(), TooLarge> {
        let Some((_, limits)) = self.tables.first() else { return Ok(()) };
        check_size(
            (self.guards.len() + self.ops.len(), limits.records_max as usize),
            (self.bytes, limits.bytes_max as usize),
        )
    }
}

/// A transaction that has not been accepted yet.
pub(super) struct Run {
    link: Arc<Link>,
    deadline: Instant,
    last_attempt: Instant,
    durability: Durability,
    attempts: u32,
}

impl Run {
    pub(super) fn new(link: Arc<Link>, timeout: Duration) -> Self {
        let last_attempt = runtime::after(timeout.saturating_sub(LAST_ATTEMPT).max(timeout / 2));
        Self {
            link,
            deadline: runtime::after(timeout),
            last_attempt,
            durability: Durability::default(),
            attempts: 0,
        }
    }

    /// With the timeout and the durability of a handle.
    pub(super) fn on(source: &Source) -> Self {
        Self { durability: source.durability, ..Self::new(Arc::clone(&source.link), source.timeout) }
    }

    pub(super) async fn repeat<T, F: Future<Output = Result<T, TxError>>>(
        mut self,
        mut body: impl FnMut(RemoteTx) -> F,
    ) -> Result<T, TransactionError> {
        loop {
            let tx = self.begin();
            if let Some(value) = self.end(&tx, body(tx.clone()).await).await? {
                return Ok(value);
            }
        }
    }

    pub(super) fn begin(&mut self) -> RemoteTx {
        self.attempts += 1;
        let collected = Mutex::new(Collected { durability: self.durability, ..Collected::default() });
        RemoteTx {
            link: Arc::clone(&self.link),
            attempt: Arc::new(Attempt { deadline: self.deadline, collected }),
        }
    }

    /// `None`: the closure is to run again.
    pub(super) async fn end<T>(
        &self,
        tx: &RemoteTx,
        outcome: Result<T, TxError>,
    ) -> Result<Option<T>, TransactionError> {
        let mut collected = std::mem::replace(
            &mut *tx.attempt.collected.lock(),
            Collected { has_ended: true, ..Collected::default() },
        );
        collected.check_size().map_err(TxError::from)?;
        // The reads may be of several views, so an error counts only if they all still hold.
        if outcome.is_err() {
            collected.ops.clear();
        }
        match (self.submit(collected).await, outcome) {
            (Ok(true), outcome) => Ok(Some(outcome?)),
            (Ok(false), _) => Ok(None),
            // The read that has used up the time says why.
            (Err(_), Err(error @ TxError::Read(_))) if runtime::now() >= self.last_attempt => {
                Err(error.into())
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Whether the leader has accepted the attempt.
    fn submit(&self, collected: Collected) -> BoxFuture<'_, Result<bool, TransactionError>> {
        Box::pin(async move {
            let Collected { tables, guards, ops, durability, .. } = collected;
            if tables.is_empty() {
                return Ok(true);
            }
            let reads_only = ops.is_empty();
            let known: Vec<_> = tables.iter().map(|(_, opened)| opened.known).collect();
            let request = Request::transaction(guards, ops, None).with_durability(durability);
            let request = known
                .iter()
                .fold(request, |request, table| request.with_record_version(table.id, table.version));
            let Err(failure) = self.link.ask(&Ask::Write { tables: known, request }, self.deadline).await
            else {
                return Ok(true);
            };
            let has_time = runtime::now() < self.last_attempt;
            match failure {
                Failure::Rejected(Rejection::Conflict { .. }) if has_time => pause(self.attempts).await,
                Failure::Rejected(Rejection::Conflict { table, key, .. }) => {
                    let shape = tables
                        .iter()
                        .map(|(_, opened)| &opened.shape)
                        .find(|shape| shape.def.name.as_str() == table);
                    let key = key
                        .zip(shape)
                        .map_or("*".to_owned(), |(key, shape)| key_as_text(&shape.def, &shape.layout, &key));
                    return Err(TransactionError::Conflict { table, key, attempts: self.attempts });
                }
                failure if failure.is_stale() && has_time => {
                    for (source, _) in &tables {
                        source.reopen(self.deadline).await.map_err(WriteError::from)?;
                    }
                }
                Failure::Unknown(_) if reads_only => return Err(WriteError::NoLeader.into()),
                failure => return Err(WriteError::from(failure).into()),
            }
            Ok(false)
        })
    }
}
