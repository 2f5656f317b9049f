//! Transactions over remote tables. Each read brings back its guards, and one request has the leader check them all.

use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};
use std::task::Poll;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::WriteError;
use tabularaft_engine::write::{Durability, Op, Rejection, Request, not_applicable};
use tabularaft_schema::TableName;

use super::attempt::{Attempt, Collected};
use super::failure::Failure;
use super::link::Link;
use super::message::{Ask, Opened};
use super::source::Source;
use crate::data::transaction::conflict::{key_as_text, pause};
use crate::data::transaction::{TransactionError, TxError, open};
use crate::node::call_span::CallSpan;

/// No attempt begins this close to the deadline, since its outcome might be unknown.
const LAST_ATTEMPT: Duration = Duration::from_millis(200);

/// One attempt of a transaction over remote tables; see [`Client::transaction`](super::Client::transaction).
#[derive(Clone)]
pub struct RemoteTx {
    link: Arc<Link>,
    pub(super) attempt: Arc<Attempt>,
    tables: Arc<Mutex<Entered>>,
    /// The partition key, in a transaction of a sharded table.
    pub(super) partition: Arc<OnceLock<Bytes>>,
}
impl_debug!(RemoteTx);

/// The handles that were opened, each with the shape that it had then.
type Entered = Vec<(Source, Arc<Opened>)>;

impl RemoteTx {
    /// The tables that were opened so far.
    pub(super) fn table_names(&self) -> Vec<TableName> {
        self.tables.lock().iter().map(|(source, _)| source.name.clone()).collect()
    }

    pub(super) fn partition(&self) -> Option<&Bytes> {
        self.partition.get()
    }

    /// Runs the closure and its future so that reads through captured handles join this attempt. The outer error is that of a read
    /// that could not join.
    async fn around<T, F: Future<Output = T>>(
        &self,
        body: &mut impl FnMut(Self) -> F,
    ) -> Result<T, Rejection> {
        let mut future = pin!(async { body(self.clone()).await });
        let mut captures = None;
        poll_fn(|context| {
            let mut poll = Poll::Pending;
            open::within(Rc::new(self.clone()), &mut captures, &mut || poll = future.as_mut().poll(context));
            let refusal = captures.as_mut().and_then(|captures| captures.refusal.take());
            refusal.map_or(poll.map(Ok), |refusal| Poll::Ready(Err(refusal)))
        })
        .await
    }

    /// Adds writes that are not counted against the limits of a transaction.
    pub(super) fn extend(&self, ops: Vec<Op>, is_copy: bool) {
        let mut collected = self.attempt.collected.lock();
        collected.bulk.extend(ops);
        collected.is_copy = is_copy;
    }

    pub(super) fn enter(&self, mut source: Source) -> Result<Source, TxError> {
        let opened = source.opened();
        let refused = |why| Err(not_applicable(&opened.shape.def, why).into());
        if !Arc::ptr_eq(&self.link, &source.link) {
            return refused("its handle is of another client or node than the transaction");
        }
        if opened.shape.def.options.local_content {
            return refused("its content is local to each node, so it cannot be used in transactions");
        }
        self.attempt.note_reads(source.required());
        self.attempt.collected.lock().limits = Some(Arc::clone(&opened));
        let mut tables = self.tables.lock();
        if !tables.iter().any(|(_, known)| Arc::ptr_eq(known, &opened)) {
            tables.push((source.clone(), Arc::clone(&opened)));
        }
        source.attempt = Some((Arc::clone(&self.attempt), opened));
        Ok(source)
    }

    /// Sets the durability that the commit waits for. See [`Tx::set_durability`](crate::Tx::set_durability).
    pub fn set_durability(&self, durability: Durability) {
        self.attempt.collected.lock().durability = durability;
    }

    /// The error with which the closure aborts the transaction. Nothing is written, and the caller finds the reason in
    /// [`TransactionError::Aborted`].
    pub fn abort<T>(
        &self,
        reason: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Result<T, TxError> {
        Err(TxError::abort(reason))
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
        self,
        body: impl FnMut(RemoteTx) -> F,
    ) -> Result<T, TransactionError> {
        self.repeat_in(&CallSpan::none(), body).await
    }

    /// As [`repeat`](Self::repeat), and tells the span the tables.
    pub(super) async fn repeat_in<T, F: Future<Output = Result<T, TxError>>>(
        mut self,
        span: &CallSpan,
        mut body: impl FnMut(RemoteTx) -> F,
    ) -> Result<T, TransactionError> {
        loop {
            let tx = self.begin();
            let outcome = tx.around(&mut body).await.map_err(WriteError::Rejected)?;
            span.note_tables(&|| tx.table_names());
            if let Some(value) = self.end(&tx, outcome).await? {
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
            tables: Arc::default(),
            partition: Arc::default(),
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
        if let Err(too_large) = collected.check_size() {
            self.settle().await?;
            return Err(TxError::from(too_large).into());
        }
        collected.guard_visited();
        collected.ops.append(&mut collected.bulk);
        // The reads may be of several views, so an error counts only if they all still hold.
        if outcome.is_err() {
            collected.ops.clear();
        }
        let tables = std::mem::take(&mut *tx.tables.lock());
        match (self.submit(tables, collected).await, outcome) {
            (Ok(true), outcome) => Ok(Some(outcome?)),
            (Ok(false), _) => Ok(None),
            // The read that has used up the time says why.
            (Err(_), Err(error @ TxError::Read(_))) if runtime::now() >= self.last_attempt => {
                Err(error.into())
            }
            (Err(error), _) => Err(error),
        }
    }

    /// For an attempt that ends without a request, before which the link would settle.
    fn settle(&self) -> BoxFuture<'_, Result<(), TransactionError>> {
        Box::pin(async move { Ok(self.link.settle(self.deadline).await.map_err(WriteError::from)?) })
    }

    /// Whether the leader has accepted the attempt.
    fn submit(&self, tables: Entered, collected: Collected) -> BoxFuture<'_, Result<bool, TransactionError>> {
        Box::pin(async move {
            let Collected { guards, ops, durability, is_copy, .. } = collected;
            if tables.is_empty() {
                return self.settle().await.map(|()| true);
            }
            if runtime::now() >= self.deadline {
                let why =
                    "the timeout has passed in the transaction's closure; shorten it, or use `with_timeout`";
                return Err(WriteError::from(Failure::unavailable(why)).into());
            }
            let reads_only = ops.is_empty();
            // This transaction may run in the closure of another.
            for (_, opened) in tables.iter().filter(|_| !reads_only) {
                open::check_outside_write(&opened.shape.def).map_err(WriteError::Rejected)?;
            }
            let known: Vec<_> = tables.iter().map(|(_, opened)| opened.known).collect();
            let request =
                Request { is_copy, ..Request::transaction(guards, ops, None) }.with_durability(durability);
            let request = known
                .iter()
                .fold(request, |request, table| request.with_record_version(table.id, table.version));
            let Err(failure) =
                self.link.ask(&Ask::Write { tables: known.clone(), request }, self.deadline).await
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
                failure if failure.is_stale(&known) && has_time => {
                    for (source, _) in &tables {
                        source.reopen(self.deadline).await.map_err(WriteError::from)?;
                    }
                }
                Failure::Unknown(_) if reads_only => return Err(WriteError::NoLeader.into()),
                failure => {
                    let named =
                        tables.iter().fold(failure, |failure, (source, _)| source.in_own_terms(failure));
                    return Err(WriteError::from(named).into());
                }
            }
            Ok(false)
        })
    }
}
