//! Reading a disc-only table into memory after its mode has changed, while it is read and written as before.

use std::sync::Arc;

use tabularaft_schema::{TableDef, TableId, TableKind};

use crate::apply::writer_state::State;
use crate::error::StoreError;
use crate::maps::{HashedBuilder, MemoryTable, OrderedBuilder};
use crate::os::threads::{Step, Worker};
use crate::store_shared::Shared;
use crate::table::bounds::ALL_KEYS;
use crate::table::view::Records;

/// How many records are read between two checks whether the store is being closed.
const RECORDS_PER_LOOK: usize = 1024;

/// A disc-only table whose records have to be read into memory, because its mode has changed.
pub(crate) struct RefillRequest {
    pub(crate) table: TableId,
    pub(crate) ticket: u64,
}

/// Begins to read the table's records as they are now.
pub(crate) fn start(shared: &Arc<Shared>, state: &State, request: RefillRequest) -> Result<(), StoreError> {
    let Some(table) = state.tables.get(&request.table) else { return Ok(()) };
    let (records, def) = (table.records(), Arc::clone(&table.def));
    let refill = Refill { shared: Arc::clone(shared), records, def, request };
    let running = shared.options.threads.start("tabularaft-refill", Box::new(refill));
    let running = running.map_err(StoreError::from_io)?;
    shared.refills.lock().push(running);
    Ok(())
}

/// What one thread does, in one step.
struct Refill {
    shared: Arc<Shared>,
    records: Records,
    def: Arc<TableDef>,
    request: RefillRequest,
}

impl Worker for Refill {
    fn step(&mut self, _waits: bool) -> Step {
        let (shared, def) = (self.shared.as_ref(), self.def.as_ref());
        match read(shared, &self.records, def) {
            Ok(Some(memory)) => hand_over(shared, &self.request, memory),
            Ok(None) => {}
            Err(error) => {
                tracing::error!(%error, table = %def.name, "a disc-only table could not be read into memory");
                shared.poison(error);
            }
        }
        Step::Ended
    }
}

/// `None` if the store is being closed.
fn read(shared: &Shared, records: &Records, def: &TableDef) -> Result<Option<MemoryTable>, StoreError> {
    let (mut hashed, mut ordered) = (HashedBuilder::new(), OrderedBuilder::new());
    for (number, record) in records.range(ALL_KEYS, false, None).enumerate() {
        if number % RECORDS_PER_LOOK == 0 && shared.control.is_stopped() {
            return Ok(None);
        }
        let record = record?;
        match def.kind {
            TableKind::Set => hashed.push(record.key(), record.row()),
            _ => ordered.push(record.key(), record.row()).expect("a disc-only table is read in key order"),
        }
    }
    Ok(Some(match def.kind {
        TableKind::Set => MemoryTable::Hashed(hashed.finish()),
        _ => MemoryTable::Ordered(ordered.finish()),
    }))
}

fn hand_over(shared: &Shared, request: &RefillRequest, memory: MemoryTable) {
    let mut state = shared.lock();
    let was_staged = state.is_staged();
    let Some(table) = state.tables.get_mut(&request.table) else { return };
    let before = table.refilled(request.ticket, memory);
    state.garbage.push(Box::new(before));
    state.unsaved.anything = true;
    state.note_changed(request.table);
    state.publish_own(shared, was_staged);
}
