//! The readable forms of values: JSON, and plain text as on a command line.

use serde_json::{Map, Value as Json};

use super::given_fields::GivenFields;
use super::integer::Whole;
use super::logical_type::{LogicalType, Named};
use super::marks::Mark;
use super::scalars::{AFTER_ALL_TIMES, BEFORE_ALL_TIMES, time_bytes};
use crate::error::{RecordError, shortened};
use crate::lean::collect::LeanCollect;
use crate::record::field_type::FieldType;
use crate::record::json::describe;
use crate::record::json_text::{json_text, read_json};
use crate::record::value::Value;

/// The fields of a struct or a record as an object. Errors name the field with a dot before it.
pub(crate) fn fields_to_json(fields: &[Named], values: &[Value]) -> Result<Json, RecordError> {
    let field = |(field, value): (&Named, &Value)| {
        Ok((field.name.clone(), field.of.to_json(value).map_err(|error| error.within_name(&field.name))?))
    };
    fields.iter().zip(values).map(field).collect::<Result<_, _>>().map(Json::Object)
}

/// The values of the fields in an object. Those that are optional or have a default may be left out.
pub(crate) fn parse_fields(fields: &[Named], object: &Map<String, Json>) -> Result<Vec<Value>, RecordError> {
    let mut given = GivenFields::new(fields);
    object.iter().try_for_each(|(name, json)| given.give(name, json))?;
    let field = |(field, given): (&Named, Option<&Json>)| {
        let value = given.map_or_else(|| field.when_left_out(), |json| field.of.parse_json(json));
        value.map_err(|error| error.within_name(&field.name))
    };
    fields.iter().zip(given.into_values()).map(field).collect()
}

impl Named {
    /// The value of this field in JSON that lacks it.
    pub(crate) fn when_left_out(&self) -> Result<Value, RecordError> {
        // A stored layout may hold the first result of a default that varies.
        match (&self.default, &self.of) {
            (Some(json), of) if !self.is(Mark::Varies) => of.parse_json(json),
            (None, LogicalType::Optional(_)) if !self.is(Mark::Varies) => Ok(Value::Null),
            (_, of) => Err(RecordError::MissingField { field: String::new(), expected: of.to_string() }),
        }
    }
}

impl LogicalType {
    /// Whether a value is one string, number or boolean in JSON, so that it can be the key of an object.
    #[must_use]
    pub fn is_one_word(&self) -> bool {
        self.is_unit_enum() || (self.children().is_empty() && self.has_order())
    }

    /// A stored value as JSON. Ranges are not checked, so a value that was stored before they were known is shown.
    ///
    /// # Errors
    /// [`RecordError`] if it is no value of this type.
    pub fn to_json(&self, value: &Value) -> Result<Json, RecordError> {
        let wrong = || self.mistyped(format!("another {}", value.kind_name()));
        let items = |types: &mut dyn Iterator<Item = &Self>, values: &[Value]| {
            let item = |(at, (of, item)): (usize, (&Self, _))| {
                of.to_json(item).map_err(|error| error.within_item(at))
            };
            types.zip(values).enumerate().map(item).collect::<Result<_, _>>().map(Json::Array)
        };
        match (self, value) {
            (_, Value::Null) => Ok(Json::Null),
            (Self::Optional(inner), _) => inner.to_json(value),
            (Self::Integer(wide), Value::Bytes(_)) => {
                Ok(wide.number(value).ok_or_else(wrong)?.to_string().into())
            }
            (Self::F32, Value::F64(number)) => {
                // The shortest digits of the 32 bits: 0.1, and not 0.10000000149.
                let short = (*number as f32).to_string().parse().ok();
                Value::F64(short.filter(|short| f64::from(*short as f32) == *number).unwrap_or(*number))
                    .to_json()
            }
            (Self::Json | Self::Tagged(_), Value::String(text)) => {
                serde_json::from_str(text).map_err(|_| wrong())
            }
            (_, Value::Bytes(bytes)) if self.is_scalar() => {
                Ok(self.scalar_text(bytes).ok_or_else(wrong)?.into())
            }
            (Self::List(item) | Self::Set(item) | Self::Array(item, _), Value::List(values)) => {
                items(&mut std::iter::repeat(&**item), values)
            }
            (Self::Tuple(types), _) => items(&mut types.iter(), &self.fields_in(value)?),
            (Self::Struct(fields), _) => fields_to_json(fields, &self.fields_in(value)?),
            (Self::Enum(_), _) => match self.variant_in(value)? {
                (variant, _) if variant.of.is_unit() => Ok(variant.name.as_str().into()),
                (variant, data) => fields_to_json(std::slice::from_ref(variant), &[data]),
            },
            (Self::Map(key, item), _) if key.is_one_word() => {
                let entry = |(name, value)| Ok((key.to_text(&name)?, item.to_json(&value)?));
                self.entries_in(value)?.into_iter().map(entry).collect::<Result<_, _>>().map(Json::Object)
            }
            (Self::Map(..), _) => {
                let entry = |(key, item)| items(&mut self.children().into_iter(), &[key, item]);
                self.entries_in(value)?.into_iter().map(entry).collect::<Result<_, _>>().map(Json::Array)
            }
            _ => value.to_json(),
        }
    }

