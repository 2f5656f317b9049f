//! The steps by which a record of a former version becomes one of the present version.

use std::cmp::Reverse;
use std::sync::{Arc, OnceLock};

use super::registered::{Migration, MigrationStep};
use crate::error::{MigrationError, RecordError};
use crate::layout::conversion_plan::ConversionPlan;
use crate::layout::table_layout::Layout;
use crate::lean::sort::LeanSort;
use crate::logical::logical_type::Named;
use crate::logical::merge::check_conversion;
use crate::name::TableName;

/// From one layout to a later one.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) from: Stage,
    pub(super) to: Stage,
    /// `None`: the fields are converted by their names.
    pub(super) migration: Option<MigrationStep>,
    /// Made for the first record that is converted by names.
    plan: OnceLock<ConversionPlan>,
}

/// A record version on the way.
#[derive(Debug, Clone)]
pub(super) struct Stage {
    pub(super) version: u32,
    /// `None` for a version that the table never had, and of which the program has no type.
    layout: Option<Arc<Layout>>,
}

impl Stage {
    pub(super) fn of(layout: &Arc<Layout>) -> Self {
        Self { version: layout.version(), layout: Some(Arc::clone(layout)) }
    }
}

impl Step {
    const fn by_names(from: Stage, to: Stage) -> Self {
        Self { from, to, migration: None, plan: OnceLock::new() }
    }

    pub(super) fn migrate(&self, record: &[u8]) -> Result<Vec<u8>, String> {
        let text = |error: RecordError| error.to_string();
        let layout = |stage: &Stage| {
            stage
                .layout
                .clone()
                .ok_or_else(|| format!("the table never had records of version {}", stage.version))
        };
        let migrated = match self.migration {
            Some(MigrationStep::Records(migrate)) => migrate(record)?,
            Some(MigrationStep::Values(migrate)) => {
                let values = migrate(layout(&self.from)?.values(record).map_err(text)?)?;
                layout(&self.to)?.shape(self.to.version).encode(&values).map_err(text)?
            }
            None => {
                let (to, from) = (layout(&self.to)?, layout(&self.from)?);
                return self
                    .plan
                    .get_or_init(|| ConversionPlan::new(&from, &to))
                    .convert(record)
                    .map_err(text);
            }
        };
        if let Some(layout) = &self.to.layout {
            layout
                .check(&migrated)
                .map_err(|error| format!("its result is not a record of the new shape: {error}"))?;
        }
        Ok(migrated)
    }
}

/// The steps from a stage to the last of the later layouts.
pub(super) fn way(
    table: &TableName,
    from: &Stage,
    later: &[Arc<Layout>],
) -> Result<Vec<Step>, MigrationError> {
    let (Some((next, rest)), Some(present)) = (later.split_first(), later.last()) else {
        return Ok(Vec::new());
    };
    // An expansion or a contraction keeps the meaning of all fields, whatever migrations this program has.
    let keeps_meaning = from.layout.is_some() && next.oldest_version() <= from.version;
    let names = std::iter::once(table.as_str()).chain(present.record.as_deref()).filter(|_| !keeps_meaning);
    let mut due: Vec<_> =
        names.flat_map(|name| Migration::between(name, from.version, present.version())).collect();
    due.retain(|migration| migration.versions().0 < next.version());
    if !due.is_empty() {
        return migrated_way(table, from, later, due);
    }
    let convertible = match &from.layout {
        Some(_) if keeps_meaning => Ok(()),
        Some(layout) => check_conversion(layout.fields(), next.fields()),
        None => Err(format!("the table never had records of version {}", from.version)),
    };
    let missing =
        |why| MigrationError::Missing { table: table.clone(), from: from.version, to: next.version(), why };
    convertible.map_err(missing)?;
    // An expansion looks at no record. A value that was stored before the table knew its range is kept as it is.
    let is_expansion =
        keeps_meaning && from.layout.as_ref().is_some_and(|from| !from.is_declared() || next.serves(from));
    let to = if is_expansion {
        Arc::new(Layout::new(next.version(), Named::without_ranges(next.fields())))
    } else {
        Arc::clone(next)
    };
    let first = Step::by_names(from.clone(), Stage::of(&to));
    Ok(std::iter::once(first).chain(way(table, &Stage::of(next), rest)?).collect())
}

