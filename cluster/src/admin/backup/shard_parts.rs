//! Guards the parts of sharded tables. A restore keeps the slots of a live shard, so a backup must cover these slots.

use std::io::Read;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::text::joined;
use tabularaft_schema::__private::shard_tables::{HOLDING, PART_SUFFIX};
use tabularaft_schema::{Record, TableName};
use tabularaft_store::BackupReader;

use super::error::BackupFailure;
use super::options::{BackupOptions, RestoreOptions};
use super::plan::{How, Planned};
use super::take::take;
use crate::admin::protocol::ReadMode;
use crate::admin::protocol::restore_request::Survey;
use crate::admin::{AdminClient, AdminError, TableSummary};
use crate::data::ddl::sharded::why_part_is_closed;

/// The slots of a shard, as the crate `tabularaft-shards` stores them.
// Persistent: the order of the fields is the format.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "shards.holding", copy = "disc", crate = "tabularaft_schema")]
pub(super) struct ShardHolding {
    #[key]
    key: u8,
    home: String,
    name: String,
    /// For each slot the epoch in which the shard got the slot, or 0.
    epochs: Vec<u64>,
    sealed: Vec<u16>,
    is_importing: bool,
    decided: u64,
}

impl ShardHolding {
    /// `None` if the backup does not name the slots of a shard.
    pub(super) fn read(reader: &mut BackupReader<impl Read>) -> Result<Option<Self>, BackupFailure> {
        // A backup whose slots cannot be read is guarded as one without slots.
        Ok(Self::encoded(reader)?.and_then(|record| Self::decode(&record).ok()))
    }

    fn encoded(reader: &mut BackupReader<impl Read>) -> Result<Option<Vec<u8>>, BackupFailure> {
        let Some(position) = reader.tables().iter().position(|table| table.def.name == HOLDING) else {
            return Ok(None);
        };
        while let Some((table, records)) = reader.next_records()? {
            if let Some(saved) = records.first().filter(|_| table == position) {
                return Ok(Some(saved.record.to_vec()));
            }
        }
        Ok(None)
    }

    /// `None` if the node's cluster is no shard.
    async fn fetch(client: &AdminClient) -> Result<Option<Self>, BackupFailure> {
        let tables = client.tables().await?;
        let Some(table) = tables.into_iter().find(|table| table.name == HOLDING) else { return Ok(None) };

        let options = BackupOptions { tables: vec![table.name], read: ReadMode::Linearizable };
        let (bytes, _) = take(client, HOLDING.to_owned(), Vec::new(), &options, &mut |_| {}).await?;
        let record = Self::encoded(&mut BackupReader::new(HOLDING, bytes.as_slice())?)?;

        let unreadable = |error| {
            AdminError::refused(format!(
                "the slots of this shard cannot be read from table {HOLDING}, so the restore cannot check that the backup \
                 covers them: {error}; use the store-admin of the shard's release, or restore beside the table with --into"
            ))
        };
        Ok(record.map(|record| Self::decode(&record)).transpose().map_err(unreadable)?)
    }

    fn epoch(&self, slot: usize) -> u64 {
        self.epochs.get(slot).copied().unwrap_or(0)
    }

    fn held(&self) -> impl Iterator<Item = usize> {
        (0..self.epochs.len()).filter(|slot| self.epoch(*slot) > 0)
    }
}

/// Refuses a table that would take the name of a sharded table, or become a part although it was none.
pub(super) fn check_names(
    planned: &[Planned],
    options: &RestoreOptions,
    survey: &Survey,
) -> Result<(), AdminError> {
    if let Some(table) =
        planned.iter().map(|planned| &planned.def.name).find(|name| survey.sharded.contains(name))
    {
        return Err(AdminError::refused(format!(
            "the name {table} belongs to a sharded table, and an ordinary table would take it over; choose another name with \
             --into, or name the other tables with --table"
        )));
    }
    match options
        .into
        .iter()
        .find(|(saved, new)| survey.is_shard && saved != new && new.ends_with(PART_SUFFIX))
    {
        Some((_, part)) => Err(AdminError::refused(format!("table {part}: {}", why_part_is_closed(part)))),
        None => Ok(()),
    }
}

