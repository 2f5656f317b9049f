//! Writes that their caller does not wait for.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::error::{FailedWrite, FlushError, WriteError};
use tabularaft_engine::write::{Op, Rejection, Request};
use tabularaft_schema::{KeyFor, Record};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};

use super::Table;
use super::write::{bytes, parts};
use crate::data::transaction::open;
use crate::node::call_span::yield_if_retryable;

/// Writes of one handle that may be queued or in flight.
const WAITING_MAX: usize = 8_192;
/// How much is sent at once.
const GROUP_WRITES_MAX: usize = 1_024;
const GROUP_BYTES_MAX: usize = 512 * 1024;
/// How many failures are reported individually until the next flush.
const FAILURES_MAX: usize = 1_000;

/// Writes to a table in order, without waiting for each: see [`Table::no_wait`].
///
/// The writes of one handle happen in the order of the calls. They are sent in groups: while one is in flight, the
/// next is collected. If the handle is dropped, its writes continue, but their failures are not reported.
///
/// [`Node::shutdown`](crate::Node::shutdown) completes the accepted writes within the write timeout, and refuses further ones.
pub struct NoWait<R> {
    table: Table<R>,
    room: Arc<Semaphore>,
    queue: mpsc::Sender<Item>,
    /// How many writes have entered the queue, and how many of them have their outcome.
    queued: AtomicU64,
    concluded: watch::Receiver<u64>,
    failures: Arc<Mutex<FlushError>>,
}

impl_debug!(NoWait<R>);

struct Item {
    op: Op,
    key: Bytes,
    /// Its permit for the queue, released when the write has its outcome.
    _room: OwnedSemaphorePermit,
}

/// # Writing without waiting
impl<R: Record> Table<R> {
    /// A handle for writes that are not waited for: they return immediately and happen in order, and
    /// [`NoWait::flush`] reports those that failed.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # use serde::{Deserialize, Serialize};
    /// # use tabularaft::{Node, Record};
    /// # #[derive(Record, Serialize, Deserialize, Debug, PartialEq)]
    /// # #[record(table = "sample", kind = "ordered-set", copy = "ram", crate = "tabularaft::schema")]
    /// # struct Sample { #[key] at: u64, value: f64 }
    /// # let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// # node.create_table::<Sample>().await?;
    /// let samples = node.table::<Sample>()?;
    /// let writes = samples.no_wait();
    /// for at in 0..1_000 {
    ///     writes.insert_when_free(&Sample { at, value: 0.5 }).await?;
    /// }
    /// writes.flush().await?;
    /// assert_eq!(samples.count()?, 1_000);
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn no_wait(&self) -> NoWait<R> {
        let (queue, waiting) = mpsc::channel(WAITING_MAX);
        let failures = Arc::new(Mutex::new(FlushError::default()));
        let (count, concluded) = watch::channel(0);
        let writer = Writer {
            table: self.clone(),
            failures: Arc::clone(&failures),
            concluded: count,
            failed_at_stop: 0,
        };
        self.node.executor().spawn(writer.run(waiting));

        let room = Arc::new(Semaphore::new(WAITING_MAX));
        NoWait { table: self.clone(), room, queue, queued: AtomicU64::new(0), concluded, failures }
    }
}

impl<R: Record> NoWait<R> {
    /// Inserts the record some time later.
    ///
    /// # Errors
    ///
    /// [`WriteError::Overloaded`] if the queue is full; others if the record does not fit its table. The write
    /// does not happen then.
    #[doc(alias = "put")]
    pub fn insert(&self, record: &R) -> Result<(), WriteError> {
        self.push(self.put_op(record)?, self.room()?)
    }

    /// As [`NoWait::insert`], but waits for room.
    ///
    /// # Errors
    ///
    /// As [`NoWait::insert`], but for [`WriteError::Overloaded`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped while it waits for room does not happen.
    pub async fn insert_when_free(&self, record: &R) -> Result<(), WriteError> {
        yield_if_retryable(async {
            let put = self.put_op(record)?;
            let room = Arc::clone(&self.room).acquire_owned().await.map_err(|_| WriteError::Stopped)?;
            self.push(put, room)
        })
        .await
    }

    /// Deletes the record (of a bag: all records) under the key some time later.
    ///
    /// # Errors
    ///
    /// As [`NoWait::insert`].
    #[doc(alias = "remove")]
    pub fn delete(&self, key: impl KeyFor<R::Key>) -> Result<(), WriteError> {
        let (table, key) = (self.table.target()?.id, bytes(key.to_key()));
        self.push((Op::Delete { table, key: key.clone() }, key), self.room()?)
    }

    /// Deletes exactly this record some time later.
    ///
    /// # Errors
    ///
    /// As [`NoWait::insert`].
    pub fn delete_object(&self, record: &R) -> Result<(), WriteError> {
        let (table, (key, value)) = (self.table.target()?.id, parts(record)?);
        self.push((Op::DeleteObject { table, key: key.clone(), value }, key), self.room()?)
    }

