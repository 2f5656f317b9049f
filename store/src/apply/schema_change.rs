//! Changes of the schema, and what they mean for the tables of this node.

use std::sync::Arc;

use tabularaft_schema::__private::LayoutChange;
use tabularaft_schema::{CopyMode, Schema, SchemaChange, SchemaError, Table, TableId};

use crate::apply::writer_state::State;
use crate::entry::position::LogIndex;
use crate::error::StoreError;
use crate::room::{PageFill, Room, TableSize};
use crate::store_shared::Shared;
use crate::table::catch_up_buffer::CatchUpBuffer;
use crate::table::first_save::FirstSave;
use crate::table::load_disc_only::{self, RefillRequest};
use crate::table::state::{Body, TableState};

impl State {
    /// Applies a change from the entry at `at`. A change that is invalid has no effect, on any node.
    pub(crate) fn apply_schema(
        &mut self,
        change: &SchemaChange,
        at: LogIndex,
        shared: &Arc<Shared>,
    ) -> Result<(), StoreError> {
        let touched = self.cluster.schema.touched_by(change).into_iter().map(|table| table.id).collect();
        let next = self.cluster.schema.apply(change);
        if let (SchemaChange::RenameNode { from, to }, Ok(Some(_))) = (change, &next)
            && *from == self.node
        {
            self.node = to.clone();
        }
        if let (SchemaChange::ActivateIndex { table, index }, Ok(None)) = (change, &next)
            && let Some(table) =
                self.cluster.schema.table(table).and_then(|table| self.tables.get_mut(&table.id))
        {
            table.indexes.confirm(index, at);
        }
        self.take_schema(next, touched, at, shared)
    }

    /// As [`apply_schema`](Self::apply_schema), for a change with a layout.
    pub(crate) fn apply_layout(
        &mut self,
        change: &LayoutChange,
        at: LogIndex,
        shared: &Arc<Shared>,
    ) -> Result<(), StoreError> {
        let touched = self.cluster.schema.table(change.table()).into_iter().map(|table| table.id).collect();
        self.take_schema(self.cluster.schema.apply_layout(change), touched, at, shared)
    }

    /// `touched` are the existing tables that may have changed.
    fn take_schema(
        &mut self,
        next: Result<Option<Schema>, SchemaError>,
        mut touched: Vec<TableId>,
        at: LogIndex,
        shared: &Arc<Shared>,
    ) -> Result<(), StoreError> {
        let next = match next {
            Ok(Some(next)) => next,
            Ok(None) => return Ok(()),
            Err(error) => {
                tracing::warn!(%error, index = at.0, "a schema change in the log does not apply");
                return Ok(());
            }
        };
        let before = std::mem::replace(&mut self.cluster.schema, Arc::new(next));
        touched.push(before.next_table_id());
        for id in &touched {
            let was_held = self.tables.contains_key(id);
            if let Some(request) = self.follow_schema(*id, &before, at, shared)? {
                load_disc_only::start(shared, self, request)?;
            }
            let is_given_up = was_held && !self.tables.contains_key(id);
            self.recorder.schema(*id, &before, &self.cluster.schema, is_given_up);
        }
        crate::indexes::start_wanted_of(shared, self, &touched)
    }

    /// Creates, changes or removes a table of this node to match the schema. `before` is the previous schema.
    fn follow_schema(
        &mut self,
        id: TableId,
        before: &Schema,
        at: LogIndex,
        shared: &Shared,
    ) -> Result<Option<RefillRequest>, StoreError> {
        let schema = Arc::clone(&self.cluster.schema);
        let wanted = schema.table_by_id(id).and_then(|table| Some((table, table.mode_on(&self.node)?)));
        match (wanted, self.tables.contains_key(&id)) {
            (None, false) => {}
            (None, true) => {
                self.remove_table(id);
                self.local.remove(id)?;
            }
            (Some((table, mode)), true) => {
                self.follow_definition(table, at);
                if !table.def.options.local_content {
                    return Ok(self.follow_mode(table, mode));
                }
                self.follow_local_mode(id, mode, shared)?;
            }
            (Some((table, mode)), false)
                if before.table_by_id(id).is_some() && !table.def.options.local_content =>
            {
                self.await_records(table, mode, at);
                self.tables.entry(id).and_modify(|added| added.added_at = Some(at));
            }
            (Some((table, mode)), false) => self.create_table(table, mode, at)?,
        }
        Ok(None)
    }

    fn follow_definition(&mut self, table: &Table, at: LogIndex) {
        let Some(state) = self.tables.get_mut(&table.id) else { return };
        // Records from after this entry may have the new shape already, which the indexes could not read.
        if at.0 < state.from && state.def.shape != table.def.shape {
            state.indexes.want_all();
        }
        state.indexes.forget_confirmations_before(at);
        if let Some(entries) = state.follow_definition(&self.cluster.schema, table) {
            self.garbage.extend(entries);
            self.note_changed(table.id);
        }
    }