/// Refuses to replace a part that has records, if the shard has got slots since the backup. Returns the warnings.
pub(super) async fn check(
    client: &AdminClient,
    planned: &[Planned],
    saved: Option<&ShardHolding>,
) -> Result<Vec<String>, BackupFailure> {
    let writing = planned.iter().filter(|planned| planned.how.replaces().is_some() || is_merged(planned));
    let parts: Vec<&Planned> = writing.filter(|planned| planned.def.name.ends_with(PART_SUFFIX)).collect();
    if parts.is_empty() {
        return Ok(Vec::new());
    }
    let Some(live) = Box::pin(ShardHolding::fetch(client)).await? else { return Ok(Vec::new()) };

    let shard = &live.name;
    let names = joined(parts.iter().map(|planned| &planned.def.name), ", ");
    if live.is_importing {
        let why = format!(
            "slots are being moved to shard {shard}; run `store-admin shards wait` at the home first"
        );
        return Err(AdminError::refused(why).into());
    }

    // After the slots were read, so that the records of each gained slot are counted.
    let tables = client.tables().await?;
    // An empty part, such as a ram table after a recovery, has nothing to lose.
    let endangered = parts.iter().find(|planned| loses_records(planned, &tables));
    // A merge adds the records of foreign slots, which no client would find.
    let merged = parts.iter().find(|planned| is_merged(planned));
    let has_foreign_slots = saved.is_none_or(|saved| saved.held().any(|slot| live.epoch(slot) == 0));
    if let Some(part) = merged.filter(|_| has_foreign_slots) {
        return Err(foreign_slots(shard, &part.def.name).into());
    }
    if parts.iter().all(|planned| is_merged(planned)) {
        return Ok(Vec::new());
    }
    let Some(saved) = saved else {
        if let Some(part) = endangered.filter(|_| live.held().next().is_some()) {
            return Err(unknown_slots(shard, &part.def.name).into());
        }
        return Ok(vec![format!(
            "the backup has no table {HOLDING}, so its slots are unknown; in {names}, shard {shard} loses the records of \
             any slot that the shard has got since the backup"
        )]);
    };

    let mut warnings = Vec::new();
    let gained = live.held().filter(|slot| saved.epoch(*slot) != live.epoch(*slot)).count();
    if gained > 0 {
        if let Some(part) = endangered {
            return Err(refusal(shard, gained, &part.def.name).into());
        }
        warnings.push(format!(
            "shard {shard} has got {gained} of its slots since the backup, so {names} may lack the records of these slots"
        ));
    }

    let gone = saved.held().filter(|slot| live.epoch(*slot) == 0).count();
    if gone > 0 {
        warnings.push(format!(
            "{gone} of the backup's slots have moved away from shard {shard}, so no client sees their records in {names}; \
             `store-admin shards reconcile` at the home exports and deletes these records"
        ));
    }
    Ok(warnings)
}

fn is_merged(planned: &Planned) -> bool {
    matches!(planned.how, How::Merge { .. })
}

fn foreign_slots(shard: &str, part: &TableName) -> AdminError {
    let table = part.strip_suffix(PART_SUFFIX).unwrap_or(part);
    AdminError::refused(format!(
        "the backup may have records of slots that shard {shard} does not hold, where no client would find them; restore the \
         table with `--into {part}=NEW`, and load a dump of NEW into {table}.sharded at the home"
    ))
}

fn loses_records(planned: &Planned, tables: &[TableSummary]) -> bool {
    let is_empty = tables.iter().any(|live| live.name == planned.def.name && live.records == Some(0));
    matches!(planned.how, How::Load { .. }) && !is_empty
}

fn unknown_slots(shard: &str, part: &TableName) -> AdminError {
    AdminError::refused(format!(
        "the backup has no table {HOLDING}, so its slots are unknown, and replacing table {part} would lose the records of \
         any slot that shard {shard} has got since; use a backup of the whole shard, or restore the table \
         under another name with `--into {part}=NEW`"
    ))
}

fn refusal(shard: &str, gained: usize, part: &TableName) -> AdminError {
    AdminError::refused(format!(
        "shard {shard} has got {gained} of its slots since the backup, and replacing table {part} would lose their \
         records; restore the table under another name with `--into {part}=NEW`, or stop this shard, \
         restore the backup into a new cluster and run `store-admin shards reconcile {shard}=HOST:PORT`, or restore a \
         backup of all shards with `store-admin shards restore`"
    ))
}
