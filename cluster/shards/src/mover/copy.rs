//! Copies the records of some slots while they are being written.
//!
//! Before a page is written, the changes up to its position are applied to the pages before it. So the target always has a part of one
//! state of the source, which no unique index can refuse, and neither side holds a view.

use std::cmp::Ordering;
use std::collections::VecDeque;
use std::ops::Bound;
use std::time::Duration;

use tabularaft::admin::protocol::WatchCursor;
use tabularaft::remote::raw::{self, Edit, RawTable, Selection, Shape, Slotted, UntypedTable as _};
use tabularaft::remote::{RemoteTable, RemoteTx};
use tabularaft::store::IndexBounds;
use tabularaft::{ClusterPosition, ReadError, TransactionError, TxError, WriteError};
use tokio::time::Instant;

use super::attempt::Attempt;
use crate::definitions::{adopt, movable};
use crate::error::ShardError;
use crate::records::{Holding, Import, ONLY};
use crate::routing::Known;

/// Writes of clients wait behind a batch.
pub(super) const BATCH_RECORDS: usize = 2_000;
/// Beyond this even the changes of one log index are split.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// The slots are sealed after a round of catching up that is this short, or after so many rounds.
const SHORT_ROUND: Duration = Duration::from_millis(100);
const ROUNDS_MAX: u32 = 16;

pub(super) struct SlotCopy<'a> {
    importer: Importer<'a>,
    tables: Vec<TableCopy>,
}

/// Writes each batch exactly once, and none after the target has lost one.
struct Importer<'a> {
    attempt: &'a Attempt<'a>,
    imports: RemoteTable<Import>,
    batches: u64,
}

struct TableCopy {
    from: RawTable,
    to: RawTable,
    slots: Slotted,
    /// The storage keys that have been copied; `None` before the first page.
    copied: Option<IndexBounds>,
    cursor: WatchCursor,
    /// Changes that were read, with their log indexes.
    waiting: VecDeque<(u64, Option<Edit>)>,
}

impl<'a> SlotCopy<'a> {
    pub(super) async fn begin(attempt: &'a Attempt<'a>, target: &Known) -> Result<Self, ShardError> {
        // Before the shapes are read, so that each later change of one is among the changes.
        let cursor = WatchCursor { position: raw::linearize(&attempt.source.client).await?, given: 0 };
        let mut tables = Vec::new();
        for (name, fields) in attempt.tables {
            let from = movable(&attempt.source, &attempt.target, name).await?;
            let to = adopt(&attempt.target, &from.shape())
                .await
                .map_err(|error| error.at(&attempt.target.name))?;
            let slots = Slotted::new(*fields as usize, attempt.slots.iter().copied());
            tables.push(TableCopy {
                from,
                to: to.fenced(target.fence.clone()),
                slots,
                copied: None,
                cursor,
                waiting: VecDeque::new(),
            });
        }
        Ok(Self {
            importer: Importer { attempt, imports: attempt.target.client.table().await?, batches: 0 },
            tables,
        })
    }

    /// Copies all tables, until few changes are left.
    pub(super) async fn all(&mut self) -> Result<(), ShardError> {
        let attempt = self.importer.attempt;
        for (number, name) in attempt.tables.keys().enumerate() {
            attempt.say(format!("copying table {name}"));
            let mut after = self.page(number, None).await?;
            while after.is_some() {
                after = self.page(number, after).await?;
            }
        }
        for _ in 0..ROUNDS_MAX {
            let began = Instant::now();
            self.catch_up().await?;
            if began.elapsed() < SHORT_ROUND {
                break;
            }
        }
        Ok(())
    }

    /// Copies one page of a table, and returns where the next begins.
    async fn page(&mut self, number: usize, after: Option<Vec<u8>>) -> Result<Option<Vec<u8>>, ShardError> {
        let table = self.tables.get(number).expect("each table has a copy");
        let mut selection = Selection::of_keys(table.from.shape(), IndexBounds::ALL);
        selection.slots = Some(table.slots.clone());
        selection.limit = BATCH_RECORDS;
        let (page, at) = table.from.page_and_position(selection, after).await.map_err(failed_page)?;
        self.follow(at).await?;
        let table = self.tables.get_mut(number).expect("each table has a copy");
        self.importer.attempt.report.lock().records += page.rows.len() as u64;
        self.importer.write(&table.to, page.rows.into_iter().map(Edit::Put).collect()).await?;
        let high = page.next.as_ref().map_or(Bound::Unbounded, |next| end_of_key(&table.from.shape(), next));
        table.copied = Some(IndexBounds { low: Bound::Unbounded, high });
        Ok(page.next)
    }

    /// Applies every change that the source has acknowledged.
    pub(super) async fn catch_up(&mut self) -> Result<(), ShardError> {
        self.follow(raw::linearize(&self.importer.attempt.source.client).await?).await
    }

