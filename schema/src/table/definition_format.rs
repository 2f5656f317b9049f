//! The serialised form of table definitions. In binary formats it starts with a tag, so that a later version can read
//! what an earlier one wrote, and an earlier one refuses what it does not know.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::index::definition::IndexDef;
use crate::name::TableName;
use crate::record::shape::RecordShape;
use crate::table::copy_mode::CopyMode;
use crate::table::definition::TableDef;
use crate::table::options::TableOptions;
use crate::table::table_kind::TableKind;

// Persistent: the order of the variants is their tag.
#[derive(Serialize, Deserialize)]
enum Format {
    V1(#[serde(with = "Fields")] TableDef),
}

// Persistent: the order of the fields is their encoding, including those of the types within.
#[derive(Serialize, Deserialize)]
#[serde(remote = "TableDef", deny_unknown_fields)]
struct Fields {
    name: TableName,
    kind: TableKind,
    copy: CopyMode,
    shape: RecordShape,
    key: Vec<String>,
    #[serde(default)]
    indexes: Vec<IndexDef>,
    #[serde(default)]
    options: TableOptions,
}

impl Serialize for TableDef {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            Fields::serialize(self, serializer)
        } else {
            Format::V1(self.clone()).serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for TableDef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let def = if deserializer.is_human_readable() {
            Fields::deserialize(deserializer)?
        } else {
            let Format::V1(def) = Format::deserialize(deserializer)?;
            def
        };
        def.validate().map_err(D::Error::custom)?;
        Ok(def)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::record::field_type::FieldType;

    fn def() -> TableDef {
        let def = TableDef::builder("route").unwrap().kind(TableKind::Bag).copy(CopyMode::Ram);
        let def = def.field("topic", FieldType::String).field("node", FieldType::optional(FieldType::String));
        def.key("topic").unique_index("node").owned().build().unwrap()
    }

    const BYTES: &[u8] =
        b"\x00\x05route\x02\x00\x01\x02\x05topic\x06string\x04node\x07string?\x01\x05topic\x01\x04node\x00\x04node\x01\x01\x00\x00\x00\x00\x00\x00\x00";

    const JSON: &str = concat!(
        r#"{"name":"route","kind":"bag","copy":"ram","#,
        r#""shape":{"version":1,"fields":[{"name":"topic","type":"string"},{"name":"node","type":"string?"}]},"#,
        r#""key":["topic"],"indexes":[{"name":"node","field":"node","unique":true}],"#,
        r#""options":{"owned":true,"local_content":false,"load_order":0,"record_bytes_max":null,"#,
        r#""read_only":false,"ttl_ms":null,"records_max":null,"bytes_max":null}}"#,
    );

    #[test]
    fn the_format_is_written_and_read_byte_for_byte() {
        assert_eq!(
            postcard::to_stdvec(&def()).unwrap().escape_ascii().to_string(),
            BYTES.escape_ascii().to_string()
        );
        assert_eq!(postcard::from_bytes::<TableDef>(BYTES).unwrap(), def());
        assert_eq!(serde_json::to_string(&def()).unwrap(), JSON);
        assert_eq!(serde_json::from_str::<TableDef>(JSON).unwrap(), def());
    }

    #[test]
    fn indexes_and_options_may_be_left_out_in_json() {
        let json = r#"{"name":"t","kind":"set","copy":"disc","shape":{"version":1,"fields":[{"name":"id","type":"u64"}]},"key":["id"]}"#;
        let def: TableDef = serde_json::from_str(json).unwrap();
        assert!(def.indexes.is_empty() && def.options == TableOptions::default());
    }

    #[test]
    fn an_invalid_definition_is_refused_when_read() {
        let error = serde_json::from_str::<TableDef>(&JSON.replace(r#""key":["topic"]"#, r#""key":["x"]"#))
            .unwrap_err();
        assert!(error.to_string().contains("names the field `x`"), "{error}");
        let unknown_format = [&[9], &BYTES[1..]].concat();
        assert!(postcard::from_bytes::<TableDef>(&unknown_format).is_err());
    }

    proptest! {
        #[test]
        fn damaged_definitions_never_panic(at in 0..BYTES.len(), byte: u8, end in 0..=BYTES.len()) {
            let mut bytes = BYTES.to_vec();
            bytes[at] = byte;
            if let Ok(def) = postcard::from_bytes::<TableDef>(&bytes[..end]) {
                prop_assert!(def.validate().is_ok());
            }
        }
    }
}
