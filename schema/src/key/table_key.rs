//! The keys of a table's records: of records as bytes, of values, and as operators write them.

use serde_json::Value as Json;

use crate::error::{KeyError, RecordError};
use crate::key::codec;
use crate::key::encoded::Key;
use crate::layout::table_layout::Layout;
use crate::record::field_type::FieldDef;
use crate::record::value::Value;
use crate::record::value_codec::{self, Reader};
use crate::table::definition::TableDef;

impl TableDef {
    /// Checks that the bytes are a record of this table, no larger than the table allows.
    ///
    /// # Errors
    /// [`RecordError`] if they are not.
    pub fn check_record(&self, record: &[u8]) -> Result<(), RecordError> {
        if let Some(bytes_max) = self.options.record_bytes_max {
            let (bytes, bytes_max) = (record.len(), bytes_max as usize);
            if bytes > bytes_max {
                return Err(RecordError::TooLarge { bytes, bytes_max });
            }
        }
        self.shape.check(record)
    }

    /// The key of a record, for which the whole record is checked as [`RecordShape::check`](crate::record::shape::RecordShape::check) does.
    ///
    /// # Errors
    /// [`RecordError`] if the bytes are no record of this table.
    pub fn key_of_record(&self, record: &[u8]) -> Result<Key, RecordError> {
        let mut parts: [Option<Reader<'_>>; Self::KEY_FIELDS_MAX] = [const { None }; Self::KEY_FIELDS_MAX];
        let mut reader = Reader::new(record);
        for field in &self.shape.fields {
            if let Some(part) =
                self.key.iter().position(|name| *name == field.name).and_then(|at| parts.get_mut(at))
            {
                *part = Some(reader.clone());
            }
            value_codec::skip(&mut reader, &field.field_type).map_err(|error| error.within(&field.name))?;
        }
        reader.finish()?;

        let mut key = Vec::new();
        for (place, name) in self.key.iter().enumerate() {
            let field = self.key_field(name)?;
            let part = parts.get_mut(place).and_then(Option::as_mut).ok_or_else(|| missing(field))?;
            codec::put_field(&mut key, &field.field_type, part).map_err(|error| error.within(name))?;
        }
        Ok(Key::from_bytes(key))
    }

    /// The key made of these values, one for each key field, in key order. With fewer values it is the common prefix
    /// of all keys that start with them.
    ///
    /// # Errors
    /// [`KeyError`] if there are more values than key fields, or one is of another type.
    pub fn key_of_parts(&self, parts: &[Value]) -> Result<Key, KeyError> {
        if parts.len() > self.key.len() {
            return Err(self.plain().wrong_count(self, parts.len()));
        }
        let mut key = Vec::new();
        for (field, value) in self.key_fields().zip(parts) {
            codec::put_value(&mut key, &field.field_type, value)
                .map_err(|error| self.plain().invalid_key(self, error.within(&field.name).to_string()))?;
        }
        Ok(Key::from_bytes(key))
    }

    /// The values of the key's fields, in key order.
    ///
    /// # Errors
    /// [`KeyError::Malformed`] if the bytes are no key of this table.
    pub fn values_of_key(&self, key: &[u8]) -> Result<Vec<Value>, KeyError> {
        let malformed = |problem| KeyError::Malformed { table: self.name.clone(), problem };
        let mut rest = key;
        let take = |field: &FieldDef| codec::take_value(&mut rest, &field.field_type);
        let values = self.key_fields().map(take).collect::<Result<_, _>>().map_err(malformed)?;
        if rest.is_empty() { Ok(values) } else { Err(malformed("there are bytes after the last key field")) }
    }

    /// The key as JSON: the bare value of a key of one field, an array for a compound key. What
    /// [`key_from_json`](Self::key_from_json) reads.
    ///
    /// # Errors
    /// [`KeyError`] if the bytes are no key of this table, or a float in it is NaN or infinite.
    pub fn key_to_json(&self, key: &[u8]) -> Result<Json, KeyError> {
        self.plain().key_to_json(self, key)
    }

    /// The key given as JSON: a bare value (or an array of one) for a key of one field, an array with a value for
    /// each field for a compound key.
    ///
    /// # Errors
    /// [`KeyError::Invalid`] says what was found and how a key of this table is written.
    pub fn key_from_json(&self, json: &Json) -> Result<Key, KeyError> {
        self.plain().key_from_json(self, json)
    }

    /// The key as an operator writes it: for a key of one field its value as plain text (see
    /// [`FieldType::from_text`](crate::FieldType::from_text)), for a compound key a JSON array.
    ///
    /// ```
    /// # use tabularaft_schema::{FieldType, TableDef};
    /// let message = TableDef::builder("message")?
    ///     .field("room", FieldType::String)
    ///     .field("number", FieldType::U64)
    ///     .key("room")
    ///     .key("number")
    ///     .build()?;
    /// let key = message.parse_key(r#"["kitchen", 7]"#)?;
    /// assert_eq!(message.key_to_json(&key)?.to_string(), r#"["kitchen",7]"#);
    /// # Ok::<(), tabularaft_schema::Error>(())
    /// ```
    ///
    /// # Errors
    /// [`KeyError::Invalid`] says what was found and how a key of this table is written.
    pub fn parse_key(&self, text: &str) -> Result<Key, KeyError> {
        self.plain().parse_key(self, text)
    }

    /// The bytes that the wanted keys start with. Plain text means all keys whose first field starts with it; for
    /// compound keys a JSON array means all keys whose first fields are exactly these. A first field of bytes takes
    /// its prefix as base64. The empty array `[]` is plain text if the first field is a string, and otherwise means all
    /// compound keys.
    ///
    /// A scan by prefix runs from these bytes up to their [successor](Key::successor_of_prefix).
    ///
    /// # Errors
    /// [`KeyError::NoPrefix`] if the first field is neither string nor bytes, [`KeyError::Invalid`] if the text or
    /// JSON does not fit the key.
    pub fn key_prefix(&self, text: &str) -> Result<Key, KeyError> {
        self.plain().key_prefix(self, text)
    }

    fn plain(&self) -> Layout {
        Layout::of_shape(&self.shape)
    }

    fn key_field(&self, name: &str) -> Result<&FieldDef, RecordError> {
        self.shape.field(name).ok_or_else(|| RecordError::UnknownField {
            field: name.to_owned(),
            known: self.shape.field_names(),
        })
    }
}

fn missing(field: &FieldDef) -> RecordError {
    RecordError::MissingField { field: field.name.clone(), expected: field.field_type.to_string() }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::key::lookup::KeyFor;
    use crate::record::field_type::FieldType;

    fn table(key: &[&str]) -> TableDef {
        let def = TableDef::builder("t").unwrap();
        let def = def
            .field("tags", FieldType::list(FieldType::String))
            .field("room", FieldType::String)
            .field("number", FieldType::U64)
            .field("note", FieldType::optional(FieldType::String))
            .field("hash", FieldType::Bytes);
        key.iter().fold(def, |def, field| def.key(*field)).build().unwrap()
    }

    #[test]
    fn the_key_of_a_record_is_that_of_its_values_in_key_order() {
        let table = table(&["number", "note", "room"]);
        let values =
            [Value::List(vec!["x".into()]), "r".into(), Value::U64(9), "n".into(), Value::Bytes(vec![1])];
        let record = table.shape.encode(&values).unwrap();
        let key = table.key_of_record(&record).unwrap();
        assert_eq!(key, KeyFor::<(u64, Option<String>, String)>::to_key(&(9, Some("n".to_owned()), "r")));
        assert_eq!(table.values_of_key(&key).unwrap(), [Value::U64(9), "n".into(), "r".into()]);
        assert!(table.values_of_key(&key[1..]).is_err());
        assert!(table.values_of_key(&[key.as_bytes(), &[0]].concat()).is_err());
        assert!(
            table.key_of_record(&record[..record.len() - 1]).is_err(),
            "what follows the key is checked too"
        );
    }

    #[test]
    fn operators_write_plain_keys_for_one_field_and_arrays_for_several() {
        let parsed = |key: &[&str], text: &str| table(key).parse_key(text).map(Key::into_bytes);
        let key = |key: &dyn KeyFor<(String, u64)>| key.to_key().into_bytes();
        assert_eq!(parsed(&["room"], "a b").unwrap(), b"a b\x00\x01");
        assert_eq!(parsed(&["room"], "12").unwrap(), b"12\x00\x01");
        assert_eq!(parsed(&["number"], "12").unwrap(), [0, 0, 0, 0, 0, 0, 0, 12]);
        assert_eq!(parsed(&["note"], "null").unwrap(), [0]);
        assert_eq!(parsed(&["note"], "\"null\"").unwrap(), b"\x01null\x00\x01");
        assert_eq!(parsed(&["room", "number"], r#"["a", 1]"#).unwrap(), key(&("a", 1)));
        assert_eq!(
            parsed(&["number"], "twelve").unwrap_err().to_string(),
            "invalid key for table `t`: field `number`: expected u64 (an integer from 0 to 18446744073709551615), \
             found a string; the key is number:u64"
        );
        assert_eq!(
            parsed(&["room", "number"], "[\"a\"]").unwrap_err().to_string(),
            "invalid key for table `t`: the number of values is 1 and not 2; the key is a JSON array [room:string, number:u64]"
        );
    }

    #[test]
    fn keys_go_to_json_and_back() {
        for (fields, json) in [
            (&["room"][..], json!("x")),
            (&["note"], json!(null)),
            (&["hash", "note", "number"], json!(["AAE=", null, u64::MAX])),
        ] {
            let table = table(fields);
            let key = table.key_from_json(&json).unwrap();
            assert_eq!(table.key_to_json(&key).unwrap(), json);
        }
    }

    #[test]
    fn prefixes_are_of_the_first_field_or_of_whole_fields() {
        let by_room = table(&["room", "number"]);
        let key = |room: &str| KeyFor::<(String, u64)>::to_key(&(room, 1));
        let start = by_room.key_prefix("ki").unwrap();
        assert!(
            key("kitchen").starts_with(&start)
                && key("ki").starts_with(&start)
                && !key("k").starts_with(&start)
        );
        let exactly = by_room.key_prefix(r#"["ki"]"#).unwrap();
        assert!(!key("kitchen").starts_with(&exactly) && key("ki").starts_with(&exactly));
        assert!(by_room.key_prefix(r#"["a", 1, 2]"#).is_err());
        for text in ["[", "[]", "[::1]"] {
            assert_eq!(by_room.key_prefix(text).unwrap().as_bytes(), text.as_bytes());
        }
        assert_eq!(table(&["note"]).key_prefix("n").unwrap().as_bytes(), b"\x01n");
        assert_eq!(table(&["hash"]).key_prefix("AAE=").unwrap().as_bytes(), b"\x00\xff\x01");
        assert!(table(&["hash"]).key_prefix("?").is_err());
        assert!(matches!(table(&["number"]).key_prefix("1").unwrap_err(), KeyError::NoPrefix { .. }));
        assert_eq!(by_room.key_prefix("").unwrap().as_bytes(), b"");
    }

    #[test]
    fn records_beyond_the_tables_limit_are_refused() {
        let mut table = table(&["room"]);
        let values =
            [Value::List(vec![]), "r".into(), Value::U64(9), Value::Null, Value::Bytes(vec![0; 100])];
        let record = table.shape.encode(&values).unwrap();
        assert!(table.check_record(&record).is_ok());
        table.options.record_bytes_max = Some(100);
        assert!(matches!(
            table.check_record(&record),
            Err(RecordError::TooLarge { bytes: 106, bytes_max: 100 })
        ));
    }
}
