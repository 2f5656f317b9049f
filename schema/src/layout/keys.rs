//! Keys in their readable forms, and the check that a layout fits the key and the indexes of a definition.

use serde_json::Value as Json;

use super::table_layout::Layout;
use crate::error::{KeyError, RecordError, TableDefError};
use crate::index::definition::IndexOn;
use crate::key::codec;
use crate::key::encoded::Key;
use crate::logical::logical_type::{LogicalType, Named};
use crate::record::field_type::FieldType;
use crate::record::json_text::read_json;
use crate::record::value::Value;
use crate::table::definition::TableDef;

/// As the methods of [`TableDef`] with these names, with each field in the form of its logical type.
#[doc(hidden)]
impl Layout {
    pub(crate) fn key_fields<'l>(&'l self, def: &'l TableDef) -> impl Iterator<Item = &'l Named> {
        def.key.iter().filter_map(|name| self.field(name)).map(|(_, field)| field)
    }

    pub fn key_to_json(&self, def: &TableDef, key: &[u8]) -> Result<Json, KeyError> {
        let values = def.values_of_key(key)?;
        let json = self.key_fields(def).zip(&values).map(|(field, value)| {
            field.of.to_json(value).map_err(|error| self.invalid_field(def, field, error))
        });
        let mut json = json.collect::<Result<Vec<_>, _>>()?;
        Ok(if json.len() == 1 { json.remove(0) } else { Json::Array(json) })
    }

    pub fn key_from_json(&self, def: &TableDef, json: &Json) -> Result<Key, KeyError> {
        let parts = match json {
            Json::Array(parts) => parts.as_slice(),
            single => std::slice::from_ref(single),
        };
        if parts.len() != def.key.len() {
            return Err(self.wrong_count(def, parts.len()));
        }
        self.key_of_json(def, parts)
    }

    pub fn parse_key(&self, def: &TableDef, text: &str) -> Result<Key, KeyError> {
        let mut fields = self.key_fields(def);
        if let (Some(field), None) = (fields.next(), fields.next()) {
            let value = field.of.parse_text(text).map_err(|error| self.invalid_field(def, field, error))?;
            return def.key_of_parts(&[value]);
        }
        match read_json(text.as_bytes()) {
            Ok(json) => self.key_from_json(def, &json),
            Err(_) => Err(self.invalid_key(def, "the text is not a JSON array".to_owned())),
        }
    }

    /// As `key_prefix`, but `[]` selects every compound key. For the command line and HTTP.
    pub fn key_prefix_or_all(&self, def: &TableDef, text: &str) -> Result<Key, KeyError> {
        let is_empty_array = text.starts_with('[')
            && matches!(read_json(text.as_bytes()), Ok(Json::Array(parts)) if parts.is_empty());
        if def.key.len() > 1 && is_empty_array {
            self.key_of_json(def, &[])
        } else {
            self.key_prefix(def, text)
        }
    }

    pub fn key_prefix(&self, def: &TableDef, text: &str) -> Result<Key, KeyError> {
        if def.key.len() == 1 || !text.starts_with('[') {
            return self.text_prefix(def, text);
        }
        match read_json(text.as_bytes()) {
            Ok(Json::Array(parts)) if !parts.is_empty() => self.key_of_json(def, &parts),
            // Text may begin with a bracket too, as an IPv6 address does.
            Ok(Json::Array(_)) => self.text_prefix(def, text).or_else(|_| self.key_of_json(def, &[])),
            _ => self
                .text_prefix(def, text)
                .map_err(|_| self.invalid_key(def, "the text is not a JSON array".to_owned())),
        }
    }

    /// As [`key_prefix`](Self::key_prefix), for text that is never read as JSON.
    pub fn text_prefix(&self, def: &TableDef, text: &str) -> Result<Key, KeyError> {
        let Some(field) = self.key_fields(def).next() else {
            return Err(self.invalid_key(def, "the table has no key".to_owned()));
        };
        let mut key = Vec::new();
        if matches!(field.of, LogicalType::Optional(_)) {
            codec::put_some(&mut key);
        }
        match (field.of.required().widest(), FieldType::Bytes.from_text(text)) {
            (LogicalType::String, _) => codec::put_bytes_prefix(&mut key, text.as_bytes()),
            (LogicalType::Bytes, Ok(Value::Bytes(start))) => codec::put_bytes_prefix(&mut key, &start),
            (LogicalType::Bytes, Err(error)) => return Err(self.invalid_field(def, field, error)),
            _ => {
                let (field, field_type) = (field.name.clone(), field.of.required().to_string());
                return Err(KeyError::NoPrefix { table: def.name.clone(), field, field_type });
            }
        }
        Ok(Key::from_bytes(key))
    }

    /// The key, or the prefix of keys, that has these first fields.
    fn key_of_json(&self, def: &TableDef, parts: &[Json]) -> Result<Key, KeyError> {
        if parts.len() > def.key.len() {
            return Err(self.wrong_count(def, parts.len()));
        }
        let read = |(field, json): (&Named, &Json)| {
            field.of.parse_json_or_digits(json).map_err(|error| self.invalid_field(def, field, error))
        };
        def.key_of_parts(&self.key_fields(def).zip(parts).map(read).collect::<Result<Vec<_>, _>>()?)
    }

    pub(crate) fn wrong_count(&self, def: &TableDef, values: usize) -> KeyError {
        self.invalid_key(def, format!("the number of values is {values} and not {}", def.key.len()))
    }

    fn invalid_field(&self, def: &TableDef, field: &Named, error: RecordError) -> KeyError {
        self.invalid_key(def, error.within(&field.name).to_string())
    }

    pub(crate) fn invalid_key(&self, def: &TableDef, problem: String) -> KeyError {
        let fields: Vec<_> =
            self.key_fields(def).map(|field| format!("{}:{}", field.name, field.of)).collect();
        let expected = match fields.as_slice() {
            [only] => only.clone(),
            _ => format!("a JSON array [{}]", fields.join(", ")),
        };
        KeyError::Invalid { table: def.name.clone(), problem, expected }
    }

    /// Checks that this layout is one of the definition's shape, and that the key and the indexes are over fields
    /// with an order.
    pub fn check_table(&self, def: &TableDef) -> Result<(), TableDefError> {
        let refused = |problem: String| TableDefError::Layout { table: def.name.clone(), problem };
        self.validate().map_err(refused)?;
        self.check_expiry(def).map_err(refused)?;
        self.check_stored_indexes(def).map_err(refused)?;
        if self.shape(def.shape.version) != def.shape || self.version > def.shape.version {
            return Err(refused(
                "the layout has other fields than the shape, or a higher version".to_owned(),
            ));
        }
        let indexed =
            def.indexes.iter().flat_map(|index| index.on.paths().iter().map(|path| (path, Some(&index.on))));
        for (path, index) in def.key.iter().map(|field| (field, None)).chain(indexed) {
            let found = self.path(path).map_err(refused)?;
            let is_key_type = found.of().stored().is_key_type() || matches!(index, Some(IndexOn::Each(_)));
            if !found.of().has_order() || !is_key_type {
                let what = if index.is_some() { "indexed" } else { "part of the key" };
                return Err(refused(format!(
                    "the field `{path}` of type {} has no order, so it cannot be {what}",
                    found.of()
                )));
            }
        }
        Ok(())
    }
}
