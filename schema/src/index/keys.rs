//! How the values of an index are found in a record.

use std::sync::Arc;

use crate::error::{IndexError, RecordError};
use crate::index::definition::{IndexDef, IndexOn};
use crate::index::function::IndexFunction;
use crate::index::values::IndexValues;
use crate::key::codec;
use crate::layout::path::FieldPath;
use crate::layout::table_layout::Layout;
use crate::logical::logical_type::LogicalType;
use crate::logical::merge::{Merge, Relation};
use crate::panics::unless_it_panics;
use crate::record::declaration::Declaration;
use crate::record::field_type::FieldType;
use crate::record::json_text::read_json;
use crate::record::shape::RecordShape;
use crate::record::value::Value;
use crate::record::value_codec::{self, Reader};
use crate::table::definition::TableDef;

/// Computes the values of a table's records for one of its secondary indexes.
///
/// The values are encoded as keys are, see [`Key`](crate::key::encoded::Key): they compare bytewise as the values
/// do, and none is a prefix of another. A missing optional value is indexed as `Null`, so that such records are
/// found too; a record with an empty list has no entry.
///
/// ```
/// use tabularaft_schema::{FieldType, IndexDef, IndexKeys, IndexOn, IndexValues, TableDef, Value};
///
/// let def = TableDef::builder("post")?
///     .field("id", FieldType::U64)
///     .field("tags", FieldType::list(FieldType::String))
///     .key("id")
///     .add_index(IndexDef::new("by_tag", IndexOn::Each("tags".into())))
///     .build()?;
/// let record = def.shape.from_json(&serde_json::json!({"id": 1, "tags": ["b", "a", "b"]}))?;
///
/// let keys = IndexKeys::new(&def, &def.indexes[0])?;
/// let mut values = IndexValues::default();
/// keys.values(&def.shape, &record, &mut values)?;
/// assert_eq!(values.iter().collect::<Vec<_>>(), [b"a\x00\x01", b"b\x00\x01"]);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct IndexKeys {
    source: Source,
    value_type: FieldType,
    /// What the values mean; of an index over several fields, what each of them means.
    parts: Vec<LogicalType>,
    nulls_distinct: bool,
    /// The table's layout and a record type, if the values are those that this type reads.
    read_by: Option<(Arc<Layout>, Arc<Layout>, RecordShape)>,
}

#[derive(Clone, Debug)]
enum Source {
    /// The value of the field at this place.
    Field(usize),
    /// The items of the list at this place.
    Each(usize),
    /// The value at one path. Those at several are bytes that consist of their key encodings.
    Paths(Vec<FieldPath>),
    Function {
        function: &'static IndexFunction,
        /// The layout of the table and that of the function's record type, if they differ.
        conversion: Option<(Arc<Layout>, Arc<Layout>)>,
        may_refuse: bool,
    },
}

impl Source {
    fn reads(&self, field: usize) -> bool {
        match self {
            Self::Field(place) | Self::Each(place) => *place == field,
            Self::Paths(paths) => paths.iter().any(|path| path.first_field() == field),
            Self::Function { .. } => true,
        }
    }
}

impl IndexKeys {
    /// Prepares for records of the table's present shape.
    ///
    /// # Errors
    /// [`IndexError`] if the field does not exist or cannot be indexed, or this program lacks the function.
    pub fn new(def: &TableDef, index: &IndexDef) -> Result<Self, IndexError> {
        Self::with_layout(def, &Arc::new(Layout::of_shape(&def.shape)), index)
    }

    /// As [`new`](Self::new), for a table with this layout.
    #[doc(hidden)]
    pub fn with_layout(def: &TableDef, layout: &Arc<Layout>, index: &IndexDef) -> Result<Self, IndexError> {
        let no_field = |field: &str| IndexError::NoSuchField {
            table: def.name.clone(),
            index: index.name.clone(),
            field: field.to_owned(),
            known: def.shape.field_names(),
        };
        let at = |name: &str| layout.field(name).ok_or_else(|| no_field(name));
        let (source, parts) = match &index.on {
            IndexOn::Field(name) => {
                at(name).map(|(place, field)| (Source::Field(place), vec![field.of.clone()]))?
            }
            IndexOn::Each(name) => {
                let (place, field) = at(name)?;
                (Source::Each(place), vec![field.of.item().ok_or_else(|| no_field(name))?.clone()])
            }
            IndexOn::Fields(paths) => {
                let paths = paths.iter().map(|path| layout.path(path).map_err(|_| no_field(path)));
                let paths = paths.collect::<Result<Vec<_>, _>>()?;
                let parts = paths.iter().map(|path| path.of().clone()).collect();
                (Source::Paths(paths), parts)
            }
            IndexOn::Function(name) => {
                // Describing the record type calls the application's `Default` and serde code.
                let panicked = || IndexError::Panicked { table: def.name.clone(), index: index.name.clone() };
                unless_it_panics(|| of_function(def, layout, index, name)).ok_or_else(panicked)??
            }
        };
        let value_type = if let [only] = parts.as_slice() { only.stored() } else { FieldType::Bytes };
        Ok(Self { source, value_type, parts, nulls_distinct: index.nulls_distinct, read_by: None })
    }