    /// A stored value as the plain text that [`parse_text`](Self::parse_text) reads.
    ///
    /// # Errors
    /// As [`to_json`](Self::to_json).
    pub fn to_text(&self, value: &Value) -> Result<String, RecordError> {
        let is_ambiguous = |text: &str| match self {
            Self::Optional(_) if text == "null" || text.starts_with('"') => true,
            _ => self.required().is_json(),
        };
        Ok(match self.to_json(value)? {
            Json::String(text) if !is_ambiguous(&text) => text,
            json => json.to_string(),
        })
    }

    /// The stored value of a JSON value.
    ///
    /// # Errors
    /// [`RecordError::Mistyped`] if it is of another type or out of range.
    pub fn parse_json(&self, json: &Json) -> Result<Value, RecordError> {
        let wrong = || self.mistyped(describe(json));
        let items = |types: &mut dyn Iterator<Item = &Self>, items: &[Json]| {
            let item = |(at, (of, item)): (usize, (&Self, _))| {
                of.parse_json(item).map_err(|error| error.within_item(at))
            };
            types.zip(items).enumerate().map(item).collect::<Result<Vec<_>, _>>()
        };
        match (self, json) {
            (Self::Optional(_), Json::Null) => Ok(Value::Null),
            (Self::Optional(inner), _) => inner.parse_json(json),
            (Self::Json | Self::Tagged(_), _) => Ok(Value::String(json_text(json.clone()))),
            (Self::Integer(integer), Json::Number(number)) => {
                number.as_i128().and_then(|number| integer.value(number.into())).ok_or_else(wrong)
            }
            (Self::Integer(integer), Json::String(text)) if integer.bits == 128 => {
                Whole::parse(text).and_then(|number| integer.value(number)).ok_or_else(wrong)
            }
            (Self::F32, Json::Number(number)) => {
                let nearest =
                    number.as_f64().map(|number| number as f32).filter(|nearest| nearest.is_finite());
                let nearest = nearest.ok_or_else(wrong)?;
                // As for an `f64`, an integer is not rounded. But JavaScript and jq write our `1.2345679e10` as an integer.
                let is_rounded = number.as_i128().is_some_and(|integer| integer != nearest as i128);
                if is_rounded && number.to_string() != nearest.to_string() {
                    let (found, nearest) = (number.to_string(), format!("{nearest:?}"));
                    return Err(RecordError::Inexact { field: String::new(), found, nearest });
                }
                Ok(Value::F64(nearest.into()))
            }
            (_, Json::String(text)) if self.is_scalar() => {
                self.parse_scalar(text).map(Value::Bytes).ok_or_else(|| self.mistyped("another string"))
            }
            (Self::List(item) | Self::Set(item) | Self::Array(item, _), Json::Array(given)) => {
                self.with_items(items(&mut std::iter::repeat(&**item), given)?)
            }
            (Self::Tuple(types), Json::Array(given)) if types.len() == given.len() => {
                self.with_fields(&items(&mut types.iter(), given)?)
            }
            (Self::Struct(fields), Json::Object(object)) => self.with_fields(&parse_fields(fields, object)?),
            (Self::Enum(variants), _) => self.parse_variant(variants, json),
            (Self::Map(key, item), Json::Object(object)) if key.is_one_word() => {
                let entry = |(name, json): (&String, &Json)| {
                    let entry = key.parse_text(name).and_then(|name| Ok((name, item.parse_json(json)?)));
                    entry.map_err(|error| error.within_name(name))
                };
                self.with_entries(object.iter().map(entry).collect::<Result<_, _>>()?)
            }
            (Self::Map(key, item), Json::Array(pairs)) if !key.is_one_word() => {
                let entry = |pair: &Json| match pair.as_array().map(Vec::as_slice) {
                    Some([name, value]) => Ok((key.parse_json(name)?, item.parse_json(value)?)),
                    _ => Err(self.mistyped("an item that is not an array of a key and a value")),
                };
                self.with_entries(pairs.iter().map(entry).collect::<Result<_, _>>()?)
            }
            (Self::Bool | Self::F64 | Self::String | Self::Bytes, _) => self.stored().from_json(json),
            (
                Self::Char
                | Self::NodeName
                | Self::TableName
                | Self::Position
                | Self::Date
                | Self::ByteArray(_),
                _,
            ) => self.checked(self.stored().from_json(json).map_err(|_| wrong())?),
            _ => Err(wrong()),
        }
    }

