//! The layouts in the schema.

use std::sync::Arc;

use crate::catalog::alter_table::add_index;
use crate::catalog::layout_change::{LayoutChange, expansion, reshape};
use crate::catalog::schema::Schema;
use crate::catalog::table::Table;
use crate::error::SchemaError;
use crate::index::definition::IndexDef;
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
    pub fn declare(
        &self,
        def: &TableDef,
        program: &Arc<Layout>,
    ) -> Result<Option<LayoutChange>, SchemaError> {
        def.validate()?;
        program.check_table(def)?;
        let Some(table) = self.table(&def.name) else {
            return Ok(Some(LayoutChange::Create(Box::new(def.clone()), Arc::clone(program))));
        };
        let present = self.layout(table);
        let expanded = expansion(table, &present, def, program)?;
        let is_there = present.is_declared() && expanded == *present;
        Ok((!is_there).then(|| LayoutChange::Expand(def.name.clone(), Arc::new(expanded))))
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

    /// The layouts of a table that are stored: none, unless a program has declared it.
    pub(super) fn stored_layouts(&self, table: &Table) -> Option<&[Arc<Layout>]> {
        Some(self.layouts_of(table))
            .filter(|layouts| layouts.last().is_some_and(|layout| layout.is_declared()))
    }

    pub(super) fn bytes_of(&self, table: &Table) -> usize {
        let encoded = self.stored_layouts(table).and_then(|layouts| postcard::to_stdvec(layouts).ok());
        table.encoded_bytes() + encoded.map_or(0, |encoded| encoded.len())
    }
}