    /// The values of an index as a program finds them in the records that it reads from a table with this layout.
    #[doc(hidden)]
    pub fn of_program(own: &Declaration, index: &IndexDef, table: &Arc<Layout>) -> Result<Self, IndexError> {
        let read_by = (Arc::clone(table), Arc::clone(&own.layout), own.def.shape.clone());
        Ok(Self { read_by: Some(read_by), ..Self::with_layout(&own.def, &own.layout, index)? })
    }

    /// The logical types of the values' parts: one, or one for each field.
    #[doc(hidden)]
    #[must_use]
    pub fn parts(&self) -> &[LogicalType] {
        &self.parts
    }

    /// The stored parts of a value in its readable form. For an index over several fields that is a list, or the value of
    /// the first field.
    #[doc(hidden)]
    #[must_use]
    pub fn operands(&self, given: &Value) -> Option<Vec<Value>> {
        let values = match given {
            Value::List(values) if self.parts.len() > 1 => values.as_slice(),
            single => std::slice::from_ref(single),
        };
        values.iter().enumerate().map(|(place, value)| self.parts.get(place)?.operand(value)).collect()
    }

    /// The same of plain text, or for several fields of a JSON array of the first ones.
    #[doc(hidden)]
    pub fn parse(&self, text: &str) -> Result<Vec<Value>, String> {
        let values = match (self.parts.as_slice(), read_json(text.as_bytes())) {
            ([only], _) => only.parse_text(text).map(|value| vec![value]),
            (parts, Ok(serde_json::Value::Array(given))) if given.len() <= parts.len() => {
                parts.iter().zip(&given).map(|(of, json)| of.parse_json_or_digits(json)).collect()
            }
            (parts, _) => return Err(format!("expected a JSON array of at most {} values", parts.len())),
        };
        values.map_err(|error| error.within("value").to_string())
    }

    /// What all entries begin with that have these stored parts. They may be fewer than the index has.
    #[doc(hidden)]
    #[must_use]
    pub fn encode(&self, stored: &[Value]) -> Option<Vec<u8>> {
        let mut key = Vec::new();
        for (place, value) in stored.iter().enumerate() {
            codec::put_bound(&mut key, &self.parts.get(place)?.stored(), value).ok()?;
        }
        Some(self.bound(key))
    }

    /// The stored parts of an encoded value.
    #[doc(hidden)]
    #[must_use]
    pub fn decode(&self, encoded: &[u8]) -> Option<Vec<Value>> {
        match (self.parts.as_slice(), self.value_type.value_of_key(encoded)?) {
            ([_], value) => Some(vec![value]),
            (parts, Value::Bytes(bytes)) => {
                let mut rest = bytes.as_slice();
                parts.iter().map(|of| codec::take_value(&mut rest, &of.stored()).ok()).collect()
            }
            _ => None,
        }
    }

    /// The bound on entries that stands for a bound on the key encodings of the parts, one after the other.
    #[doc(hidden)]
    #[must_use]
    pub fn bound(&self, parts: Vec<u8>) -> Vec<u8> {
        if self.parts.len() == 1 {
            return parts;
        }
        let mut bound = Vec::new();
        codec::put_bytes_prefix(&mut bound, &parts);
        bound
    }

    /// An encoded value in its readable form.
    #[doc(hidden)]
    #[must_use]
    pub fn readable(&self, encoded: &[u8]) -> Option<Value> {
        let parts = self.parts.iter().zip(self.decode(encoded)?).map(|(of, part)| of.readable(part).ok());
        let mut parts = parts.collect::<Option<Vec<_>>>()?;
        if parts.len() == 1 { parts.pop() } else { Some(Value::List(parts)) }
    }

