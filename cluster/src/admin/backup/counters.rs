//! The counters of a backup's sequences. A restore raises the cluster's counters to them, and never replaces their table.

use std::io::Read;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_schema::{Record, TableDef};
use tabularaft_store::BackupReader;

use super::error::BackupFailure;
use super::load::ask_patiently;
use super::options::BackupOptions;
use super::take::take;
use crate::admin::protocol::{AdminRequest, ReadMode, RestoreRequest};
use crate::admin::{AdminClient, AdminError};
use crate::data::ddl::sequence::Counter;

/// The name of each sequence, with the last id that it had handed out.
pub(super) struct Counters(Vec<(String, u64)>);

impl Counters {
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

    /// The counters of another cluster. `None` if the node holds none.
    pub(super) async fn fetch(source: &AdminClient) -> Result<Option<Self>, BackupFailure> {
        let name = &Counter::declaration().def.name;
        let tables = source.tables().await?;
        if !tables.iter().any(|table| table.name == *name && table.records.is_some()) {
            return Ok(None);
        }
        let options = BackupOptions { tables: vec![name.clone()], read: ReadMode::Linearizable };
        let (bytes, _) = take(source, name.to_string(), Vec::new(), &options, &mut |_| {}).await?;
        Self::read(&mut BackupReader::new(name.as_str(), bytes.as_slice())?)
    }

    /// Refuses a gap that the node could not add.
    pub(super) fn check_skip(skip: u64) -> Result<(), AdminError> {
        if i64::try_from(skip).is_err() {
            return Err(AdminError::invalid(format!(
                "--skip-ids is {skip}, and at most {} is possible",
                i64::MAX
            )));
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A request that is repeated skips twice, which only widens the gap.
    pub(super) async fn raise(&self, client: &AdminClient, skip: u64) -> Result<(), AdminError> {
        // Without counters, one request still creates their table.
        let none = self.is_empty().then_some(self.0.as_slice());
        for counters in self.0.chunks(Counter::PER_REQUEST).chain(none) {
            let request = RestoreRequest::RaiseCounters { counters: counters.to_vec(), skip };
            ask_patiently(client, AdminRequest::Restore(request)).await?;
        }
        Ok(())
    }
}
