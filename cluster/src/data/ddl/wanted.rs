//! Compares the table that a program wants with the one that the cluster has.

use std::borrow::Cow;
use std::sync::Arc;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_schema::__private::{Declaration, Fit};
use tabularaft_schema::{Difference, IndexDef, Layout, TableDef, TableId, TableName};
use tabularaft_store::View;

use super::sharded::declared_for;

/// A table that a program wants.
#[derive(Clone)]
pub(crate) struct Wanted<'d> {
    pub(crate) def: TableDef,
    /// `None` for a definition that was made at run time.
    pub(crate) own: Option<&'d Declaration>,
}

/// What is still to be done for a wanted table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missing {
    Nothing,
    Table,
    /// The program can use the table, which was made from a plain definition, or stored without its declaration.
    Ranges,
    Expansion,
}

impl<'d> Wanted<'d> {
    pub(crate) fn named(table: &TableName, own: &'d Declaration) -> Self {
        Self { def: TableDef { name: table.clone(), ..own.def.clone() }, own: Some(own) }
    }

    /// What the view lacks besides indexes, or why the table cannot be had.
    pub(crate) fn missing(&self, view: &View) -> Result<Missing, String> {
        if let Some(why) = self.skipped_migration(view) {
            return Err(why);
        }
        missing(view, &self.def, self.own.map(|own| &own.declared))
    }

    fn skipped_migration(&self, view: &View) -> Option<String> {
        let table = view.schema().table(self.def.name.as_str())?;
        skipped_migration(&self.def.name, &view.schema().layout(table), &self.own?.layout)
    }

    /// Whether the records have not taken a migration of the program. Its node starts, but cannot use the table.
    pub(super) fn is_unmigrated(&self, view: &View) -> bool {
        self.awaits_migration(view) || self.skipped_migration(view).is_some()
    }

    /// The declared indexes over the table's fields that it does not have or enforce yet, as it would name them.
    pub(crate) fn missing_indexes(&self, view: &View) -> Vec<IndexDef> {
        let schema = view.schema();
        let Some((table, own)) = schema.table(self.def.name.as_str()).zip(self.own) else {
            return Vec::new();
        };
        let layout = schema.layout(table);
        let version = own.layout.version();
        let missing =
            |index: IndexDef| match table.def.indexes.iter().find(|present| present.stands_for(&index)) {
                Some(present) => {
                    (index.unique && table.building.contains(&present.name)).then(|| present.clone())
                }
                // Other programs still use the index that has this name.
                None if table.def.index(&index.name).is_some()
                    && schema.is_outdated(table, &index, version) =>
                {
                    Some(index.interim(version))
                }
                None => Some(index),
            };
        self.def
            .indexes
            .iter()
            .filter_map(|index| index.renamed(&own.layout, &layout))
            .filter_map(missing)
            .collect()
    }

    /// Whether the program is being deployed: the table lacks its version, or an index that came with it.
    pub(super) fn is_new_to(&self, view: &View) -> bool {
        let schema = view.schema();
        let Some(table) = schema.table(self.def.name.as_str()) else { return false };
        let version = self.def.shape.version;
        let is_due = |index: &IndexDef| schema.is_outdated(table, index, version);
        let present = schema.layout(table).version();
        version > present || (version == present && self.missing_indexes(view).iter().any(is_due))
    }

    /// What the table does not do as it is declared. `refusal` is why it could not be brought up to date.
    pub(super) fn warnings(&self, view: &View, refusal: Option<String>) -> Vec<String> {
        let Some((table, own)) = view.schema().table(self.def.name.as_str()).zip(self.own) else {
            return Vec::new();
        };
        let is_lacking =
            || self.missing(view) != Ok(Missing::Nothing) || !self.missing_indexes(view).is_empty();
        let refusal = refusal.filter(|_| is_lacking());
        let refusal =
            refusal.map(|why| format!("table {} is not as its program declares: {why}", self.def.name));
        view.schema().drift(table, own).into_iter().chain(refusal).collect()
    }

