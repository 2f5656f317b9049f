//! Which record types have been compared with which definitions, so that it is done once and not per transaction.

use std::any::TypeId;
use std::collections::HashMap;
use std::sync::Arc;

use tabularaft_schema::{Record, TableDef};
use tabularaft_store::{TableView, View};

use crate::error::ReadError;
use crate::mutex::Mutex;
use crate::table::{check_records, ready};

/// The definition that each record type was last found to fit.
#[derive(Default)]
pub(crate) struct TypeCheckCache {
    fitting: Mutex<HashMap<TypeId, Arc<TableDef>>>,
}

impl TypeCheckCache {
    /// The copy of the type's table in this view.
    pub(super) fn copy_of<'v, R: Record>(&self, view: &'v View) -> Result<&'v Arc<TableView>, ReadError> {
        let Some(table) = view.schema().table(R::TABLE) else {
            return Err(ReadError::NoSuchTable(R::table_def().name));
        };
        let mut fitting = self.fitting.lock();
        if !fitting.get(&TypeId::of::<R>()).is_some_and(|def| Arc::ptr_eq(def, &table.def)) {
            check_records(&R::table_def(), table)?;
            fitting.insert(TypeId::of::<R>(), Arc::clone(&table.def));
        }
        drop(fitting);
        ready(view.table(table.id), &table.def.name)
    }
}