    /// Adds a table that is new in the cluster, or whose content is local.
    pub(crate) fn create_table(
        &mut self,
        table: &Table,
        mode: CopyMode,
        at: LogIndex,
    ) -> Result<(), StoreError> {
        let def = Arc::clone(&table.def);
        if self.is_replaying && !mode.is_on_disk() && !def.options.local_content {
            self.await_records(table, mode, at);
            return Ok(());
        }
        let state = if def.options.local_content {
            let retained = self.retained.as_mut().and_then(|retained| retained.take(table.id));
            self.local.open(&self.cluster.system, table.id, def, mode, retained)?
        } else {
            TableState::empty(table.id, def, mode, at.0, self.file.as_ref())
        };
        self.insert_table(state);
        Ok(())
    }

    /// Adds a table that this node copies from another one at log index `at` or later, unless this process had it
    /// in memory before the store was opened again.
    pub(crate) fn await_records(&mut self, table: &Table, mode: CopyMode, at: LogIndex) {
        let def = Arc::clone(&table.def);
        let retained = self.retained.as_mut().and_then(|retained| retained.take(table.id));
        self.insert_table(match retained {
            Some(retained) => TableState::retained(table.id, def, mode, retained, self.file.as_ref()),
            None => {
                let buffer = CatchUpBuffer::new(at, self.load_buffer_bytes);
                TableState::loading(table.id, def, mode, buffer)
            }
        });
    }

    /// Reads a copied table into memory, if its mode has changed since the copying began.
    pub(crate) fn follow_copied_mode(&mut self, id: TableId, shared: &Arc<Shared>) -> Result<(), StoreError> {
        let (ticket, durable) = (self.next_ticket(), self.file.is_some());
        let Some(table) = self.tables.get_mut(&id) else { return Ok(()) };
        match table.set_mode(table.mode, durable, ticket) {
            Some(ticket) => load_disc_only::start(shared, self, RefillRequest { table: id, ticket }),
            None => Ok(()),
        }
    }

    /// Local tables survive the replacement of the state, unless the new schema does not define them.
    pub(crate) fn remove_local_tables_without_definition(&mut self) -> Result<(), StoreError> {
        let ids: Vec<TableId> = self.tables.keys().copied().collect();
        for id in ids {
            if self.cluster.schema.table_by_id(id).is_none() {
                self.remove_table(id);
                self.local.remove(id)?;
            }
        }
        Ok(())
    }

    /// Repeats a first save that was given up.
    pub(crate) fn resume_first_save(&mut self, id: TableId, shared: &Arc<Shared>) -> Result<(), StoreError> {
        let mode = self.cluster.schema.table_by_id(id).and_then(|table| table.mode_on(&self.node));
        let Some((table, mode)) = self.tables.get_mut(&id).zip(mode) else { return Ok(()) };
        if table.saved.is_some() || !matches!(table.first_save, FirstSave::GivenUp(_)) {
            return Ok(());
        }
        if table.def.options.local_content {
            return self.follow_local_mode(id, mode, shared);
        }

        table.begin_first_save();
        table.place_indexes();
        self.save_soon(id);
        crate::indexes::start_wanted_of(shared, self, &[id])
    }

    /// Local content gets to its own file in one transaction, so a table that does not fit keeps the mode `ram`.
    pub(crate) fn follow_local_mode(
        &mut self,
        id: TableId,
        mode: CopyMode,
        shared: &Shared,
    ) -> Result<(), StoreError> {
        let Some(table) = self.tables.get_mut(&id) else { return Ok(()) };
        let needed_bytes = match &table.body {
            Body::Memory { records, .. } if mode.is_on_disk() && !table.mode.is_on_disk() => {
                PageFill::of(records).tree_bytes
            }
            _ => 0,
        };

        match Room::outside_file(shared).take(id, &table.def.name, TableSize::default(), needed_bytes) {
            Err(_) if matches!(table.first_save, FirstSave::GivenUp(_)) => return Ok(()),
            Err(why) => table.give_up_first_save(why),
            Ok(()) => {
                table.end_first_save();
                if table.mode != mode {
                    self.local.set_mode(&self.cluster.system, table, mode)?;
                }
            }
        }
        self.note_changed(id);
        Ok(())
    }

    fn follow_mode(&mut self, table: &Table, mode: CopyMode) -> Option<RefillRequest> {
        let ticket = self.next_ticket();
        let state = self.tables.get_mut(&table.id).filter(|state| state.mode != mode)?;

        // The log alone cannot restore a table that began in memory.
        self.wake_checkpoint_after_publish |= !state.mode.is_on_disk();
        let ticket = state.set_mode(mode, self.file.is_some(), ticket);
        self.note_changed(table.id);
        self.unsaved.anything = true;
        ticket.map(|ticket| RefillRequest { table: table.id, ticket })
    }
}