    /// Whether the program has a migration from the table's version, which it has to run with `transform`.
    pub(crate) fn awaits_migration(&self, view: &View) -> bool {
        let table = view.schema().table(self.def.name.as_str()).zip(self.own);
        table.is_some_and(|(table, own)| view.schema().layout(table).awaits_migration(&own.layout))
    }
}

/// A record type's definition as it applies to the table that has its name.
pub(super) fn def_in<'d>(view: &View, def: &'d TableDef) -> Cow<'d, TableDef> {
    view.schema().table(def.name.as_str()).map_or(Cow::Borrowed(def), |table| declared_for(def, &table.def))
}

/// As [`Wanted::missing`], also for the program of another node.
pub(crate) fn missing(view: &View, def: &TableDef, layout: Option<&Arc<Layout>>) -> Result<Missing, String> {
    let (schema, table) = (view.schema(), view.schema().table(def.name.as_str()));
    let Some(layout) = layout else {
        return match table.map(|table| def.missing_in(&table.def)) {
            None => Ok(Missing::Table),
            Some(differences) if differences.is_empty() => Ok(Missing::Nothing),
            Some(differences) => Err(format!(
                "it exists with another definition: {}",
                Difference::from_table(&differences, "the program")
            )),
        };
    };
    let change = schema.declare(&def_in(view, def), layout).map_err(|error| error.to_string())?;
    let present = table.map(|table| schema.layout(table));
    Ok(match (&present, change) {
        (_, None) => Missing::Nothing,
        (None, _) => Missing::Table,
        (Some(present), _) if !present.is_declared() && present.fit(layout) == Ok(Fit::Exact) => {
            Missing::Ranges
        }
        (Some(present), Some(change))
            if present.is_declared()
                && present.encodes_as(change.layout())
                && present.without_details() == change.layout().without_details() =>
        {
            Missing::Ranges
        }
        (Some(_), _) => Missing::Expansion,
    })
}

/// Why this process must not use a table with a record type: the table has passed a registered migration without running it.
pub(crate) fn skipped_migration(table: &TableName, present: &Layout, program: &Layout) -> Option<String> {
    let why = present.skipped_migration(program).filter(|_| !simulation::has(Mutation::MigrationSkipped))?;
    Some(format!("table {table}: {why}"))
}

/// The same as a difference between the record type and the table.
pub(crate) fn unmigrated_version(
    table: &TableName,
    present: &Layout,
    program: &Layout,
) -> Option<Difference> {
    skipped_migration(table, present, program).map(|_| Difference {
        field: "record version".to_owned(),
        ours: format!("{} after a migration", program.version()),
        theirs: format!("{} without that migration", present.version()),
    })
}

/// In which state of the cluster a table was brought up to date for a record type.
#[derive(Clone)]
pub(crate) struct Attempt {
    cluster: Option<u128>,
    level: u8,
    table: Option<TableId>,
    /// Why that was refused.
    pub(super) refusal: Option<String>,
}

impl Attempt {
    pub(super) fn at(view: &View, table: &TableName) -> Self {
        Self {
            cluster: view.system().cluster.as_ref().map(|cluster| cluster.id),
            level: view.system().feature_level(),
            table: view.schema().table(table.as_str()).map(|table| table.id),
            refusal: None,
        }
    }

    /// The same with the table that the attempt has created.
    pub(super) fn or_created(self, view: &View, table: &TableName) -> Self {
        let now = Self::at(view, table);
        Self { cluster: self.cluster.or(now.cluster), table: self.table.or(now.table), ..self }
    }

    pub(super) fn refused(self, why: String) -> Self {
        Self { refusal: Some(why), ..self }
    }

    /// A dropped table stays dropped, and only boot hooks declare tables in a cluster that the node has joined since.
    pub(super) fn is_outdated_by(&self, now: &Self) -> bool {
        now.cluster == self.cluster
            && now.table.is_some()
            && (now.level, now.table) != (self.level, self.table)
    }
}
