//! Differences between two table definitions.

use std::collections::BTreeMap;

use crate::table::definition::TableDef;
use crate::table::difference::{Difference, between};
use crate::table::property::Property;

impl TableDef {
    /// All differences between this definition and another, sorted by property. Empty if they are equal.
    ///
    /// The table's name is not compared.
    #[must_use]
    pub fn differences(&self, other: &Self) -> Vec<Difference> {
        between(&self.properties(), &other.properties())
    }

    /// The differences that make records of one definition unfit for the other: kind, key, fields, record version,
    /// `owned` and `local_content`. How nodes hold a table, its indexes and its other options may change while it is in
    /// use, and leave its records as they are.
    #[must_use]
    pub fn record_differences(&self, other: &Self) -> Vec<Difference> {
        let mut all = self.differences(other);
        all.retain(|difference| !is_changeable(difference) && !difference.is_of_index());
        all
    }

    /// The differences that make the table `existing` unusable for a program that declares this definition: those
    /// of [`record_differences`](Self::record_differences), and indexes that the program declares and the table
    /// lacks.
    #[must_use]
    pub fn missing_in(&self, existing: &Self) -> Vec<Difference> {
        let mut all = self.differences(existing);
        let was_added = |difference: &Difference| difference.is_of_index() && difference.ours == "none";
        all.retain(|difference| !is_changeable(difference) && !was_added(difference));
        all
    }

    /// The whole definition except its name, as text. Definitions are compared by these properties only, so a new
    /// property MUST be added.
    pub(crate) fn properties(&self) -> BTreeMap<String, String> {
        let Self { name: _, kind, copy, shape, key, indexes, options } = self;
        let mut properties = BTreeMap::from([
            (Property::Kind.to_string(), kind.to_string()),
            (Property::Copy.to_string(), copy.to_string()),
            (Property::Key.to_string(), key.join(", ")),
            (Property::RecordVersion.to_string(), shape.version.to_string()),
        ]);
        let options = options.properties().into_iter();
        properties.extend(options.map(|(option, value)| (Property::Option(&option).to_string(), value)));
        for (place, field) in (1..).zip(&shape.fields) {
            properties.insert(
                Property::Field(&field.name).to_string(),
                format!("{} (field {place})", field.field_type),
            );
        }
        for index in indexes {
            let unique = ["", "unique with nulls_distinct ", "unique "]
                .get(usize::from(index.strictness()))
                .unwrap_or(&"");
            properties.insert(Property::Index(&index.name).to_string(), format!("{unique}on {}", index.on));
        }
        properties
    }
}

/// Whether the property may be changed while the table is in use without touching its records.
fn is_changeable(difference: &Difference) -> bool {
    match difference.property() {
        Some(Property::Option(option)) => !matches!(option, "owned" | "local_content"),
        other => other == Some(Property::Copy),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::index::definition::IndexDef;
    use crate::record::field_type::FieldType;
    use crate::table::options::TableOptions;
    use crate::table::table_kind::TableKind;

    fn def() -> TableDef {
        let def = TableDef::builder("t").unwrap().field("a", FieldType::U64).field("b", FieldType::String);
        def.key("a").index("b").build().unwrap()
    }

    fn differing(change: impl FnOnce(&mut TableDef)) -> Vec<String> {
        let mut other = def();
        change(&mut other);
        def().differences(&other).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn equal_definitions_do_not_differ() {
        assert!(differing(|_| ()).is_empty());
    }

    #[test]
    fn every_property_is_compared() {
        assert_eq!(differing(|def| def.kind = TableKind::Bag), ["kind is set here and bag there"]);
        assert_eq!(
            differing(|def| def.copy = crate::table::copy_mode::CopyMode::Ram),
            ["copy is disc here and ram there"]
        );
        assert_eq!(differing(|def| def.key.push("b".into())), ["key is a here and a, b there"]);
        assert_eq!(differing(|def| def.shape.version = 2), ["record version is 1 here and 2 there"]);
        assert_eq!(
            differing(|def| def.shape.fields.swap(0, 1)),
            [
                "field a is u64 (field 1) here and u64 (field 2) there",
                "field b is string (field 2) here and string (field 1) there"
            ]
        );
        assert_eq!(
            differing(|def| def.shape.fields[1].name = "c".into()),
            [
                "field b is string (field 2) here and none there",
                "field c is none here and string (field 2) there"
            ]
        );
        assert_eq!(differing(|def| def.indexes.clear()), ["index b is on b here and none there"]);
        let unique = IndexDef::on_field("b").unique();
        assert_eq!(
            differing(|def| def.indexes = vec![unique]),
            ["index b is on b here and unique on b there"]
        );
        let options = serde_json::json!({
            "owned": true, "local_content": true, "load_order": 1, "record_bytes_max": 9,
            "read_only": true, "ttl_ms": 1, "records_max": 2, "bytes_max": 3,
        });
        let options: TableOptions = serde_json::from_value(options).unwrap();
        assert_eq!(differing(|def| def.options = options).len(), 8);
        assert_eq!(differing(|def| def.options.ttl_ms = Some(5)), ["option ttl_ms is none here and 5 there"]);
    }

    #[test]
    fn what_may_change_while_a_table_is_in_use_is_no_difference_of_its_records() {
        let declared = def();
        let mut existing = def();
        existing.copy = crate::table::copy_mode::CopyMode::Ram;
        existing.options = TableOptions { read_only: true, ttl_ms: Some(1), ..TableOptions::default() };
        existing.indexes.push(IndexDef::on_field("a"));
        assert!(declared.record_differences(&existing).is_empty());
        assert!(declared.missing_in(&existing).is_empty());
        existing.indexes.clear();
        assert!(declared.record_differences(&existing).is_empty());
        assert_eq!(declared.missing_in(&existing).len(), 1, "an index that the program counts on");
        existing = TableDef { options: TableOptions { owned: true, ..TableOptions::default() }, ..def() };
        assert_eq!(declared.record_differences(&existing).len(), 1);
        existing = def();
        existing.shape.version = 2;
        assert_eq!(declared.missing_in(&existing).len(), 1);
    }
}
