//! The record types with which this node's program uses each table.

use std::any::TypeId;
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::ready;
use tabularaft_schema::__private::{Declaration, Fit};
use tabularaft_schema::{Record, Schema, TableDef, TableName};
use tabularaft_store::{Store, TableView, View};

use super::sharded::declared_for;
use super::wanted::{Attempt, Wanted, unmigrated_version};

/// The status shows this many of a node; its log has all.
const WARNINGS_MAX: usize = 20;
/// A dropped table may be restored, so its types are remembered until there are this many such names.
const DROPPED_NAMES_MAX: usize = 256;

/// A record type counts as in use for as long as a handle or a subscription holds this.
pub(crate) type InUse = Arc<&'static Declaration>;

#[derive(Default)]
pub(crate) struct RecordTypes {
    by_table: Mutex<BTreeMap<TableName, OfTable>>,
    /// The definition that each type was last found to fit, so that it is not compared in every transaction.
    fitting: Mutex<HashMap<TypeId, Arc<TableDef>>>,
    /// The last result of [`RecordTypes::warnings`], and the schema for which it holds.
    warnings: Mutex<(Weak<Schema>, Vec<String>)>,
    notes: AtomicU64,
}

#[derive(Default)]
struct OfTable {
    /// The type of the last `create_table`, boot hook or `transform`.
    declared: Option<&'static Declaration>,
    /// How the table was last brought up to date for that type.
    attempt: Option<Attempt>,
    /// The type that was opened last. It stands for the program if that has declared none.
    opened: Option<&'static Declaration>,
    held: Vec<Weak<&'static Declaration>>,
    /// The record version to which `transform` has not contracted the table.
    left_expanded: Option<u32>,
}

impl OfTable {
    /// Whether the program may still want a table of this name, although there is no such table.
    fn is_wanted(&self, name: &TableName) -> bool {
        let is_being_created = self.declared.is_some() && self.attempt.is_none();
        let is_name_of_type = self.declared.or(self.opened).is_some_and(|own| own.def.name == *name);
        is_being_created || is_name_of_type || self.held.iter().any(|held| held.strong_count() > 0)
    }

    /// The warning that does not follow from a declaration.
    fn warning(&self, schema: &Schema, name: &TableName) -> Option<String> {
        let table = schema.table(name.as_str())?;
        if self.declared.is_none() {
            return schema.unknown_expiry(table, self.opened?);
        }
        let layout = schema.layout(table);
        let version = self.left_expanded.filter(|version| *version == layout.version())?;
        (layout.oldest_version() < version).then(|| {
            format!(
                "table {name}: `transform` has left the table expanded for the record versions {} to {version}; \
                 `store-admin table contract {name}` ends that, or says what is in the way",
                layout.oldest_version()
            )
        })
    }
}

impl RecordTypes {
    /// The program wants the table for this type. It may open the table before that is expanded.
    pub(crate) fn declare(&self, table: &TableName, own: &'static Declaration) {
        self.by_table.lock().entry(table.clone()).or_default().declared = Some(own);
    }

    /// As [`declare`](Self::declare), once the table has been brought up to date, or has refused that.
    pub(crate) fn note(&self, table: &TableName, own: &'static Declaration, attempt: Attempt) {
        let mut all = self.by_table.lock();
        let of = all.entry(table.clone()).or_default();
        of.declared = Some(own);
        of.attempt = Some(attempt);
        // `warnings` takes the two locks in the other order.
        drop(all);
        self.warnings.lock().0 = Weak::new();
        self.notes.fetch_add(1, Ordering::Release);
    }

    /// The status warns for as long as the table stays expanded to this record version.
    pub(crate) fn note_left_expanded(&self, table: &TableName, version: u32) {
        self.by_table.lock().entry(table.clone()).or_default().left_expanded = Some(version);
        self.warnings.lock().0 = Weak::new();
    }

    /// Bounds the memory of a program that creates and drops tables under ever new names.
    pub(crate) fn forget_dropped(&self, store: &Store) {
        let mut all = self.by_table.lock();
        // Under the lock, so that the view has each table that was noted.
        let view = store.view();
        if all.len() > view.schema().tables().count() + DROPPED_NAMES_MAX {
            all.retain(|name, of| view.schema().table(name.as_str()).is_some() || of.is_wanted(name));
        }
    }