    /// As [`parse_json`](Self::parse_json), but an integer may also be a decimal string.
    pub(crate) fn parse_json_or_digits(&self, json: &Json) -> Result<Value, RecordError> {
        match (self.required(), json) {
            (of @ Self::Integer(_), Json::String(digits)) if Whole::parse(digits).is_some() => {
                of.parse_text(digits)
            }
            _ => self.parse_json(json),
        }
    }

    pub(crate) fn place_of_variant(&self, variants: &[Named], name: &str) -> Result<usize, RecordError> {
        Named::position(variants, name).ok_or_else(|| self.mistyped(format!("`{}`", shortened(name))))
    }

    fn parse_variant(&self, variants: &[Named], json: &Json) -> Result<Value, RecordError> {
        let no_data = Json::Array(Vec::new());
        let given = match json {
            Json::String(name) => Some((name, None)),
            Json::Object(object) if object.len() == 1 => {
                object.iter().next().map(|(name, data)| (name, Some(data)))
            }
            _ => None,
        };
        let (name, data) = given.ok_or_else(|| self.mistyped(describe(json)))?;
        let place = self.place_of_variant(variants, name)?;
        let of = &self.variant_at(place as u64)?.of;
        let lacks_data = || of.mistyped(format!("the name alone; write {{\"{}\": …}}", shortened(name)));
        let data = data.or(of.is_unit().then_some(&no_data)).ok_or_else(lacks_data);
        self.with_variant(
            place,
            &data.and_then(|data| of.parse_json(data)).map_err(|error| error.within_name(name))?,
        )
    }

    /// The stored value of plain text: what is a string in JSON without its quotes, anything else as JSON.
    ///
    /// # Errors
    /// [`RecordError::Mistyped`] if the text is no value of this type.
    pub fn parse_text(&self, text: &str) -> Result<Value, RecordError> {
        let as_string = || self.parse_json(&Json::from(text));
        match self {
            Self::Optional(_) if text == "null" => Ok(Value::Null),
            Self::Optional(inner) if !text.starts_with('"') => inner.parse_text(text),
            Self::Integer(integer) if Whole::parse(text).is_some() => {
                let value = Whole::parse(text).and_then(|number| integer.value(number));
                value.ok_or_else(|| self.mistyped(format!("the number {text}")))
            }
            Self::Bool | Self::F64 => self.stored().from_text(text),
            Self::Enum(variants) if Named::position(variants, text).is_some() => as_string(),
            _ if self.is_one_word() && matches!(self.stored(), FieldType::String | FieldType::Bytes) => {
                as_string()
            }
            _ => read_json(text.as_bytes()).map_or_else(|_| as_string(), |json| self.parse_json(&json)),
        }
    }

    /// The stored form of a value that a field of this type is compared with. The caller gives the readable form: a
    /// UUID as text, a variant by name. A number may be outside the range.
    #[must_use]
    pub fn operand(&self, given: &Value) -> Option<Value> {
        let stored = self.stored();
        let fitted = stored.fitted(given.clone());
        match (self, given) {
            (_, Value::F64(number)) if number.is_nan() => None,
            (Self::Optional(_), Value::Null) => Some(Value::Null),
            (Self::Optional(inner), _) => inner.operand(given),
            (_, Value::String(text)) if self.is_time() && text == BEFORE_ALL_TIMES => {
                Some(Value::Bytes(time_bytes(i64::MIN, 0)))
            }
            (_, Value::String(text)) if self.is_time() && text == AFTER_ALL_TIMES => {
                Some(Value::Bytes(time_bytes(i64::MAX, 0)))
            }
            (Self::F32, _) => match fitted {
                Value::F64(number) => Some(Value::F64(f64::from(number as f32))),
                _ => None,
            },
            _ if self.is_plain() => fitted.is_of(&stored).then_some(fitted),
            _ => self.parse_json(&given.to_json().ok()?).ok(),
        }
    }

    /// The readable form of a stored value, which [`operand`](Self::operand) takes.
    ///
    /// # Errors
    /// As [`to_json`](Self::to_json).
    pub fn readable(&self, value: Value) -> Result<Value, RecordError> {
        let value = self.canonical(&value)?;
        if self.is_plain() { Ok(value) } else { self.to_json(&value).map(json_value) }
    }

    /// Whether the field type says all about this type but its ranges.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        self.widest() == Self::plain(&self.stored())
    }
}

fn json_value(json: Json) -> Value {
    match json {
        Json::Null => Value::Null,
        Json::Bool(value) => Value::Bool(value),
        Json::Number(number) => {
            let integer = number.as_u64().map(Value::U64).or(number.as_i64().map(Value::I64));
            integer.or(number.as_f64().map(Value::F64)).unwrap_or(Value::Null)
        }
        Json::String(text) => Value::String(text),
        Json::Array(items) => Value::List(items.into_iter().map(json_value).collect()),
        Json::Object(items) => {
            Value::Map(items.into_iter().map(|(name, item)| (name, json_value(item))).lean_collect())
        }
    }
}