    async fn follow(&mut self, upto: ClusterPosition) -> Result<(), ShardError> {
        for table in &mut self.tables {
            table.follow(&mut self.importer, upto).await?;
        }
        Ok(())
    }

    /// Gives the target its new record, if it still has the old one and every batch.
    pub(super) async fn finish(self, old: &Holding, new: &Holding) -> Result<(), ShardError> {
        let target = &self.importer.attempt.target;
        let holdings = target.holdings().await?;
        let importer = &self.importer;
        let finished = target.client.transaction(|tx| async move {
            let holdings = tx.open(holdings)?;
            if importer.stored(&tx).await? != importer.batches
                || holdings.get(ONLY).await?.as_ref() != Some(old)
            {
                return tx.abort("it has lost imported records, or another mover has ended the attempt");
            }
            holdings.insert(new).await
        });
        finished.await.map_err(|error| ShardError::from(error).at(&target.name))
    }
}

impl TableCopy {
    /// Applies the changes up to a position, and no later one.
    async fn follow(&mut self, importer: &mut Importer<'_>, upto: ClusterPosition) -> Result<(), ShardError> {
        let def = self.from.shape().def;
        let mut batch = Vec::new();
        let mut bytes = 0;
        let mut last_index = 0;
        loop {
            while self.waiting.is_empty() && self.cursor.position.index() < upto.index() {
                self.waiting = self.from.changes(&mut self.cursor).await?.into();
            }
            let is_due = self.waiting.front().is_some_and(|(index, _)| *index <= upto.index().0);
            let Some((index, edit)) = is_due.then(|| self.waiting.pop_front()).flatten() else {
                return importer.write(&self.to, batch).await;
            };
            let edit = edit.ok_or_else(|| {
                ShardError::Busy(format!(
                    "table {} was cleared or altered, so the copy starts again",
                    def.name
                ))
            })?;
            let (Edit::Put(row) | Edit::Delete(row)) = &edit;
            if !self.copied.as_ref().is_some_and(|copied| copied.contain(&row.place))
                || !self.slots.has(&def, &row.place)
            {
                continue;
            }
            let size = row.place.len() + row.record.len();
            let is_full = batch.len() >= BATCH_RECORDS || bytes >= BATCH_BYTES_MAX / 8;
            if (is_full && index != last_index) || bytes + size > BATCH_BYTES_MAX {
                importer.write(&self.to, std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
            last_index = index;
            bytes += size;
            batch.push(edit);
        }
    }
}

impl Importer<'_> {
    /// How many batches of this attempt the target has.
    async fn stored(&self, tx: &RemoteTx) -> Result<u64, TxError> {
        Ok(tx
            .open(&self.imports)?
            .get(ONLY)
            .await?
            .filter(|import| import.epoch == self.attempt.epoch)
            .map_or(0, |import| import.batches))
    }

    async fn write(&mut self, table: &RawTable, edits: Vec<Edit>) -> Result<(), ShardError> {
        if edits.is_empty() {
            return Ok(());
        }
        let target = &self.attempt.target;
        loop {
            match target.client.transaction(|tx| self.add(tx, table, &edits)).await {
                Ok(()) => break,
                Err(TransactionError::Write(WriteError::Unknown { .. })) => {}
                Err(error) => return Err(ShardError::from(error).at(&target.name)),
            }
        }
        self.batches += 1;
        Ok(())
    }

    async fn add(&self, tx: RemoteTx, table: &RawTable, edits: &[Edit]) -> Result<(), TxError> {
        match self.stored(&tx).await?.cmp(&self.batches) {
            Ordering::Less => tx.abort("it has lost imported records"),
            // An attempt with an unknown outcome has written it.
            Ordering::Greater => Ok(()),
            Ordering::Equal => {
                table.edit(&tx, edits)?;
                tx.open(&self.imports)?
                    .insert(&Import { key: ONLY, epoch: self.attempt.epoch, batches: self.batches + 1 })
                    .await
            }
        }
    }
}

/// The end of the key in which a cursor lies. The changes of that whole key are followed: while a bag is rewritten, a
/// change and a page may give the same record different places within its key.
fn end_of_key(Shape { def, .. }: &Shape, cursor: &[u8]) -> Bound<Vec<u8>> {
    IndexBounds::prefix(raw::partition_of(def, def.key.len(), cursor).unwrap_or(cursor)).high
}

/// The cursor of a scan does not always outlast a change of the table's struct.
pub(super) fn failed_page(error: ReadError) -> ShardError {
    match error {
        ReadError::Cursor => ShardError::Busy("a table was altered, so its scan starts again".to_owned()),
        other => other.into(),
    }
}
