//! From JSON text to the bytes of a record. `logical/parts.rs` describes the stored forms.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json};

use super::integers::unmark;
use super::split::{JsonFault, each_item, each_member};
use crate::error::RecordError;
use crate::layout::table_layout::Layout;
use crate::logical::given_fields::GivenFields;
use crate::logical::logical_type::{LogicalType, Named};
use crate::logical::tagged_input::complete;
use crate::record::json_text::{json_text, read_json, tokens};
use crate::record::value::Value;
use crate::record::value_codec::{self, Reader, put_bytes, put_varint};

/// The most bytes of text for one stored byte of a string: `\u0041`.
const ESCAPE_BYTES: usize = 6;

type Encoded = Result<Vec<u8>, JsonFault>;

#[doc(hidden)]
impl Layout {
    /// As [`from_json`](Self::from_json), for a [`checked_text`](super::checked_text). It stops once a part of the record has more
    /// than `bytes_max`, and also takes integers as decimal strings.
    pub fn from_json_text(&self, text: &str, bytes_max: usize) -> Encoded {
        if !text.starts_with('{') {
            return Ok(self.from_json(&shallow(text)?)?);
        }
        Encoder { bytes_max }.fields(self.fields(), text).map_err(|fault| fault.within(RecordError::at_top))
    }
}

/// The value, without the content of an array or an object.
fn shallow(text: &str) -> serde_json::Result<Json> {
    match text.as_bytes() {
        [b'[', ..] => Ok(Json::Array(Vec::new())),
        [b'{', ..] => Ok(Json::Object(Map::new())),
        other => read_json(other),
    }
}

pub(super) struct Encoder {
    pub(super) bytes_max: usize,
}

impl Encoder {
    /// Appends the encoding of a value.
    fn value(&self, of: &LogicalType, text: &str, out: &mut Vec<u8>) -> Result<(), JsonFault> {
        use LogicalType::{Array, Enum, List, Optional, Set, Struct, Tagged, Tuple};
        match (of, text.bytes().next()) {
            (Optional(inner), _) if text != "null" => {
                out.push(1);
                self.value(inner, text, out)?;
            }
            (List(item) | Array(item, _), Some(b'[')) => self.list(of, item, text, out)?,
            (Set(item), Some(b'[')) => self.set(item, text)?.append_to(out),
            (Tuple(_), Some(b'[')) => put_bytes(out, &self.tuple(of, text)?),
            (Struct(fields), Some(b'{')) => put_bytes(out, &self.fields(fields, text)?),
            (Enum(variants), Some(b'{')) => self.variant(of, variants, text, out)?,
            (LogicalType::Map(key, item), Some(first))
                if first == if key.is_one_word() { b'{' } else { b'[' } =>
            {
                self.map(of, key, item, text)?.append_to(out);
            }
            (LogicalType::Json | Tagged(_), _) => {
                value_codec::encode(out, &of.stored(), &self.untyped(of, text)?)?
            }
            _ => value_codec::encode(out, &of.stored(), &of.parse_json_or_digits(&shallow(text)?)?)?,
        }
        self.check(out.len())
    }

    fn check(&self, bytes: usize) -> Result<(), JsonFault> {
        if bytes > self.bytes_max { Err(JsonFault::TooLarge) } else { Ok(()) }
    }

    pub(super) fn fields(&self, fields: &[Named], object: &str) -> Encoded {
        let mut given = GivenFields::new(fields);
        each_member(object, &mut |name, text| Ok(given.give(name, text)?))?;
        let mut out = Vec::new();
        for (field, text) in fields.iter().zip(given.into_values()) {
            let named = |error: RecordError| error.within_name(&field.name);
            match text {
                Some(text) => self.value(&field.of, text, &mut out).map_err(|fault| fault.within(named))?,
                None => {
                    value_codec::encode(&mut out, &field.of.stored(), &field.when_left_out().map_err(named)?)?
                }
            }
        }
        Ok(out)
    }

    fn item(&self, of: &LogicalType, place: usize, text: &str, out: &mut Vec<u8>) -> Result<(), JsonFault> {
        self.value(of, text, out).map_err(|fault| fault.within(|error| error.within_item(place)))
    }

    fn list(
        &self,
        of: &LogicalType,
        item: &LogicalType,
        array: &str,
        out: &mut Vec<u8>,
    ) -> Result<(), JsonFault> {
        let mut items = Vec::new();
        let count = each_item(array, |place, text| self.item(item, place, text, &mut items))?;
        if matches!(of, LogicalType::Array(_, length) if *length != count) {
            return Err(of.mistyped(format!("{count} items")).into());
        }
        put_varint(out, count as u64);
        out.append(&mut items);
        Ok(())
    }

