//! Changes of the schema that carry a layout. They need feature level 2.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::catalog::changed_declaration::Redeclaration;
use crate::catalog::declared::settle;
use crate::catalog::table::Table;
use crate::error::SchemaError;
use crate::index::definition::IndexDef;
use crate::layout::table_layout::Layout;
use crate::lean::collect::LeanCollect;
use crate::logical::expansion::Expansion;
use crate::logical::renames;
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
    /// Gives a table exactly this definition and layout: the outcome of a contraction or a transformation that was planned
    /// for the table as it is. Since feature level 4.
    Planned(Box<TableDef>, Arc<Layout>),
}

impl LayoutChange {
    /// The layout that it gives the table.
    #[must_use]
    pub fn layout(&self) -> &Arc<Layout> {
        let (Self::Create(_, layout)
        | Self::Expand(_, layout)
        | Self::Contract(_, layout)
        | Self::Transform(_, layout)
        | Self::Planned(_, layout)) = self;
        layout
    }

    /// The table that it creates or changes.
    #[must_use]
    pub fn table(&self) -> &TableName {
        match self {
            Self::Create(def, _) | Self::Planned(def, _) => &def.name,
            Self::Expand(table, _) | Self::Contract(table, _) | Self::Transform(table, _) => table,
        }
    }
}

/// A table with its layouts: one for each former shape, and then the present one.
pub(super) type Reshaped = (Table, Vec<Arc<Layout>>);

/// What a change makes of a table.
struct Outcome {
    def: TableDef,
    layout: Layout,
    /// The indexes that are still being built, over the fields of the new layout.
    unbuilt: Vec<IndexDef>,
    is_rewritten: bool,
}

/// The table after a change of its layout; `None` if the change alters nothing.
pub(super) fn reshape(
    table: &Table,
    layouts: &[Arc<Layout>],
    change: &LayoutChange,
) -> Result<Option<Reshaped>, SchemaError> {
    let mut layouts = layouts.to_vec();
    let present = layouts.pop().ok_or_else(|| SchemaError::NoSuchTable { table: table.def.name.clone() })?;
    let Outcome { def, layout, unbuilt, is_rewritten } = match change {
        LayoutChange::Planned(def, layout) => as_planned(table, &present, def, layout),
        _ if *change.layout() == present && (present.is_declared || !change.layout().is_declared) => {
            return Ok(None);
        }
        _ => as_settled(table, &present, change)?,
    };
    if layout == *present && def == *table.def && present.is_declared {
        return Ok(None);
    }
    def.validate()?;
    layout.check_table(&def)?;
    let mut next = table.clone();
    let building = def.indexes.iter().filter(|index| {
        unbuilt.iter().any(|unbuilt| {
            unbuilt.stands_for(index) && (unbuilt.name == index.name || def.index(&unbuilt.name).is_none())
        })
    });
    next.building = building.map(|index| index.name.clone()).lean_collect();
    // Only deviations from the default are stored.
    next.copies.retain(|_, mode| *mode != Some(def.copy));
    next.def = Arc::new(def);
    if is_rewritten {
        next.former.push(table.def.shape.clone());
        layouts.push(present);
    }
    layouts.push(Arc::new(layout));
    Ok(Some((next, layouts)))
}

fn as_planned(table: &Table, present: &Layout, def: &TableDef, layout: &Layout) -> Outcome {
    let unbuilt = table.def.indexes.iter().filter(|index| table.building.contains(&index.name));
    // The digest by which the leader checks a plan leaves this option out, so an operator may have set it since.
    let mut layout = layout.clone();
    layout.history.stored_indexes = present.history.stored_indexes.following(layout.history.stored_indexes);
    Outcome {
        def: def.clone(),
        unbuilt: unbuilt.filter_map(|index| index.renamed(present, &layout)).collect(),
        is_rewritten: def.shape != table.def.shape,
        layout,
    }
}