/// The steps from a stage whose records have to take one of these migrations next.
fn migrated_way(
    table: &TableName,
    from: &Stage,
    later: &[Arc<Layout>],
    mut due: Vec<&Migration>,
) -> Result<Vec<Step>, MigrationError> {
    // Those from this very version, or else those that start first. The longest of them is tried first.
    due.lean_sort_by_key(|migration| {
        let (start, end) = migration.versions();
        (start != from.version, start, Reverse(end))
    });
    let first_start = due.first().map(|migration| migration.versions().0);
    let mut outcome = Ok(Vec::new());
    for migration in due.iter().filter(|migration| Some(migration.versions().0) == first_start) {
        outcome = way_through(table, from, later, migration);
        if outcome.is_ok() {
            break;
        }
    }
    outcome
}

fn way_through(
    table: &TableName,
    from: &Stage,
    later: &[Arc<Layout>],
    migration: &Migration,
) -> Result<Vec<Step>, MigrationError> {
    let (start, end) = migration.versions();
    let missing = |to, why| MigrationError::Missing { table: table.clone(), from: from.version, to, why };
    let types = migration.layouts.map(|layouts| layouts().map(|layout| Arc::new(layout.clone())));
    let (old_type, new_type) = types.map(|[old, new]| (old, new)).unzip();
    let mut steps = Vec::new();
    let source = match (&from.layout, old_type) {
        _ if start == from.version => from.clone(),
        _ if start < from.version => {
            return Err(missing(end, format!("the migration to version {end} starts at version {start}")));
        }
        (Some(layout), Some(old_type)) => {
            check_conversion(layout.fields(), old_type.fields()).map_err(|why| missing(start, why))?;
            steps.push(Step::by_names(from.clone(), Stage::of(&old_type)));
            Stage::of(&old_type)
        }
        _ => {
            let why = format!(
                "a migration starts at version {start}, and the program has no record types for the way there"
            );
            return Err(missing(start, why));
        }
    };
    let passed = later.iter().take_while(|layout| layout.version() < end).count();
    let later = later.get(passed..).unwrap_or_default();
    let (target, later) = match later.split_first() {
        Some((layout, later)) if layout.version() == end => (Stage::of(layout), later),
        _ => (Stage { version: end, layout: new_type }, later),
    };
    let rest = way(table, &target, later)?;
    steps.extend(registered(&source, target, migration));
    steps.extend(rest);
    Ok(steps)
}

pub(super) fn migrations(way: &[Step]) -> impl Iterator<Item = (u32, u32)> {
    way.iter().filter(|step| step.migration.is_some()).map(|step| (step.from.version, step.to.version))
}

/// Fails if this program lacks a migration with which the table was transformed.
pub(super) fn check_registered(
    table: &TableName,
    first: &Layout,
    later: &[Arc<Layout>],
    way: &[Step],
) -> Result<(), MigrationError> {
    let mut needed =
        later.iter().flat_map(|layout| &layout.history.migrations).filter(|(_, to)| *to > first.version());
    let lacked = needed.find(|(_, to)| !migrations(way).any(|(start, end)| start < *to && *to <= end));
    let why = "the program that transforms the table has one, and that of this node does not".to_owned();
    lacked.map_or(Ok(()), |&(from, to)| Err(MigrationError::Missing { table: table.clone(), from, to, why }))
}

/// The steps of a registered migration. An expanded table has other bytes than the Rust types of the same versions,
/// so its records are converted before and after.
fn registered(from: &Stage, to: Stage, migration: &Migration) -> Vec<Step> {
    let own = |stage: &Stage, at: usize| {
        let own = migration.layouts.and_then(|layouts| layouts().get(at).copied());
        let differs = |own: &&Layout| {
            stage.layout.as_ref().is_some_and(|table| table.is_declared() && !table.encodes_as(own))
        };
        own.filter(differs).map(|own| Stage::of(&Arc::new(own.clone())))
    };
    let (old, new) = (own(from, 0), own(&to, 1));
    let before = old.clone().map(|old| Step::by_names(from.clone(), old));
    let after = new.clone().map(|new| Step::by_names(new, to.clone()));
    let itself = Step {
        from: old.unwrap_or_else(|| from.clone()),
        to: new.unwrap_or(to),
        migration: Some(migration.step),
        plan: OnceLock::new(),
    };
    before.into_iter().chain([itself]).chain(after).collect()
}