    /// Waits until every write before this call has its outcome. Other tasks may go on writing meanwhile.
    ///
    /// # Errors
    ///
    /// [`FlushError`] with what has failed since the last flush.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn flush(&self) -> Result<(), FlushError> {
        let queued = self.queued.load(Ordering::Acquire);
        // The wait fails only when the writer has ended, and then no write is pending.
        let _ = self.concluded.clone().wait_for(|concluded| *concluded >= queued).await;

        let failures = std::mem::take(&mut *self.failures.lock());
        if failures.failed == 0 { Ok(()) } else { Err(failures) }
    }

    fn room(&self) -> Result<OwnedSemaphorePermit, WriteError> {
        let full = |_| WriteError::Overloaded { waiting: WAITING_MAX };
        Arc::clone(&self.room).try_acquire_owned().map_err(full)
    }

    fn put_op(&self, record: &R) -> Result<(Op, Bytes), WriteError> {
        let (table, (key, value)) = (self.table.target()?.id, parts(record)?);
        Ok((Op::Put { table, key: key.clone(), value }, key))
    }

    fn push(&self, (op, key): (Op, Bytes), room: OwnedSemaphorePermit) -> Result<(), WriteError> {
        open::check_outside_write(&self.table.own.def)?;
        let all = &self.table.node.queued_writes;
        if !all.accept() {
            return Err(WriteError::Stopped);
        }
        let item = Item { op, key, _room: room };
        // Counted first, so that a flush also counts each write that is ahead of its own in the queue.
        self.queued.fetch_add(1, Ordering::AcqRel);
        self.queue.try_send(item).inspect_err(|_| all.conclude(1)).map_err(|_| WriteError::Stopped)
    }
}

/// Sends the queued writes, one group after the other, so that they keep their order.
struct Writer<R> {
    table: Table<R>,
    failures: Arc<Mutex<FlushError>>,
    concluded: watch::Sender<u64>,
    /// How many writes have failed since the node began to stop.
    failed_at_stop: u64,
}

impl<R: Record> Writer<R> {
    async fn run(mut self, mut waiting: mpsc::Receiver<Item>) {
        let mut gathered = Vec::new();
        let mut stopped = self.table.node.stopped.subscribe();
        loop {
            // The node's threads wait for this task, so that `flush` learns of each failure.
            runtime::unless(
                waiting.recv_many(&mut gathered, GROUP_WRITES_MAX),
                stopped.wait_for(Option::is_some),
            )
            .await;
            if gathered.is_empty() {
                // A write that was queued meanwhile is still received.
                waiting.close();
                if waiting.recv_many(&mut gathered, GROUP_WRITES_MAX).await == 0 {
                    return self.report_stop();
                }
            }
            let mut left = std::mem::take(&mut gathered);
            while !left.is_empty() {
                let rest = left.split_off(group_length(&left));
                let count = left.len() as u64;
                self.write(left).await;
                self.concluded.send_modify(|concluded| *concluded += count);
                self.table.node.queued_writes.conclude(count);
                left = rest;
            }
        }
    }

    fn report_stop(&self) {
        if self.failed_at_stop > 0 {
            tracing::warn!(
                table = %self.table.name(),
                writes = self.failed_at_stop,
                "queued writes have failed while the node was stopping"
            );
        }
    }

    async fn write(&mut self, group: Vec<Item>) {
        let ops = group.iter().map(|item| item.op.clone()).collect();
        match self.send(ops).await {
            Ok(()) => {}
            // One write was rejected, so none of the group has happened. Sending each of them alone shows which
            // one.
            Err(WriteError::Rejected(_)) if group.len() > 1 => {
                for item in group {
                    if let Err(error) = self.send(vec![item.op]).await {
                        self.failed(&item.key, error);
                    }
                }
            }
            Err(error) => group.iter().for_each(|item| self.failed(&item.key, error.clone())),
        }
    }

    async fn send(&self, ops: Vec<Op>) -> Result<(), WriteError> {
        let target = self.table.target()?;
        if let Some(former) = ops.iter().filter_map(Op::table).find(|table| *table != target.id) {
            return Err(Rejection::NoSuchTable(former.0).into());
        }
        self.table.send(Request::transaction(Vec::new(), ops, None), target).await.map(drop)
    }

    fn failed(&mut self, key: &[u8], error: WriteError) {
        self.failed_at_stop += u64::from(self.table.node.is_stopping());

        let mut failures = self.failures.lock();
        failures.failed += 1;
        if failures.first.len() < FAILURES_MAX {
            let key = self
                .table
                .own
                .layout
                .key_to_json(&self.table.own.def, key)
                .map_or_else(|_| "?".to_owned(), |key| key.to_string());
            failures.first.push(FailedWrite { key, error });
        }
    }
}

/// How many of the items are sent together.
fn group_length(items: &[Item]) -> usize {
    let mut bytes = 0;
    let fits = items.iter().take_while(|item| {
        let fits = bytes < GROUP_BYTES_MAX;
        bytes += item.op.bytes();
        fits
    });
    fits.count()
}
