//! Changes of the schema that carry a layout. They need feature level 2.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::catalog::table::Table;
use crate::error::SchemaError;
use crate::index::definition::IndexDef;
use crate::layout::table_layout::Layout;
use crate::name::TableName;
use crate::record::declaration::Fit;
use crate::table::definition::TableDef;

/// One change of a table's layout, as it is decided, logged and applied.
// Persistent: the order of the variants is their tag. Add at the end, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum LayoutChange {
    /// Creates a table that does not exist.
    Create(Box<TableDef>, Arc<Layout>),
    /// Gives a table a layout that holds all its records, and that its former programs can still use.
    Expand(TableName, Arc<Layout>),
    /// Gives a table a layout that it covers. The other fields are dropped, with their indexes.
    Contract(TableName, Arc<Layout>),
    /// Gives a table a layout of a higher record version, to which its records are migrated.
    Transform(TableName, Arc<Layout>),
}

impl LayoutChange {
    /// The table that it creates or changes.
    #[must_use]
    pub fn table(&self) -> &TableName {
        match self {
            Self::Create(def, _) => &def.name,
            Self::Expand(table, _) | Self::Contract(table, _) | Self::Transform(table, _) => table,
        }
    }
}

/// A table with its layouts: one for each former shape, and then the present one.
pub(super) type Reshaped = (Table, Vec<Arc<Layout>>);

/// The table after a change of its layout; `None` if the change alters nothing.
pub(super) fn reshape(
    table: &Table,
    layouts: &[Arc<Layout>],
    change: &LayoutChange,
) -> Result<Option<Reshaped>, SchemaError> {
    let (name, mut layouts) = (&table.def.name, layouts.to_vec());
    let present = layouts.pop().ok_or_else(|| SchemaError::NoSuchTable { table: name.clone() })?;
    let (LayoutChange::Create(_, layout)
    | LayoutChange::Expand(_, layout)
    | LayoutChange::Contract(_, layout)
    | LayoutChange::Transform(_, layout)) = change;
    if *layout == present && (present.is_declared || !layout.is_declared) {
        return Ok(None);
    }
    let is_covered = || present.fit(layout).is_ok_and(|fit| fit != Fit::Unexpanded);
    let is_rewritten = match change {
        LayoutChange::Contract(..) if layout.version == present.version && is_covered() => {
            !present.encodes_as(layout) || !layout.serves(&present)
        }
        LayoutChange::Expand(..) => !present.encodes_as(layout),
        LayoutChange::Transform(..) if layout.version > present.version => true,
        _ => {
            let (present, asked) = (present.version, layout.version);
            return Err(SchemaError::VersionNotRaised { table: name.clone(), present, asked });
        }
    };
    if is_rewritten && table.def.options.local_content && !matches!(change, LayoutChange::Expand(..)) {
        return Err(SchemaError::LocalTransform { table: name.clone() });
    }
    // The version of the stored bytes rises with each change of them, so it may run ahead of the programs' version.
    let stored = table.def.shape.version.saturating_add(is_rewritten.into()).max(layout.version);
    let mut def = TableDef { shape: layout.shape(stored), ..TableDef::clone(&table.def) };
    def.key =
        def.key.iter().map(|field| key_field(name, field, &present, layout)).collect::<Result<_, _>>()?;
    let is_contracted = matches!(change, LayoutChange::Contract(..));
    let kept = |index: &IndexDef| match index.on.renamed(&present, layout) {
        Some(on) => Some(IndexDef { on, ..index.clone() }),
        None => (!is_contracted).then(|| index.clone()),
    };
    def.indexes = def.indexes.iter().filter_map(kept).collect();
    def.validate()?;
    layout.check_table(&def)?;
    let mut next = table.clone();
    next.building.retain(|index| def.index(index).is_some());
    next.def = Arc::new(def);
    if is_rewritten {
        next.former.push(table.def.shape.clone());
        layouts.push(present);
    }
    layouts.push(Arc::clone(layout));
    Ok(Some((next, layouts)))
}

/// The name that a key field has in the next layout. Records are found by their keys, so its encoding must stay.
fn key_field(table: &TableName, name: &str, present: &Layout, next: &Layout) -> Result<String, SchemaError> {
    let field = present.field(name).map(|(_, field)| field);
    let same = field.and_then(|field| {
        let (_, same) = field.counterpart(present.fields(), next.fields())?;
        (field.of.has_keys_of(&same.of) || same.of.has_keys_of(&field.of)).then(|| same.name.clone())
    });
    same.ok_or_else(|| SchemaError::KeyChanged {
        table: table.clone(),
        field: name.to_owned(),
        field_type: field.map(|field| field.of.to_string()).unwrap_or_default(),
    })
}

/// The layout that a table needs for the records of a program.
pub(super) fn expansion(
    table: &Table,
    present: &Layout,
    def: &TableDef,
    program: &Layout,
) -> Result<Layout, SchemaError> {
    let refused = |why: String| SchemaError::NotExpandable {
        table: def.name.clone(),
        differences: present.differences(&table.def, program, def),
        why,
    };
    present.fit_table(&table.def, program, def).map_err(refused)?;
    let expanded = present.expanded(program).map_err(refused)?;
    // A program gives all its new records the same value of a field that it does not have.
    let unique = table.def.indexes.iter().chain(&def.indexes).filter(|index| index.unique);
    for (index, path) in unique.filter_map(|index| Some((index, index.on.paths().first()?))) {
        let Ok(path) = expanded.path(path) else { continue };
        let is_in = |layout: &Layout| expanded.path_in(&path, layout).is_some();
        let has_no_entry = matches!(path.of().stored(), crate::record::field_type::FieldType::Optional(_))
            || path.of().item().is_some();
        if index.on.paths().len() == 1 && !has_no_entry && !(is_in(present) && is_in(program)) {
            return Err(refused(format!(
                "programs without the field `{}` would all write the same value into the unique index {}; make the \
                 field optional, or drop the index",
                path.name(),
                index.name
            )));
        }
    }
    Ok(expanded)
}

/// The layouts of a table that was read, given those that were stored with it.
pub(super) fn layouts_of(
    table: &Table,
    stored: Option<Vec<Arc<Layout>>>,
) -> Result<Vec<Arc<Layout>>, &'static str> {
    let shapes = || table.former.iter().chain([&table.def.shape]);
    let Some(stored) = stored else {
        return Ok(shapes().map(|shape| Arc::new(Layout::of_shape(shape))).collect());
    };
    let fits = stored.len() == shapes().count()
        && stored.iter().zip(shapes()).all(|(layout, shape)| layout.shape(shape.version) == *shape);
    if fits { Ok(stored) } else { Err("a table has layouts of other shapes than its own") }
}
