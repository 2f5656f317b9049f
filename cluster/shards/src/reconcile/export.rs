//! Saves a shard's records of slots that it does not hold. The file is an ordinary backup.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tabularaft::error::BackupError;
use tabularaft::internal::raw::{self, RawTable, Selection, Shape, Slotted, UntypedTable as _, blocking};
use tabularaft::internal::store::{BackupFile, BackupHeader, BackupRecord, BackupTable, BackupWriter};
use tabularaft::schema::TableId;

use crate::error::{ShardError, refused};
use crate::routing::{Known, Shard};

/// A shard's records of one table in the slots that it does not hold. No client can write them.
pub(super) struct Leftovers {
    pub(super) table: String,
    pub(super) slots: Slotted,
    part: RawTable,
    shape: Shape,
}

type Writer = BackupWriter<BackupFile>;

impl Leftovers {
    /// Only the tables that have some.
    pub(super) async fn find(
        shard: &Shard,
        known: &Known,
        tables: &BTreeMap<String, u32>,
    ) -> Result<Vec<Self>, ShardError> {
        let mut all = Vec::new();
        for (table, fields) in tables {
            let Some(part) = shard.part(table).await? else { continue };
            let leftovers = Self {
                table: table.clone(),
                slots: Slotted::new(*fields as usize, known.holding.others()),
                shape: part.shape(),
                part: part.fenced(known.fence.clone()),
            };
            if leftovers.count().await? > 0 {
                all.push(leftovers);
            }
        }
        Ok(all)
    }

    /// The command for a sharded table is refused until the reconciliation has ended, so the advice names the part.
    pub(super) fn check_writable(&self, shard: &Shard) -> Result<(), ShardError> {
        if !self.shape.def.options.read_only {
            return Ok(());
        }
        refused(format!(
            "table {table} is read-only in shard {}, which has to delete records of other slots; run `store-admin table set \
             {table}.part --read-only off` at that shard, and reconcile again",
            shard.name,
            table = self.table
        ))
    }

    fn selection(&self) -> Selection {
        let mut selection = Selection::of_stored(self.shape.clone());
        selection.slots = Some(self.slots.clone());
        selection
    }

    async fn count(&self) -> Result<u64, ShardError> {
        Ok(self.part.count(self.selection()).await?)
    }

    /// `place` is that of the table in the file.
    async fn write(&self, place: usize, mut writer: Writer) -> Result<Writer, ShardError> {
        let mut after = None;
        let mut written = 0;
        loop {
            let page = self.part.page(self.selection(), after).await?;
            if page.rows.iter().any(|row| !row.shape.layout.encodes_as(&self.shape.layout)) {
                return Err(self.altered());
            }
            written += page.rows.len() as u64;
            let pushed = blocking(move || {
                for row in page.rows {
                    writer
                        .push(place, &BackupRecord { version: 0, owner: None, record: row.record.into() })?;
                }
                Ok::<_, BackupError>(writer)
            });
            writer = pushed.await?;
            let Some(next) = page.next else { break };
            after = Some(next);
        }

        // The records are deleted next, so a count without a cursor checks the pages. It may be lower, since records expire.
        if written < self.count().await? {
            return Err(self.altered());
        }
        Ok(writer)
    }

    fn altered(&self) -> ShardError {
        ShardError::Busy(format!(
            "table {} was altered during the export of its records; try again",
            self.table
        ))
    }
}

/// A name that no file in the folder has. A drill, or another rebuilt home, may have used the same epoch.
pub(super) fn unused_file(folder: &Path, shard: &str, epoch: u64) -> PathBuf {
    let mut file = folder.join(format!("shard-{shard}-epoch-{epoch}.backup"));
    let mut number = 1;
    while file.try_exists().unwrap_or(false) {
        number += 1;
        file = folder.join(format!("shard-{shard}-epoch-{epoch}-{number}.backup"));
    }
    file
}

/// Returns the number of records. The file is on disk then.
pub(super) async fn export(shard: &Shard, leftovers: &[Leftovers], file: &Path) -> Result<u64, ShardError> {
    let position = raw::linearize(&shard.client).await?;
    let header = BackupHeader {
        cluster_name: format!("shard {}", shard.name),
        cluster_id: position.cluster_id(),
        recoveries: position.recoveries(),
        log_index: position.index(),
        written_by: format!("tabularaft-shards {}", env!("CARGO_PKG_VERSION")),
        ..BackupHeader::default()
    };
    let mut tables = Vec::new();
    for (number, Leftovers { shape, .. }) in (1..).zip(leftovers) {
        tables.push(BackupTable { id: TableId(number), def: Arc::clone(&shape.def), has_records: true });
    }
    let layouts: Vec<_> = leftovers.iter().map(|it| Arc::clone(&it.shape.layout)).collect();

    let path = file.to_owned();
    let created = blocking(move || {
        // If the folder cannot be created, the error of the file says why.
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder).ok();
        }
        BackupWriter::with_layouts(
            path.display().to_string(),
            BackupFile::create(&path)?,
            &header,
            tables,
            &layouts,
        )
    });
    let mut writer = created.await?;
    for (place, of_table) in leftovers.iter().enumerate() {
        writer = of_table.write(place, writer).await?;
    }

    let finished = blocking(move || {
        let (file, summary) = writer.finish()?;
        file.finish().map(|()| summary.records)
    });
    Ok(finished.await?)
}
