//! What boot hooks declare.

use std::collections::BTreeMap;

use crate::error::{ModuleError, Result};
use crate::name::TableName;
use crate::record::declaration::Declaration;
use crate::record::typed::Record;
use crate::table::definition::TableDef;

/// The tables that the boot hooks of [modules](crate::module::registry::Module) ask for.
#[derive(Debug, Default)]
pub struct Boot {
    pub(super) tables: BTreeMap<TableName, TableDef>,
    /// The record types of those tables that have one.
    types: BTreeMap<TableName, &'static Declaration>,
}

impl Boot {
    /// Asks for the table of a record type.
    ///
    /// # Errors
    /// [`TableDefError`](crate::error::TableDefError) if the definition contradicts itself, [`ModuleError::TableDiffers`] if
    /// another hook has asked for the table with another definition,
    /// [`SchemaError::ReservedName`](crate::error::SchemaError::ReservedName) if the name is one of the store's own.
    pub fn create_table<R: Record>(&mut self) -> Result<()> {
        let declaration = R::declaration();
        self.create(declaration.def.clone())?;
        declaration.layout.check_table(&declaration.def)?;
        self.types.insert(declaration.def.name.clone(), declaration);
        Ok(())
    }

    /// Asks for a table whose definition is made at run time.
    ///
    /// # Errors
    /// As [`create_table`](Self::create_table).
    pub fn create(&mut self, def: TableDef) -> Result<()> {
        def.validate()?;
        def.name.check_not_reserved()?;
        if let Some(earlier) = self.tables.get(&def.name) {
            let differences = def.differences(earlier);
            if !differences.is_empty() {
                return Err(ModuleError::TableDiffers { table: def.name, differences }.into());
            }
        }
        self.tables.insert(def.name.clone(), def);
        Ok(())
    }

    /// The record type of a table that was asked for with one.
    #[doc(hidden)]
    #[must_use]
    pub fn declaration(&self, table: &TableName) -> Option<&'static Declaration> {
        self.types.get(table).copied()
    }

    /// The tables asked for so far, sorted by name.
    pub fn tables(&self) -> impl Iterator<Item = &TableDef> {
        self.tables.values()
    }
}