    /// The items of a tuple, or the key and the value of an entry of a map.
    fn tuple(&self, of: &LogicalType, array: &str) -> Encoded {
        let types = of.children();
        let wrong = || of.mistyped(format!("something else than an array of {} items", types.len()));
        if !array.starts_with('[') {
            return Err(wrong().into());
        }
        let mut out = Vec::new();
        let count = each_item(array, |place, text| {
            self.item(types.get(place).ok_or_else(wrong)?, place, text, &mut out)
        })?;
        if count == types.len() { Ok(out) } else { Err(wrong().into()) }
    }

    fn variant(
        &self,
        of: &LogicalType,
        variants: &[Named],
        object: &str,
        out: &mut Vec<u8>,
    ) -> Result<(), JsonFault> {
        let wrong = || JsonFault::from(of.mistyped("an object"));
        let mut only = None;
        each_member(
            object,
            &mut |name, text| match only.replace((of.place_of_variant(variants, name)?, text)) {
                Some(_) => Err(wrong()),
                None => Ok(()),
            },
        )?;
        let (place, text) = only.ok_or_else(wrong)?;
        let variant = of.variant_at(place as u64)?;
        let mut bytes = Vec::new();
        put_varint(&mut bytes, place as u64);
        self.value(&variant.of, text, &mut bytes)
            .map_err(|fault| fault.within(|error| error.within_name(&variant.name)))?;
        let value =
            if variant.of.is_unit() { of.with_variant(place, &Value::Null)? } else { Value::Bytes(bytes) };
        Ok(value_codec::encode(out, &of.stored(), &value)?)
    }

    fn set(&self, item: &LogicalType, array: &str) -> Result<Sorted, JsonFault> {
        let mut items = Sorted::default();
        each_item(array, |place, text| {
            let mut bytes = Vec::new();
            self.item(item, place, text, &mut bytes)?;
            items.insert(first_value(item, &bytes)?, bytes);
            self.check(items.bytes)
        })?;
        Ok(items)
    }

    fn map(
        &self,
        of: &LogicalType,
        key: &LogicalType,
        item: &LogicalType,
        text: &str,
    ) -> Result<Sorted, JsonFault> {
        let mut entries = Sorted::default();
        each_member(text, &mut |name, text| {
            let mut entry = if key.is_one_word() {
                let named = |error: RecordError| error.within_name(name);
                let mut entry = key.encode(key.parse_text(name).map_err(named)?)?;
                self.value(item, text, &mut entry).map_err(|fault| fault.within(named))?;
                entry
            } else {
                self.tuple(of, text)?
            };
            let order = first_value(key, &entry)?;
            if !key.is_stored_as_text() {
                entry = LogicalType::Bytes.encode(Value::Bytes(entry))?;
            }
            if !entries.insert(order, entry) {
                return Err(of.mistyped("a key that occurs twice").into());
            }
            self.check(entries.bytes)
        })?;
        Ok(entries)
    }

    /// A value that is stored as JSON text. Its tree is built only if that text may fit.
    fn untyped(&self, of: &LogicalType, text: &str) -> Result<Value, JsonFault> {
        let least_bytes = |token: &[u8]| match token {
            [b'"', ..] => 2 + token.len().saturating_sub(2) / ESCAPE_BYTES,
            other => usize::from(!other.trim_ascii().is_empty()),
        };
        self.check(tokens(text.as_bytes()).map(least_bytes).sum())?;
        let mut json = read_json(text.as_bytes())?;
        unmark(&mut json);
        complete(&mut json, of, false)?;
        Ok(Value::String(json_text(json)))
    }
}

fn first_value(of: &LogicalType, bytes: &[u8]) -> Result<Value, RecordError> {
    value_codec::decode(&mut Reader::new(bytes), &of.stored())
}

/// The encoded items of a set or a map, in their stored order.
#[derive(Default)]
struct Sorted {
    items: BTreeMap<Value, Vec<u8>>,
    bytes: usize,
}

impl Sorted {
    /// Returns whether the item is new.
    fn insert(&mut self, order: Value, encoded: Vec<u8>) -> bool {
        let bytes = encoded.len();
        let is_new = self.items.insert(order, encoded).is_none();
        if is_new {
            self.bytes += bytes;
        }
        is_new
    }

    fn append_to(self, out: &mut Vec<u8>) {
        put_varint(out, self.items.len() as u64);
        out.extend(self.items.into_values().flatten());
    }
}
