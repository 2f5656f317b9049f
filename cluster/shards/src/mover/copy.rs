//! Copies the records of some slots while they are being written.
//!
//! Before a page is written, the changes up to its position are applied to the pages before it. So the target always has a part of one
//! state of the source, which no unique index can refuse, and neither side holds a view.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join;
use parking_lot::Mutex;
use tabularaft::ClusterPosition;
use tabularaft::admin::protocol::WatchCursor;
use tabularaft::internal::raw::{self, Edit, RawTable, Rows, Shape, Slotted, UntypedTable as _};
use tabularaft::internal::store::IndexBounds;
use tokio::time::Instant;

use super::checks::alike_parts;
use super::importer::Importer;
use super::proof::RangeProof;
use crate::batches::batch_records;
use crate::definitions::open_or_create;
use crate::error::ShardError;
use crate::key_ranges::KeyRanges;
use crate::page_reader::{PageReader, SlotPage};
use crate::purge::purge_part;
use crate::records::Report;
use crate::routing::Shard;

/// Beyond this even the changes of one log index are split.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// Changes and a page that are larger together get a batch each.
const SHARED_BATCH_BYTES_MAX: usize = 2 << 20;
/// The slots are sealed after a round of catching up that is this short, or after so many rounds.
const SHORT_ROUND: Duration = Duration::from_millis(100);
const ROUNDS_MAX: u32 = 16;

pub(super) struct SlotCopy<'a> {
    source: &'a Shard,
    importer: Importer,
    tables: Vec<TableCopy<'a>>,
    report: &'a Mutex<Report>,
    /// No record was imported before this.
    began: Instant,
}

struct TableCopy<'a> {
    name: &'a str,
    from: RawTable,
    to: RawTable,
    slots: Slotted,
    /// The storage keys that have been copied; `None` before the first page.
    copied: Option<IndexBounds>,
    /// For the proof.
    ranges: KeyRanges,
    cursor: WatchCursor,
    /// Changes that were read, with their log indexes.
    waiting: VecDeque<(u64, Option<Edit>)>,
}

impl<'a> SlotCopy<'a> {
    /// Gives the target a part of each table, without any record of the slots.
    pub(super) async fn begin(
        source: &'a Shard,
        mut importer: Importer,
        slots: &[u16],
        tables: &'a BTreeMap<String, u32>,
        report: &'a Mutex<Report>,
    ) -> Result<Self, ShardError> {
        let target = Arc::clone(&importer.target);
        let mut prepared = Vec::new();
        for (name, fields) in tables {
            report.lock().step = format!("preparing table {name} at the target");
            let (from, to) = alike_parts(source, &target, &importer.importing.holding, name).await?;
            let to = match to {
                Some(to) => to,
                None => {
                    open_or_create(&target, &from.shape()).await.map_err(|error| error.at(&target.name))?
                }
            };
            let to = importer.enlist(to);

            // Whatever the target has of these slots is from an earlier time, and would come to life with them.
            let slots = Slotted::new(*fields as usize, slots.iter().copied());
            let strays =
                if raw::trusts_target() { Slotted::new(*fields as usize, []) } else { slots.clone() };
            let ranges = purge_part(&target, &to, strays).await?;
            prepared.push((name.as_str(), from, to, slots, ranges));
        }

        // After the purges, which may outlast the source's history.
        let cursor = WatchCursor { position: linearize(source).await?, given: 0 };
        let tables = prepared.into_iter().map(|(name, from, to, slots, ranges)| TableCopy {
            name,
            from,
            to,
            slots,
            copied: None,
            ranges,
            cursor,
            waiting: VecDeque::new(),
        });
        Ok(Self { source, importer, tables: tables.collect(), report, began: Instant::now() })
    }

    pub(super) async fn copy_tables(&mut self) -> Result<(), ShardError> {
        for number in 0..self.tables.len() {
            self.report.lock().step = format!("copying table {}", self.table(number).name);
            self.copy_table(number).await?;
        }
        Ok(())
    }

    /// Fails unless both shards have the same records of the slots, and still define each table alike.
    pub(super) async fn prove(&mut self) -> Result<(), ShardError> {
        if raw::skips_proof() {
            return Ok(());
        }

        for number in 0..self.tables.len() {
            self.report.lock().step = format!("comparing table {}", self.table(number).name);
            for keys in self.table(number).ranges.all() {
                self.prove_range(number, keys).await?;
            }
        }

        // The source's later changes of a definition are among the changes that are followed.
        let Importer { target, importing, .. } = &self.importer;
        for table in &self.tables {
            alike_parts(self.source, target, &importing.holding, table.name).await?;
        }
        Ok(())
    }

