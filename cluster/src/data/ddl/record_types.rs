//! The record types with which this node's program uses each table.

use std::any::TypeId;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tabularaft_schema::__private::{Declaration, Fit};
use tabularaft_schema::{Layout, Record, Schema, TableDef, TableName};
use tabularaft_store::{TableView, View};

use crate::engine::error::ReadError;
use crate::engine::replica::readable::ready;

/// A record type counts as in use for as long as a handle or a subscription holds this.
pub(crate) type InUse = Arc<&'static Declaration>;

#[derive(Default)]
pub(crate) struct RecordTypes {
    by_table: Mutex<BTreeMap<TableName, OfTable>>,
    /// The definition that each type was last found to fit, so that it is not compared in every transaction.
    fitting: Mutex<HashMap<TypeId, Arc<TableDef>>>,
}

#[derive(Default)]
struct OfTable {
    /// The type of the last `create_table`, boot hook or `transform`.
    declared: Option<&'static Declaration>,
    /// The type that was opened last. It stands for the program if that has declared none.
    opened: Option<&'static Declaration>,
    held: Vec<Weak<&'static Declaration>>,
}

impl RecordTypes {
    /// The program wants the table for this type. It may open the table before that is expanded.
    pub(crate) fn declare(&self, table: &TableName, own: &'static Declaration) {
        self.by_table.lock().entry(table.clone()).or_default().declared = Some(own);
    }

    pub(crate) fn declared(&self) -> Vec<(TableName, &'static Declaration)> {
        self.by_table.lock().iter().filter_map(|(table, of)| Some((table.clone(), of.declared?))).collect()
    }

    pub(crate) fn open(&self, table: &TableName, own: &'static Declaration) -> InUse {
        let mut all = self.by_table.lock();
        let of = all.entry(table.clone()).or_default();
        of.opened = Some(own);
        of.held.retain(|held| held.strong_count() > 0);
        let known = of.held.iter().filter_map(Weak::upgrade).find(|held| std::ptr::eq(**held, own));
        known.unwrap_or_else(|| {
            let held = Arc::new(own);
            of.held.push(Arc::downgrade(&held));
            held
        })
    }

    /// The layouts of the types in use, each once.
    pub(crate) fn in_use(&self, table: &TableName) -> Vec<Arc<Layout>> {
        let all = self.by_table.lock();
        let Some(of) = all.get(table) else { return Vec::new() };
        let held = of.held.iter().filter_map(Weak::upgrade).map(|held| *held);
        let main = of.declared.or(of.opened);
        let others = held.filter(|held| !main.is_some_and(|main| std::ptr::eq(main, *held)));
        main.into_iter().chain(others).map(|own| Arc::clone(&own.layout)).collect()
    }

    /// Fails if the type cannot use the table. Copy modes, limits and indexes may differ, since the operator may
    /// change them.
    pub(crate) fn check(
        &self,
        own: &Declaration,
        schema: &Schema,
        table: &tabularaft_schema::Table,
    ) -> Result<Fit, ReadError> {
        let (layout, name) = (schema.layout(table), &table.def.name);
        let is_declared = || {
            self.by_table
                .lock()
                .get(name)
                .and_then(|of| of.declared)
                .is_some_and(|declared| std::ptr::eq(declared, own))
        };
        match layout.fit_table(&table.def, &own.layout, &own.def) {
            Ok(fit) if fit != Fit::Unexpanded || is_declared() => Ok(fit),
            _ => Err(ReadError::Definition {
                table: name.clone(),
                differences: layout.differences(&table.def, &own.layout, &own.def),
            }),
        }
    }

    /// The copy of the type's table in this view.
    pub(crate) fn copy_of<'v, R: Record>(&self, view: &'v View) -> Result<&'v Arc<TableView>, ReadError> {
        let own = R::declaration();
        let table =
            view.schema().table(R::TABLE).ok_or_else(|| ReadError::NoSuchTable(own.def.name.clone()))?;
        // Each change of the layout gives the table another definition.
        if !self.fitting.lock().get(&TypeId::of::<R>()).is_some_and(|def| Arc::ptr_eq(def, &table.def)) {
            self.check(own, view.schema(), table)?;
            self.open(&table.def.name, own);
            self.fitting.lock().insert(TypeId::of::<R>(), Arc::clone(&table.def));
        }
        ready(view.table(table.id), &table.def.name)
    }
}
