//! The definition that a contraction or a transformation is to give a table.
//!
//! [`settle`](super::declared::settle) takes settings from remembered declarations, and cannot change. But a remembered
//! declaration may have been withdrawn, so it authorizes nothing: the plan is that outcome with only the settings that the
//! running program declares. The log gets the plan itself.

use std::sync::Arc;

use super::layout_change::LayoutChange;
use super::schema::Schema;
use super::table::Table;
use crate::error::SchemaError;
use crate::layout::history::Declared;
use crate::layout::table_layout::Layout;
use crate::table::definition::TableDef;
use crate::table::setting::Setting;

/// A table as a change is to leave it.
#[derive(Clone, Debug)]
pub struct PlannedTable {
    /// Its definition.
    pub def: TableDef,
    /// Its layout, with all that the table remembers then.
    pub layout: Layout,
}

impl PlannedTable {
    /// The change that logs this outcome.
    #[must_use]
    pub fn into_change(self) -> LayoutChange {
        LayoutChange::Planned(Box::new(self.def), Arc::new(self.layout))
    }

    /// Takes back each changed setting that the program does not declare. Going back also tightens none.
    fn withhold(&mut self, live: &TableDef, own: &Declared, goes_back: bool) {
        let all = Setting::of(live).into_iter().zip(Setting::of(&self.def)).zip(own.settings());
        for ((now, settled), wanted) in all {
            let is_authorized = settled == wanted && (!goes_back || settled.loses_nothing_of(live));
            if settled == now || is_authorized {
                continue;
            }
            now.apply(&mut self.def);
            self.layout.history.note_withheld(wanted, now);
        }
    }
}

#[doc(hidden)]
impl Schema {
    /// The outcome of a contraction or a transformation to the layout of a running program; `None` if it alters nothing.
    pub fn plan(&self, change: &LayoutChange) -> Result<Option<PlannedTable>, SchemaError> {
        let table = self.require(change.table())?;
        let present = self.layout(table);
        let Some(settled) = self.apply_layout(change)? else { return Ok(None) };
        let after = settled.require(change.table())?;

        let layout = Layout::clone(&settled.layout(after));
        let migrations = settled.upgrade(after).migrations_from(table.def.shape.version);
        let mut planned = PlannedTable {
            def: TableDef::clone(&after.def),
            layout: layout.reached_from(&present, &migrations),
        };
        if let Some(own) = change.layout().history.declared.last() {
            planned.withhold(&table.def, own, change.layout().version < present.version);
        }
        Ok(Some(planned))
    }

    /// A checksum of a table's name, definition and layout.
    ///
    /// Persistent: nodes of different releases compare it.
    #[must_use]
    pub fn digest(&self, table: &Table) -> u32 {
        let layout = self.layout(table);
        let types: Vec<String> = layout.fields().iter().map(|field| field.of.to_string()).collect();
        let parts = (&*table.def, layout.version, layout.oldest, types, &layout.history);
        let bytes = postcard::to_stdvec(&parts).expect("these parts are in the log, so they can be encoded");
        // FNV-1a.
        bytes.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
    }
}
