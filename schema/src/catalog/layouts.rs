//! The layouts in the schema.

use std::sync::Arc;

use crate::catalog::alter_table::{add_index, drop_index};
use crate::catalog::layout_change::{LayoutChange, expansion, reshape};
use crate::catalog::schema::Schema;
use crate::catalog::table::Table;
use crate::error::{SchemaError, TableDefError};
use crate::index::definition::IndexDef;
use crate::layout::expiry::EXPIRY_INDEX;
use crate::layout::table_layout::Layout;
use crate::name::TableName;
use crate::record::migration::Upgrade;
use crate::record::shape::RecordShape;
use crate::table::definition::TableDef;

impl Schema {
    /// The layout of one of this schema's tables.
    #[must_use]
    pub fn layout(&self, table: &Table) -> Arc<Layout> {
        self.layouts_of(table).last().map_or_else(|| Arc::new(Layout::of_shape(&table.def.shape)), Arc::clone)
    }

    /// The layouts of a table's former shapes, and then its present one.
    pub(super) fn layouts_of(&self, table: &Table) -> &[Arc<Layout>] {
        self.layouts.get(&table.id).map_or(&[], Vec::as_slice)
    }

    /// How the records of a table's former versions are read.
    #[doc(hidden)]
    #[must_use]
    pub fn upgrade(&self, table: &Table) -> Upgrade {
        Upgrade::with_layouts(table, self.layouts_of(table))
    }

    /// The change after which there is a table for the records of a program; `None` if there is one already.
    #[doc(hidden)]
    pub fn declare(&self, def: &TableDef, program: &Layout) -> Result<Option<LayoutChange>, SchemaError> {
        def.validate()?;
        program.check_table(def)?;
        let Some(table) = self.table(&def.name) else {
            return Ok(Some(LayoutChange::Create(Box::new(def.clone()), Arc::new(program.clone()))));
        };
        let expanded = expansion(table, &self.layout(table), def, program)?;
        let change = LayoutChange::Expand(def.name.clone(), Arc::new(expanded));
        Ok(reshape(table, self.layouts_of(table), &change)?.map(|_| change))
    }

    pub(super) fn without_index(&self, table: &Table, index: &str) -> Result<Table, SchemaError> {
        if index == EXPIRY_INDEX && self.layout(table).expires().is_some() {
            let problem =
                format!("its records expire by the index {index}, which goes when `expires` is removed");
            return Err(TableDefError::Layout { table: table.def.name.clone(), problem }.into());
        }
        drop_index(table, index)
    }

    /// As [`Schema::apply`], for a change with a layout.
    #[doc(hidden)]
    pub fn apply_layout(&self, change: &LayoutChange) -> Result<Option<Self>, SchemaError> {
        if let LayoutChange::Create(def, layout) = change {
            return self.create(def, Some(layout));
        }
        let table = self.require(change.table())?;
        Ok(reshape(table, self.layouts_of(table), change)?.map(|(table, layouts)| {
            let mut next = self.next_version();
            next.insert(table, layouts);
            next
        }))
    }

    pub(super) fn transform(
        &self,
        name: &TableName,
        shape: &RecordShape,
    ) -> Result<Option<Self>, SchemaError> {
        let table = self.require(name)?;
        if table.def.shape == *shape {
            return Ok(None);
        }
        let layout = Arc::new(self.layout(table).reshaped(shape));
        self.apply_layout(&LayoutChange::Transform(name.clone(), layout))
    }

    pub(super) fn with_index(&self, table: &Table, index: &IndexDef) -> Result<Option<Table>, SchemaError> {
        let next = add_index(table, index)?;
        next.as_ref().map_or(Ok(()), |next| self.layout(table).check_table(&next.def))?;
        Ok(next)
    }

    pub(super) fn set_stored_indexes(
        &self,
        name: &TableName,
        is_on: bool,
    ) -> Result<Option<Self>, SchemaError> {
        let table = self.require(name)?;
        let mut layouts = self.layouts_of(table).to_vec();
        let Some(present) = layouts.last_mut().filter(|present| present.stores_indexes() != is_on) else {
            return Ok(None);
        };
        *present = Arc::new(present.with_stored_indexes(is_on));
        present.check_table(&table.def)?;

        // Those who cache what they know of a table notice a change of its layout by the address of its definition.
        let def = Arc::new(TableDef::clone(&table.def));
        let mut next = self.next_version();
        next.insert(Table { def, ..Table::clone(table) }, layouts);
        Ok(Some(next))
    }

    /// The layouts of a table that are stored: none, unless a program has declared it or it stores its indexes.
    pub(super) fn stored_layouts(&self, table: &Table) -> Option<&[Arc<Layout>]> {
        Some(self.layouts_of(table)).filter(|layouts| {
            layouts.last().is_some_and(|layout| layout.is_declared() || layout.stores_indexes())
        })
    }

    pub(super) fn bytes_of(&self, table: &Table) -> usize {
        let encoded = self.stored_layouts(table).and_then(|layouts| postcard::to_stdvec(layouts).ok());
        table.encoded_bytes() + encoded.map_or(0, |encoded| encoded.len())
    }
}
