//! Writes the tables that come from memory to the disk. The transaction of a checkpoint cannot be given up, so these tables are
//! written before it, and the checkpoint only refers to their trees.

use std::sync::Arc;

use tabularaft_schema::TableId;

use super::database::TablesFile;
use super::generation_writer::GenerationWriter;
use super::write_job::{CheckpointJob, TableJob, TableWork};
use crate::copy::write_table;
use crate::error::StoreError;
use crate::indexes;
use crate::room::{BulkWrite, NoRoom};
use crate::store::Store;
use crate::store_shared::Shared;

impl CheckpointJob {
    /// Takes the tables that do not fit out of the checkpoint.
    pub(super) fn write_first_saves(
        &mut self,
        shared: &Arc<Shared>,
        file: &Arc<TablesFile>,
    ) -> Result<(), StoreError> {
        for mut table in std::mem::take(&mut self.tables) {
            match self.write_first_save(&mut table, shared, file) {
                Ok(()) => self.tables.push(table),
                Err(StoreError::NoRoom(why)) => {
                    self.indexes
                        .iter_mut()
                        .filter(|index| index.table == table.id)
                        .for_each(|index| index.stamp = None);
                    give_up(shared, &table, why)?;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn write_first_save(
        &self,
        table: &mut TableJob,
        shared: &Arc<Shared>,
        file: &Arc<TablesFile>,
    ) -> Result<(), StoreError> {
        let TableWork::FirstSave(records) = &table.work else { return Ok(()) };
        let known =
            self.cluster.schema.table_by_id(table.id).expect("a checkpoint has only tables of its schema");
        let generation = table.unreferred.take().expect("a first save has a new generation");

        let room = BulkWrite::new(Arc::<Shared>::downgrade(shared), table.id, known.def.name.clone());
        let tree = write_table(
            GenerationWriter::resume(file, room, generation),
            records,
            shared.options.threads.as_ref(),
        )?;

        table.unreferred = Some(tree.generation);
        table.work = TableWork::Nothing;
        Ok(())
    }
}

/// The table may have got another mode or other records since the job was frozen, and then stays as it is.
fn give_up(shared: &Arc<Shared>, job: &TableJob, why: NoRoom) -> Result<(), StoreError> {
    let mut state = shared.lock();
    let was_staged = state.is_staged();
    let Some(table) = state.tables.get_mut(&job.id) else { return Ok(()) };
    if table.saved.as_ref().is_none_or(|saved| saved.generation != Some(job.generation)) {
        return Ok(());
    }

    table.give_up_first_save(why);
    state.note_changed(job.id);
    if shared.check_open().is_ok() {
        indexes::start_wanted_of(shared, &mut state, &[job.id])?;
    }
    state.publish_own(shared, was_staged);
    Ok(())
}

#[doc(hidden)]
impl Store {
    /// Begins the first saves again that were given up and fit now. The caller must not hold the writer.
    ///
    /// # Errors
    /// The store is closed or poisoned.
    pub fn resume_first_saves(&self) -> Result<(), StoreError> {
        for copy in self.view().tables().filter(|copy| copy.why_unsaved().is_some()) {
            if self.room().take(copy.id(), &copy.def().name, copy.size(), copy.size().packed_bytes()).is_ok()
            {
                self.resume_first_save(copy.id())?;
            }
        }
        Ok(())
    }

    fn resume_first_save(&self, id: TableId) -> Result<(), StoreError> {
        let shared = self.shared();
        let mut state = shared.lock();
        shared.check_open()?;

        let was_staged = state.is_staged();
        shared.fatal(state.resume_first_save(id, shared))?;
        state.publish_own(shared, was_staged);
        Ok(())
    }
}
