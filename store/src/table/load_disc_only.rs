//! Reading a disc-only table into memory after its mode has changed, while it is read and written as before.

use std::sync::Arc;

use tabularaft_schema::{TableDef, TableId, TableKind};

use crate::apply::writer_state::State;
use crate::error::StoreError;
use crate::indexes::{self, BuildProgress};
use crate::maps::{HashedBuilder, MemoryTable, OrderedBuilder};
use crate::os::threads::{Step, Worker};
use crate::store_shared::Shared;
use crate::table::bounds::ALL_KEYS;
use crate::table::disk_records::DiskRecords;
use crate::table::load_marker::LoadMarker;
use crate::table::state::Body;

/// How many bytes are read between two checks whether the records are still wanted.
const BYTES_PER_LOOK: usize = 1 << 20;

/// A disc-only table whose records have to be read into memory, because its mode has changed.
pub(crate) struct RefillRequest {
    pub(crate) table: TableId,
    pub(crate) ticket: u64,
}

/// Begins to read the table's records as they are now, unless the load is postponed.
pub(crate) fn start(
    shared: &Arc<Shared>,
    state: &mut State,
    request: RefillRequest,
) -> Result<(), StoreError> {
    let Some(table) = state.tables.get_mut(&request.table) else { return Ok(()) };
    if state.postponed_loads.contains(&request.table) {
        table.refill = None;
        return Ok(());
    }

    let Body::Disk(records) = &table.body else { return Ok(()) };
    let refill =
        Refill { shared: Arc::clone(shared), records: records.clone(), def: Arc::clone(&table.def), request };
    let running = shared.options.threads.start("tabularaft-refill", Box::new(refill));
    shared.refills.lock().push(running.map_err(StoreError::from_io)?);
    Ok(())
}

/// What one thread does, in one step.
struct Refill {
    shared: Arc<Shared>,
    records: DiskRecords,
    def: Arc<TableDef>,
    request: RefillRequest,
}

impl Worker for Refill {
    fn step(&mut self, _waits: bool) -> Step {
        let refilled = self.read().and_then(|memory| memory.map_or(Ok(()), |memory| self.hand_over(memory)));
        if let Err(error) = refilled {
            tracing::error!(%error, table = %self.def.name, "a disc-only table could not be read into memory");
            self.shared.poison(error);
        }
        Step::Ended
    }
}

impl Refill {
    /// `None` if the refill was cancelled, or the store is being closed.
    fn read(&self) -> Result<Option<MemoryTable>, StoreError> {
        // It ends before the builds of the indexes set their own marker.
        let _marker = LoadMarker::set(&self.shared.options, self.request.table, self.records.bytes);

        let mut hashed = HashedBuilder::new();
        let mut ordered = OrderedBuilder::new();
        let mut unreported_bytes = BYTES_PER_LOOK;

        for (number, record) in (0..).zip(self.records.range(ALL_KEYS, false, None)) {
            if unreported_bytes >= BYTES_PER_LOOK {
                let Some(progress) = self.progress_if_wanted() else { return Ok(None) };
                progress.reached(number);
                unreported_bytes = 0;
            }

            let record = record?;
            unreported_bytes += record.key().len() + record.value().len();
            match self.def.kind {
                TableKind::Set => hashed.push(record.key(), record.row()),
                _ => {
                    ordered.push(record.key(), record.row()).expect("a disc-only table is read in key order")
                }
            }
        }

        Ok(Some(match self.def.kind {
            TableKind::Set => MemoryTable::Hashed(hashed.finish()),
            _ => MemoryTable::Ordered(ordered.finish()),
        }))
    }

    fn progress_if_wanted(&self) -> Option<Arc<BuildProgress>> {
        let state = self.shared.lock();
        let refill = state.tables.get(&self.request.table)?.refill.as_ref()?;
        let is_wanted = refill.ticket == self.request.ticket && !self.shared.control.is_stopped();
        is_wanted.then(|| Arc::clone(&refill.progress))
    }

    fn hand_over(&self, memory: MemoryTable) -> Result<(), StoreError> {
        let RefillRequest { table: id, ticket } = self.request;
        let mut state = self.shared.lock();
        let was_staged = state.is_staged();
        let Some(table) = state.tables.get_mut(&id) else { return Ok(()) };

        let before = table.refilled(ticket, memory);
        state.garbage.push(Box::new(before));
        state.unsaved.anything = true;
        state.note_changed(id);

        if !self.shared.control.is_stopped() {
            indexes::start_wanted_of(&self.shared, &mut state, &[id])?;
        }
        state.publish_own(&self.shared, was_staged);
        Ok(())
    }
}
