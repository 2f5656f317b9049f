//! The serialised form of the schema, tagged as that of a table definition.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::catalog::schema::Schema;
use crate::catalog::table::{Table, TableId};
use crate::layout::table_layout::Layout;
use crate::lean::collect::LeanCollect;

// Persistent: the order of the variants is their tag.
#[derive(Serialize, Deserialize)]
enum Format {
    V1(Fields),
    /// Since feature level 2, once a table has a layout.
    V2(Fields, Layouts),
}

/// The layouts of the tables that programs have declared.
type Layouts = BTreeMap<TableId, Vec<Arc<Layout>>>;

#[derive(Serialize, Deserialize)]
struct Readable {
    #[serde(flatten)]
    fields: Fields,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    layouts: Layouts,
}

// Persistent: the order of the fields is their encoding, including those of the tables.
#[derive(Serialize, Deserialize)]
struct Fields {
    version: u64,
    next_table_id: u64,
    tables: Vec<Table>,
}

impl From<&Schema> for Fields {
    fn from(schema: &Schema) -> Self {
        Self {
            version: schema.version(),
            next_table_id: schema.next_table_id().0,
            tables: schema.tables().map(|table| Table::clone(table)).collect(),
        }
    }
}

impl Serialize for Schema {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let stored = |table: &Arc<Table>| Some((table.id, self.stored_layouts(table)?.to_vec()));
        let (fields, layouts): (Fields, Layouts) =
            (self.into(), self.tables().filter_map(stored).lean_collect());
        match serializer.is_human_readable() {
            true => Readable { fields, layouts }.serialize(serializer),
            false if layouts.is_empty() => Format::V1(fields).serialize(serializer),
            false => Format::V2(fields, layouts).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Schema {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Readable { fields, layouts } = match deserializer.is_human_readable() {
            true => Readable::deserialize(deserializer)?,
            false => match Format::deserialize(deserializer)? {
                Format::V1(fields) => Readable { fields, layouts: Layouts::new() },
                Format::V2(fields, layouts) => Readable { fields, layouts },
            },
        };
        Self::from_parts(fields.version, fields.next_table_id, fields.tables, layouts)
            .map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::change::SchemaChange;
    use crate::name::{NodeName, TableName};
    use crate::record::field_type::FieldType;
    use crate::table::definition::TableDef;

    fn schema() -> Schema {
        let def = TableDef::builder("t").unwrap().field("id", FieldType::U64).key("id").build().unwrap();
        let schema = Schema::default().apply(&def.into()).unwrap().unwrap();
        let (table, node) = (TableName::new("t").unwrap(), NodeName::new("a@b").unwrap());
        schema.apply(&SchemaChange::DeleteCopy { table, node }).unwrap().unwrap()
    }

    #[test]
    fn the_format_is_written_and_read_byte_for_byte() {
        let golden = b"\x00\x02\x02\x01\x01\x00\x01t\x00\x01\x01\x01\x02id\x03u64\x01\x02id\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01\x03a@b\x00\x00\x00";
        let bytes = postcard::to_stdvec(&schema()).unwrap();
        assert_eq!(bytes.escape_ascii().to_string(), golden.escape_ascii().to_string());
        let read: Schema = postcard::from_bytes(golden).unwrap();
        assert_eq!(read, schema());
        assert_eq!(read.table_by_id(crate::catalog::table::TableId(1)), read.table("t"));
    }

    #[test]
    fn a_schema_goes_to_json_and_back() {
        let json = serde_json::to_value(schema()).unwrap();
        assert_eq!(json["tables"][0]["def"]["name"], "t");
        assert_eq!(serde_json::from_value::<Schema>(json).unwrap(), schema());
    }

    #[test]
    fn parts_that_contradict_each_other_are_refused() {
        let changed = |change: &dyn Fn(&mut serde_json::Value)| {
            let mut json = serde_json::to_value(schema()).unwrap();
            change(&mut json);
            serde_json::from_value::<Schema>(json).unwrap_err().to_string()
        };
        assert!(changed(&|json| json["next_table_id"] = 1.into()).contains("not yet given"));
        assert!(
            changed(&|json| {
                let table = json["tables"][0].clone();
                json["tables"].as_array_mut().unwrap().push(table);
            })
            .contains("same name or number")
        );
    }
}