    /// How often [`note`](Self::note) has been called.
    pub(crate) fn notes(&self) -> u64 {
        self.notes.load(Ordering::Acquire)
    }

    pub(crate) fn is_declared(&self, table: &TableName, own: &Declaration) -> bool {
        self.by_table
            .lock()
            .get(table)
            .and_then(|of| of.declared)
            .is_some_and(|declared| std::ptr::eq(declared, own))
    }

    pub(crate) fn attempts(&self) -> Vec<(TableName, &'static Declaration, Attempt)> {
        let all = self.by_table.lock();
        all.iter()
            .filter_map(|(table, of)| Some((table.clone(), of.declared?, of.attempt.clone()?)))
            .collect()
    }

    /// What the program declares and the tables do not do.
    pub(crate) fn warnings(&self, view: &View) -> Vec<String> {
        let schema = Arc::downgrade(view.schema());
        let mut known = self.warnings.lock();
        if !known.0.ptr_eq(&schema) {
            let all = self.attempts().into_iter();
            let warnings = all
                .flat_map(|(table, own, attempt)| Wanted::named(&table, own).warnings(view, attempt.refusal));
            let others: Vec<String> = self
                .by_table
                .lock()
                .iter()
                .filter_map(|(name, of)| of.warning(view.schema(), name))
                .collect();
            *known = (schema, warnings.chain(others).take(WARNINGS_MAX).collect());
        }
        known.1.clone()
    }

    pub(crate) fn open(&self, table: &TableName, own: &'static Declaration) -> InUse {
        let mut all = self.by_table.lock();
        let of = all.entry(table.clone()).or_default();
        let is_another = of.opened.replace(own).is_none_or(|before| !std::ptr::eq(before, own));
        let changes_warnings = is_another && of.declared.is_none();
        of.held.retain(|held| held.strong_count() > 0);
        let known = of.held.iter().filter_map(Weak::upgrade).find(|held| std::ptr::eq(**held, own));
        let in_use = known.unwrap_or_else(|| {
            let held = Arc::new(own);
            of.held.push(Arc::downgrade(&held));
            held
        });

        // `warnings` takes the two locks in the other order.
        drop(all);
        if changes_warnings {
            self.warnings.lock().0 = Weak::new();
        }
        in_use
    }

    /// The types in use, each once.
    pub(crate) fn in_use(&self, table: &TableName) -> Vec<&'static Declaration> {
        let all = self.by_table.lock();
        let Some(of) = all.get(table) else { return Vec::new() };
        let held = of.held.iter().filter_map(Weak::upgrade).map(|held| *held);
        let main = of.declared.or(of.opened);
        let others = held.filter(|held| !main.is_some_and(|main| std::ptr::eq(main, *held)));
        main.into_iter().chain(others).collect()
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
        if let Some(difference) = unmigrated_version(name, &layout, &own.layout) {
            return Err(ReadError::Definition { table: name.clone(), differences: vec![difference] });
        }

        let declared = declared_for(&own.def, &table.def);
        match layout.fit_table(&table.def, &own.layout, &declared) {
            Ok(fit) if fit != Fit::Unexpanded || self.is_declared(name, own) => Ok(fit),
            _ => Err(ReadError::Definition {
                table: name.clone(),
                differences: layout.differences(&table.def, &own.layout, &declared),
            }),
        }
    }

    /// The copy of the type's table in this view.
    pub(crate) fn copy_of<'v, R: Record>(&self, view: &'v View) -> Result<&'v Arc<TableView>, ReadError> {
        self.declared_copy(view, R::TABLE, TypeId::of::<R>(), R::declaration())
    }

    fn declared_copy<'v>(
        &self,
        view: &'v View,
        name: &str,
        record_type: TypeId,
        own: &'static Declaration,
    ) -> Result<&'v Arc<TableView>, ReadError> {
        let table = view.schema().table(name).ok_or_else(|| ReadError::NoSuchTable(own.def.name.clone()))?;
        // Each change of the layout gives the table another definition.
        if !self.fitting.lock().get(&record_type).is_some_and(|def| Arc::ptr_eq(def, &table.def)) {
            self.check(own, view.schema(), table)?;
            self.open(&table.def.name, own);
            self.fitting.lock().insert(record_type, Arc::clone(&table.def));
        }
        ready(view.table(table.id), &table.def.name)
    }
}