    /// The type of the values.
    #[must_use]
    pub fn value_type(&self) -> &FieldType {
        &self.value_type
    }

    /// Whether this encoded value represents a missing one. Even a unique index may hold any number of these.
    #[must_use]
    pub fn is_missing(&self, value: &[u8]) -> bool {
        let (Source::Paths(paths), true) =
            (&self.source, self.has_added_part() || (self.nulls_distinct && self.parts.len() > 1))
        else {
            return matches!((&self.value_type, value), (FieldType::Optional(_), [0]));
        };
        let Some(Value::List(parts)) = self.readable(value) else { return false };
        paths.iter().zip(parts).any(|(path, part)| (path.is_added || self.nulls_distinct) && part.is_null())
    }

    /// Whether an open expansion has added one of several fields. Older programs leave it missing in every record, so
    /// it is no value until the contraction.
    #[doc(hidden)]
    #[must_use]
    pub fn has_added_part(&self) -> bool {
        matches!(&self.source, Source::Paths(paths) if paths.len() > 1 && paths.iter().any(|path| path.is_added))
    }

    /// Replaces the content of `values` by the values of an encoded record.
    ///
    /// # Errors
    /// [`RecordError`] if the bytes are no record of this shape as far as they are looked at; then there are no values.
    pub fn values(
        &self,
        shape: &RecordShape,
        record: &[u8],
        values: &mut IndexValues,
    ) -> Result<(), RecordError> {
        values.clear();
        let gathered = match &self.read_by {
            Some((table, own, shape)) => {
                // A record that the program cannot read as a whole is found, so that reading it gives the error.
                let read = own.convert_only(record, table, |place| self.source.reads(place));
                read.and_then(|read| self.gather(shape, &read, values))
            }
            None => self.gather(shape, record, values),
        };
        match gathered {
            Ok(()) => values.sort_and_dedup(),
            Err(_) => values.clear(),
        }
        gathered
    }

    /// Whether a valid record can have values that the index rejects: a function may return NaN or an infinity, or a
    /// type whose `KeyField` is written by hand.
    #[must_use]
    pub fn may_refuse(&self) -> bool {
        matches!(self.source, Source::Function { may_refuse: true, .. })
    }

    /// Whether the values come from the application's code, which may fail at any record.
    #[doc(hidden)]
    #[must_use]
    pub fn is_function(&self) -> bool {
        matches!(self.source, Source::Function { .. })
    }

    /// Functions encode Rust values, which have not been checked, unlike the bytes of records.
    fn check_encoding(&self, function: &str, values: &IndexValues) -> Result<(), RecordError> {
        if !self.may_refuse() || values.iter().all(|value| self.value_type.value_of_key(value).is_some()) {
            return Ok(());
        }
        let field = format!("{function}()");
        Err(match self.value_type.has_floats() {
            true => RecordError::NotFinite { field, found: "NaN or an infinite number".to_owned() },
            false => {
                RecordError::Refused { field, problem: format!("`KeyField` writes no {}", self.value_type) }
            }
        })
    }

    fn gather_paths(
        &self,
        paths: &[FieldPath],
        fields: &[Value],
        key: &mut Vec<u8>,
    ) -> Result<(), RecordError> {
        let mut parts = Vec::new();
        for path in paths {
            let value = path.value(fields.get(path.first_field()).unwrap_or(&Value::Null))?;
            codec::put_value(if paths.len() == 1 { key } else { &mut parts }, &path.of().stored(), &value)?;
        }
        if self.parts.len() > 1 {
            codec::put_bytes(key, &parts);
        }
        Ok(())
    }

    fn gather(
        &self,
        shape: &RecordShape,
        record: &[u8],
        values: &mut IndexValues,
    ) -> Result<(), RecordError> {
        let place = match &self.source {
            Source::Field(place) | Source::Each(place) => *place,
            Source::Paths(paths) => {
                let fields = shape.decode_first(
                    record,
                    paths.iter().map(|path| path.first_field() + 1).max().unwrap_or(0),
                )?;
                return values.try_push(|key| self.gather_paths(paths, &fields, key));
            }
            Source::Function { function, conversion, .. } => {
                let converted = conversion.as_ref().map(|(table, own)| own.convert(record, table));
                function.gather(converted.transpose()?.as_deref().unwrap_or(record), values)?;
                return self.check_encoding(function.name(), values);
            }
        };
        let mut reader = Reader::new(record);
        for field in shape.fields.iter().take(place) {
            value_codec::skip(&mut reader, &field.field_type).map_err(|error| error.within(&field.name))?;
        }
        let items = match (&self.source, shape.fields.get(place)) {
            (Source::Each(_), Some(field)) => reader.count(&field.field_type)?,
            _ => 1,
        };
        for _ in 0..items {
            values.try_push(|key| codec::put_field(key, &self.value_type, &mut reader))?;
        }
        Ok(())
    }
}

