//! All former versions of a table's records, read as its present one.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::way::{Stage, Step, check_registered, migrations, way};
use crate::catalog::table::Table;
use crate::error::MigrationError;
use crate::layout::table_layout::Layout;
use crate::name::TableName;
use crate::panics::unless_it_panics;

/// Reads records of former versions of a table as records of its present version.
///
/// Every registered migration on the way runs; of those that start at one version, the longest. Without one,
/// neighbouring versions are converted automatically, provided that fields were only dropped, reordered, renamed with
/// an alias, widened or made optional, and that new ones are optional, lists or maps, or have a default.
///
/// ```
/// use tabularaft_schema::{FieldType, RecordShape, Schema, SchemaChange, TableDef, Upgrade};
///
/// let def = TableDef::builder("upgraded_part")?.field("id", FieldType::U64).field("size", FieldType::U64).key("id").build()?;
/// let (name, record) = (def.name.clone(), def.shape.from_json(&serde_json::json!({"id": 1, "size": 2}))?);
/// let schema = Schema::default().apply(&def.into())?.expect("the table is new");
/// let shape = RecordShape::new(2, [("id", FieldType::U64), ("note", FieldType::optional(FieldType::String))]);
/// let schema = schema.apply(&SchemaChange::Transform { table: name, shape })?.expect("the shape is new");
///
/// let table = schema.table("upgraded_part").expect("it is there");
/// let upgraded = Upgrade::of(table).record(1, &record)?;
/// assert_eq!(table.def.shape.to_json(&upgraded)?.to_string(), r#"{"id":1,"note":null}"#);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Upgrade {
    table: TableName,
    present: u32,
    /// The steps from each former version, or the error for the one that is missing.
    ways: BTreeMap<u32, Result<Vec<Step>, MigrationError>>,
}

impl Upgrade {
    /// How the records of the table's former versions are read.
    #[must_use]
    pub fn of(table: &Table) -> Self {
        let shapes = table.former.iter().chain([&table.def.shape]);
        Self::with_layouts(table, &shapes.map(|shape| Arc::new(Layout::of_shape(shape))).collect::<Vec<_>>())
    }

    /// As [`of`](Self::of), with the layouts of the former shapes and then that of the present one.
    pub(crate) fn with_layouts(table: &Table, layouts: &[Arc<Layout>]) -> Self {
        let way_from = |at: usize| match layouts.get(at..) {
            Some([first, later @ ..]) => {
                // Describing the types of a migration calls the application's `Default` and serde code.
                let found = unless_it_panics(|| {
                    let steps = way(&table.def.name, &Stage::of(first), later)?;
                    check_registered(&table.def.name, first, later, &steps).map(|()| steps)
                });
                found.ok_or_else(|| MigrationError::Missing {
                    table: table.def.name.clone(),
                    from: first.version(),
                    to: table.def.shape.version,
                    why: "a record type of a registered migration panicked".to_owned(),
                })?
            }
            _ => Ok(Vec::new()),
        };
        let ways = table.former.iter().enumerate().map(|(at, shape)| (shape.version, way_from(at)));
        Self { table: table.def.name.clone(), present: table.def.shape.version, ways: ways.collect() }
    }

    /// Checks that records of every former version can be upgraded.
    ///
    /// # Errors
    /// [`MigrationError::Missing`] names the versions and says why a migration is needed.
    pub fn check(&self) -> Result<(), MigrationError> {
        let missing = self.ways.values().find_map(|way| way.as_ref().err());
        missing.map_or(Ok(()), |error| Err(error.clone()))
    }

    /// Whether no registered migration is used, so that every field which kept its name and type kept its values.
    #[must_use]
    pub fn is_automatic(&self) -> bool {
        let automatic = |step: &Step| step.migration.is_none();
        self.ways.values().all(|way| way.as_ref().is_ok_and(|steps| steps.iter().all(automatic)))
    }

    /// The layout that a transform from this stored version gives a table. It names the migrations that this program
    /// runs, so that a node without them fails instead of converting the fields by their names.
    #[doc(hidden)]
    #[must_use]
    pub fn named_in(&self, layout: &Layout, version: u32) -> Layout {
        let mut named = layout.clone();
        named.history.migrations = self.migrations_from(version);
        named
    }

    /// The record versions from and to which the migrations lead that records of this stored version take.
    pub(crate) fn migrations_from(&self, version: u32) -> Vec<(u32, u32)> {
        self.ways.get(&version).into_iter().flatten().flat_map(|way| migrations(way)).collect()
    }