/// The outcome follows from the layout of the change, and from what the table remembers.
fn as_settled(table: &Table, present: &Layout, change: &LayoutChange) -> Result<Outcome, SchemaError> {
    let name = &table.def.name;
    let layout = change.layout();
    let is_rewritten = is_rewritten(change, present, layout)?;
    if is_rewritten && table.def.options.local_content && !matches!(change, LayoutChange::Expand(..)) {
        return Err(SchemaError::LocalTransform { table: name.clone() });
    }
    // The version of the stored bytes rises with each change of them, so it may run ahead of the programs' version.
    let stored = table.def.shape.version.saturating_add(is_rewritten.into()).max(layout.version);
    let mut def = TableDef { shape: layout.shape(stored), ..TableDef::clone(&table.def) };
    def.key =
        def.key.iter().map(|field| key_field(name, field, present, layout)).collect::<Result<_, _>>()?;
    let is_contracted = matches!(change, LayoutChange::Contract(..));
    let is_declared = !layout.history.declared.is_empty();
    let goes_with_its_field =
        |index: &IndexDef| is_contracted || (is_declared && present.history.has_declared(index));
    let kept = |index: &IndexDef| {
        index.renamed(present, layout).or_else(|| (!goes_with_its_field(index)).then(|| index.clone()))
    };
    def.indexes = def.indexes.iter().filter_map(kept).collect();
    let unbuilt: Vec<IndexDef> =
        def.indexes.iter().filter(|index| table.building.contains(&index.name)).cloned().collect();
    let history = settle(&mut def, present, layout, !matches!(change, LayoutChange::Expand(..)));
    let layout =
        Layout::clone(layout).with_history(history).with_declared(layout.is_declared || present.is_declared);
    if present.expires().or(layout.expires()).is_some() {
        layout.set_expiry_index(&mut def);
    }
    Ok(Outcome { def, layout, unbuilt, is_rewritten })
}

/// Whether the stored records change with the layout.
fn is_rewritten(change: &LayoutChange, present: &Layout, layout: &Layout) -> Result<bool, SchemaError> {
    // Persistent: a logged layout without details contracts a table only to its newest version.
    let is_known =
        layout.version == present.version || (layout.version < present.version && layout.has_details());
    let is_covered = || present.fit(layout).is_ok_and(|fit| fit != Fit::Unexpanded);
    match change {
        LayoutChange::Contract(..) if is_known && is_covered() => {
            Ok(!present.encodes_as(layout) || !layout.serves(present))
        }
        LayoutChange::Expand(..) => Ok(!present.encodes_as(layout)),
        LayoutChange::Transform(..) if layout.version > present.version => Ok(true),
        _ => Err(SchemaError::VersionNotRaised {
            table: change.table().clone(),
            present: present.version,
            asked: layout.version,
        }),
    }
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
    let merged = present.expanded(program).map_err(refused)?;
    if program.version < present.version {
        return Ok(merged);
    }

    // The list of all differences would bury the reason.
    let asked = |why| SchemaError::NotExpandable { table: def.name.clone(), differences: Vec::new(), why };
    renames::refuse_exchange(&program.root, &present.root, &|path| program.drops(path)).map_err(asked)?;

    let is_newer = program.version > present.version;
    let expansion = Expansion { is_newer, is_open: present.oldest < present.version, is_in_json: false };
    let mut root = merged.root.clone();
    expansion.complete(&mut root, &present.root, &program.root, "").map_err(refused)?;
    let expanded = merged.changed(|merged| *merged = root);
    for index in table.def.indexes.iter().chain(&def.indexes).filter(|index| index.unique) {
        check_unique(index, def, &expanded, present, program).map_err(refused)?;
    }
    let is_added = |name: &str| present.field(name).is_none();
    let expanded = match is_newer || program.expires().is_some_and(is_added) {
        true => expanded.with_safe_expiry(present, program),
        false => expanded,
    };
    let mut history = Redeclaration::check(&table.def, present, program, &expanded).map_err(asked)?;
    if is_newer {
        history.note_reader(present, &expanded);
    }
    Ok(expanded.with_history(history))
}

/// A program gives all its new records the same value of a field that it does not have.
fn check_unique(
    index: &IndexDef,
    def: &TableDef,
    expanded: &Layout,
    present: &Layout,
    program: &Layout,
) -> Result<(), String> {
    let paths = index.on.paths();
    let has_key = def.key.iter().all(|field| paths.contains(field));
    for path in paths.iter().filter_map(|path| expanded.path(path).ok()) {
        let is_in = |layout: &Layout| expanded.path_in(&path, layout).is_some();
        let has_entry = path.of() == path.of().required() && path.of().item().is_none();
        let way_out = match paths.len() {
            1 if has_entry && !(is_in(present) && is_in(program)) => {
                "make the field optional, or drop the index"
            }
            2.. if program.version > present.version && !is_in(program) && !has_key && !path.is_added => {
                "drop the index first"
            }
            _ => continue,
        };
        return Err(format!(
            "programs without the field `{}` would all write the same value into the unique index {}; {way_out}",
            path.name(),
            index.name
        ));
    }
    Ok(())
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
    if !fits {
        return Err("a table has layouts of other shapes than its own");
    }
    if stored.last().is_some_and(|present| present.is_declared) {
        return Ok(stored);
    }
    // They are stored only for the option `stored_indexes`, and no program has declared the former ones either.
    Ok(stored.iter().map(|layout| Arc::new(Layout::clone(layout).with_declared(false))).collect())
}