fn of_function(
    def: &TableDef,
    layout: &Arc<Layout>,
    index: &IndexDef,
    name: &str,
) -> Result<(Source, Vec<LogicalType>), IndexError> {
    let (table, index) = (def.name.clone(), index.name.clone());
    let Some(function) = IndexFunction::named(name) else {
        return Err(IndexError::NoSuchFunction { table, index, function: name.to_owned() });
    };
    let types = function.types.map(|types| types());
    let own = types.as_ref().map(|types| &types.record.layout).filter(|own| !own.encodes_as(layout));
    if let Some(Err(why)) =
        own.map(|own| Merge::of(Relation::Older).fields(layout.fields(), own.fields(), ""))
    {
        return Err(IndexError::OtherRecords { table, index, why });
    }
    let conversion = own.map(|own| (Arc::clone(layout), Arc::clone(own)));
    // A record that the function's type cannot hold would have no entry.
    let may_refuse = conversion.is_some()
        || function.value_type().has_floats()
        || types.as_ref().is_some_and(|types| !types.is_verified);
    let value = types.map_or_else(|| LogicalType::plain(&function.value_type()), |types| types.value);
    Ok((Source::Function { function, conversion, may_refuse }, vec![value]))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::record::value::Value;
    use crate::testing;

    fn def(index: IndexDef) -> TableDef {
        let text = FieldType::String;
        let builder = TableDef::builder("t").unwrap().field("id", FieldType::U64);
        let builder = builder.field("note", FieldType::optional(text.clone()));
        builder.field("tags", FieldType::list(text)).key("id").add_index(index).build().unwrap()
    }

    fn values_of(def: &TableDef, record: &[Value]) -> Vec<Value> {
        let keys = IndexKeys::new(def, &def.indexes[0]).unwrap();
        let mut values = IndexValues::default();
        keys.values(&def.shape, &def.shape.encode(record).unwrap(), &mut values).unwrap();
        values.iter().map(|value| keys.value_type().value_of_key(value).unwrap()).collect()
    }

    #[test]
    fn a_missing_value_is_found_as_null_and_an_empty_list_not_at_all() {
        let record = |note: Value, tags: &[&str]| {
            [Value::U64(1), note, Value::List(tags.iter().map(|tag| Value::from(*tag)).collect())]
        };
        let on_note = def(IndexDef::on_field("note"));
        assert_eq!(values_of(&on_note, &record(Value::Null, &[])), [Value::Null]);
        assert_eq!(values_of(&on_note, &record("x".into(), &[])), [Value::from("x")]);
        let on_tags = def(IndexDef::new("i", IndexOn::Each("tags".into())));
        assert_eq!(values_of(&on_tags, &record(Value::Null, &[])), []);
        let twice = values_of(&on_tags, &record(Value::Null, &["b", "a", "b"]));
        assert_eq!(twice, [Value::from("a"), Value::from("b")]);
    }

    #[test]
    fn a_function_that_is_not_linked_is_named() {
        let def = def(IndexDef::new("i", IndexOn::Function("nowhere".into())));
        let error = IndexKeys::new(&def, &def.indexes[0]).unwrap_err().to_string();
        assert!(error.contains("`nowhere`"), "{error}");
    }

    proptest! {
        #[test]
        fn broken_records_have_no_values_and_never_panic(bytes in testing::awkward_bytes()) {
            let mut values = IndexValues::default();
            for index in [IndexDef::on_field("note"), IndexDef::new("i", IndexOn::Each("tags".into()))] {
                let def = def(index);
                let keys = IndexKeys::new(&def, &def.indexes[0]).unwrap();
                if keys.values(&def.shape, &bytes, &mut values).is_err() {
                    prop_assert!(values.is_empty());
                }
            }
        }
    }
}