    /// The record of an earlier version as one of the present version.
    ///
    /// # Errors
    /// There is no upgrade from this version, or a migration rejects the record.
    pub fn record(&self, version: u32, record: &[u8]) -> Result<Vec<u8>, MigrationError> {
        if version == self.present {
            return Ok(record.to_vec());
        }
        let way = self.ways.get(&version).ok_or_else(|| MigrationError::UnknownVersion {
            table: self.table.clone(),
            version,
            present: self.present,
        })?;
        let mut record = Cow::Borrowed(record);
        for step in way.as_ref().map_err(Clone::clone)? {
            let migrated =
                unless_it_panics(|| step.migrate(&record)).unwrap_or_else(|| Err("it panicked".to_owned()));
            record = migrated.map(Cow::Owned).map_err(|problem| MigrationError::Refused {
                table: self.table.clone(),
                from: step.from.version,
                to: step.to.version,
                problem,
            })?;
        }
        Ok(record.into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::change::SchemaChange;
    use crate::catalog::schema::Schema;
    use crate::record::field_type::FieldType;
    use crate::record::shape::RecordShape;
    use crate::record::value::Value;
    use crate::table::definition::TableDef;

    fn doubled(mut values: Vec<Value>) -> Result<Vec<Value>, String> {
        match values.get_mut(1) {
            Some(Value::U64(size)) if *size < 100 => *size *= 2,
            _ => return Err("the size is 100 or more".to_owned()),
        }
        Ok(values)
    }

    crate::register_migration!("migrated", 1 => 2, doubled);

    /// A table whose shapes were these, from version 1 on.
    fn table(name: &str, shapes: &[&[(&str, &str)]]) -> std::sync::Arc<Table> {
        let shape = |version: usize, fields: &[(&str, &str)]| {
            RecordShape::new(version as u32, fields.iter().map(|(name, of)| (*name, of.parse().unwrap())))
        };
        let mut def = TableDef::builder(name).unwrap().field("id", FieldType::U64).key("id").build().unwrap();
        def.shape = shape(1, shapes[0]);
        let mut schema = Schema::default().apply(&def.into()).unwrap().unwrap();
        for (at, fields) in shapes.iter().enumerate().skip(1) {
            let change =
                SchemaChange::Transform { table: name.parse().unwrap(), shape: shape(at + 1, fields) };
            schema = schema.apply(&change).unwrap().unwrap();
        }
        std::sync::Arc::clone(schema.table(name).unwrap())
    }

    fn upgraded(table: &Table, version: u32, json: &str) -> Result<String, MigrationError> {
        let shape = table.shape(version).unwrap();
        let record = shape.from_json(&serde_json::from_str(json).unwrap()).unwrap();
        let record = Upgrade::of(table).record(version, &record)?;
        Ok(table.def.shape.to_json(&record).unwrap().to_string())
    }

    #[test]
    fn fields_are_dropped_reordered_made_optional_and_added_without_a_migration() {
        let table = table(
            "plain",
            &[
                &[("id", "u64"), ("a", "string"), ("b", "u64")],
                &[("b", "u64?"), ("id", "u64"), ("tags", "list<string>"), ("c", "bool?"), ("m", "map<u64>")],
            ],
        );
        Upgrade::of(&table).check().unwrap();
        assert!(Upgrade::of(&table).is_automatic());
        assert_eq!(
            upgraded(&table, 1, r#"{"id":1,"a":"x","b":2}"#).unwrap(),
            r#"{"b":2,"id":1,"tags":[],"c":null,"m":{}}"#
        );
    }

    #[test]
    fn what_needs_a_migration_is_named_with_both_versions() {
        let new: &[(&str, &str)] = &[("id", "u64"), ("size", "u64")];
        let message = |shapes: &[&[(&str, &str)]]| {
            Upgrade::of(&table("missing", shapes)).check().unwrap_err().to_string()
        };
        let text = message(&[&[("id", "u64")], new]);
        assert!(
            text.contains("`size` of type u64 is new") && text.contains("from record version 1 to 2"),
            "{text}"
        );
        let text = message(&[&[("id", "u64"), ("size", "string")], new]);
        assert!(text.contains("`size` was string and is to be u64"), "{text}");
    }

    #[test]
    fn a_registered_migration_comes_first_and_the_rest_of_the_way_may_be_automatic() {
        let old: &[(&str, &str)] = &[("id", "u64"), ("size", "u64")];
        let table = table("migrated", &[old, old, &[("id", "u64"), ("size", "u64"), ("note", "string?")]]);
        Upgrade::of(&table).check().unwrap();
        assert!(!Upgrade::of(&table).is_automatic());
        let json = r#"{"id":1,"size":7}"#;
        assert_eq!(upgraded(&table, 1, json).unwrap(), r#"{"id":1,"size":14,"note":null}"#);
        assert_eq!(upgraded(&table, 2, json).unwrap(), r#"{"id":1,"size":7,"note":null}"#);
        let refused = upgraded(&table, 1, r#"{"id":1,"size":100}"#).unwrap_err().to_string();
        assert!(
            refused.contains("from record version 1 to 2") && refused.contains("100 or more"),
            "{refused}"
        );
        let unknown = Upgrade::of(&table).record(9, b"").unwrap_err().to_string();
        assert!(unknown.contains("record version 9"), "{unknown}");
    }

    #[test]
    fn a_field_that_was_dropped_and_came_back_is_empty() {
        let with: &[(&str, &str)] = &[("id", "u64"), ("a", "string?")];
        let table = table("back", &[with, &[("id", "u64")], with]);
        assert_eq!(upgraded(&table, 1, r#"{"id":1,"a":"old"}"#).unwrap(), r#"{"id":1,"a":null}"#);
    }
}