    /// Catches up until few changes are left.
    pub(super) async fn approach_source(&mut self) -> Result<(), ShardError> {
        for _ in 0..ROUNDS_MAX {
            let began = Instant::now();
            self.catch_up().await?;
            if began.elapsed() < SHORT_ROUND {
                break;
            }
        }
        Ok(())
    }

    /// Applies every change that the source has acknowledged.
    pub(super) async fn catch_up(&mut self) -> Result<(), ShardError> {
        self.follow(linearize(self.source).await?).await
    }

    pub(super) fn into_importer(self) -> Importer {
        self.importer
    }

    /// Reads each page while the page before it is written.
    async fn copy_table(&mut self, number: usize) -> Result<(), ShardError> {
        let table = self.table(number);
        let reader = PageReader::new(self.source, &table.from, &table.slots);
        let mut page = reader.read(None).await?;
        while let Some(after) = page.rows.next.clone() {
            // No write is dropped for a read that fails.
            let (written, next) = join(self.write_page(number, page), reader.read(Some(after))).await;
            written?;
            page = next?;
        }
        self.write_page(number, page).await
    }

    async fn write_page(&mut self, number: usize, page: SlotPage) -> Result<(), ShardError> {
        let SlotPage { rows: Rows { rows, next }, at, took } = page;
        self.report.lock().records += rows.len() as u64;

        let table = self.tables.get_mut(number).expect("each table has a copy");
        let records = rows.into_iter().map(Edit::Put).collect();
        let written = table.follow(&mut self.importer, at, records).await;
        written.map_err(|error| error.at(&self.source.name))?;

        let shape = table.from.shape();
        let high = next.as_ref().map_or(Bound::Unbounded, |next| end_of_key(&shape, next));
        table.copied = Some(IndexBounds { low: Bound::Unbounded, high });
        table.ranges.note_page(&shape.def, next.as_deref(), took);

        // The other tables keep up too, or their changes would leave the source's history.
        self.follow(at).await
    }

    async fn prove_range(&mut self, number: usize, keys: IndexBounds) -> Result<(), ShardError> {
        let proof = RangeProof::new(keys, self.table(number).slots.clone());
        let at_source = proof.content(self.source, &self.table(number).from).await?;
        // The target is brought to exactly the state that the source has hashed, and only the mover writes these slots there.
        self.follow(at_source.at).await?;

        let table = self.table(number);
        let target = &self.importer.target;
        let at_target = proof.content(target, &table.to).await?;
        RangeProof::compare(table.name, (self.source, &at_source), (target, &at_target), self.began.elapsed())
    }

    async fn follow(&mut self, upto: ClusterPosition) -> Result<(), ShardError> {
        for table in &mut self.tables {
            let followed = table.follow(&mut self.importer, upto, Vec::new()).await;
            followed.map_err(|error| error.at(&self.source.name))?;
        }
        Ok(())
    }

    fn table(&self, number: usize) -> &TableCopy<'a> {
        self.tables.get(number).expect("each table has a copy")
    }
}

impl TableCopy<'_> {
    /// Applies the changes up to a position, and no later one. Then writes `page`, which was read at that position. The page
    /// shares a batch with the last changes, because the time of a move under writers is that of its commits.
    async fn follow(
        &mut self,
        importer: &mut Importer,
        upto: ClusterPosition,
        page: Vec<Edit>,
    ) -> Result<(), ShardError> {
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
                if bytes + page.iter().map(size_of_edit).sum::<usize>() > SHARED_BATCH_BYTES_MAX {
                    importer.write(&self.to, std::mem::take(&mut batch)).await?;
                }
                batch.extend(page);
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

            let size = size_of_edit(&edit);
            let is_full = batch.len() >= batch_records() || bytes >= BATCH_BYTES_MAX / 8;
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

fn size_of_edit(edit: &Edit) -> usize {
    let (Edit::Put(row) | Edit::Delete(row)) = edit;
    row.place.len() + row.record.len()
}

async fn linearize(shard: &Shard) -> Result<ClusterPosition, ShardError> {
    raw::linearize(&shard.client).await.map_err(|error| ShardError::from(error).at(&shard.name))
}

/// The end of the key in which a cursor lies. The changes of that whole key are followed: while a bag is rewritten, a
/// change and a page may give the same record different places within its key.
fn end_of_key(Shape { def, .. }: &Shape, cursor: &[u8]) -> Bound<Vec<u8>> {
    IndexBounds::prefix(raw::partition_of(def, def.key.len(), cursor).unwrap_or(cursor)).high
}
