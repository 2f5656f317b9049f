//! The counters of a backup's sequences. A restore raises the cluster's counters to them, and never replaces their table.

use std::io::Read;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_schema::{Record, TableDef, TableName};
use tabularaft_store::{BackupReader, View};

use super::error::BackupFailure;
use super::load::ask_patiently;
use super::options::BackupOptions;
use super::take::take;
use crate::admin::protocol::control_request::SKIP_IDS_UNCHOSEN;
use crate::admin::protocol::{AdminRequest, ReadMode, RestoreRequest};
use crate::admin::{AdminClient, AdminError};
use crate::data::ddl::sequence::Counter;

/// The name of each sequence, with the last id that it had handed out.
// Persistent: the manifest of a backup of shards has the pairs as JSON.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Counters(Vec<(String, u64)>);

impl Counters {
    /// The table that has the counters.
    pub const TABLE: &str = Counter::TABLE;
    /// Whether this is the table of the counters.
    pub(super) fn is_table(def: &TableDef) -> bool {
        def.name == Counter::TABLE && Counter::fits(def) && !simulation::has(Mutation::SequenceRewound)
    }

    /// Reads all records of a backup. `None` if it lacks the table of the counters.
    pub(super) fn read(reader: &mut BackupReader<impl Read>) -> Result<Option<Self>, BackupFailure> {
        let Some(position) = reader.tables().iter().position(|table| Self::is_table(&table.def)) else {
            return Ok(None);
        };
        let mut counters = Vec::new();
        while let Some((table, records)) = reader.next_records()? {
            for saved in records.iter().filter(|_| table == position) {
                let counter = Counter::decode(&saved.record).map_err(AdminError::invalid)?;
                counters.push((counter.name, counter.last));
            }
        }
        Ok(Some(Self(counters)))
    }

    /// The counters of a running cluster. `None` if it has no sequence.
    ///
    /// # Cancel safety
    /// Safe: dropping the future changes nothing.
    pub async fn fetch(source: &AdminClient) -> Result<Option<Self>, BackupFailure> {
        let name = &Counter::declaration().def.name;
        let tables = source.tables().await?;
        if !tables.iter().any(|table| table.name == *name) {
            return Ok(None);
        }
        let options = BackupOptions { tables: vec![name.clone()], read: ReadMode::Linearizable };
        let (bytes, _) = take(source, name.to_string(), Vec::new(), &options, &mut |_| {}).await?;
        Self::read(&mut BackupReader::new(name.as_str(), bytes.as_slice())?)
    }

    /// How many ids each sequence skips. A cluster knows the ids that it has handed out itself. Of another cluster's ids, only
    /// the operator can tell how many followed the backup.
    pub fn gap(&self, chosen: Option<u64>, is_origin: bool) -> Result<u64, AdminError> {
        match chosen.filter(|skip| *skip != SKIP_IDS_UNCHOSEN) {
            Some(skip) if i64::try_from(skip).is_err() => Err(AdminError::invalid(format!(
                "--skip-ids is {skip}, and at most {} is possible",
                i64::MAX
            ))),
            None if !is_origin && !self.is_empty() => Err(AdminError::refused(
                "the backup has sequences, and its cluster may have handed out further ids since; give --skip-ids N \
                 (`skip_ids` in a program) with more ids than the application can have used, or 0 if it has used none",
            )),
            skip => Ok(skip.unwrap_or(0)),
        }
    }

    /// Whether there is no sequence.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A request that is repeated skips twice, which only widens the gap.
    ///
    /// # Cancel safety
    /// If the future is dropped, some counters may have risen.
    pub async fn raise(&self, client: &AdminClient, skip: u64) -> Result<(), AdminError> {
        // Without counters, one request still creates their table.
        let none = self.is_empty().then_some(self.0.as_slice());
        for counters in self.0.chunks(Counter::PER_REQUEST).chain(none) {
            let request = RestoreRequest::RaiseCounters { counters: counters.to_vec(), skip };
            ask_patiently(client, AdminRequest::Restore(request)).await?;
        }
        Ok(())
    }
}

/// The named tables, and the counters of the sequences, whose ids the tables may hold. No name stands for all tables. An
/// emergency save takes what the node has, so it does without counters that the node lacks.
pub(crate) fn with_counters(view: &View, named: &[TableName], read: ReadMode) -> Vec<TableName> {
    let mut tables = named.to_vec();
    let counters = view.schema().table(Counter::TABLE).filter(|table| Counter::fits(&table.def));
    if let Some(counters) = counters.filter(|table| !named.is_empty() && !named.contains(&table.def.name))
        && (read != ReadMode::Local || view.table(counters.id).is_some_and(|copy| copy.is_ready()))
    {
        tables.push(counters.def.name.clone());
    }
    tables
}
