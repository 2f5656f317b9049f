//! Records as JSON objects: how operators and dumps see them.
//!
//! Fields are in the order of the shape. Bytes are base64 (standard alphabet, padded), missing optional values are
//! `null`, 64-bit integers are JSON numbers in their full range.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Number, Value as Json};

use crate::error::{RecordError, shortened};
use crate::key::single_value::exact_f64;
use crate::layout::table_layout::Layout;
use crate::record::field_type::FieldType;
use crate::record::json_text::read_json;
use crate::record::shape::RecordShape;
use crate::record::value::Value;
use crate::record::value_codec::finite;

impl RecordShape {
    /// The record as a JSON object, its fields in order.
    ///
    /// # Errors
    /// [`RecordError`] if the bytes are no record of this shape.
    pub fn to_json(&self, record: &[u8]) -> Result<Json, RecordError> {
        let values = self.decode(record)?;
        let mut object = serde_json::Map::with_capacity(values.len());
        for (field, value) in self.fields.iter().zip(&values) {
            let value = value.to_json().map_err(|error| error.within(&field.name))?;
            object.insert(field.name.clone(), value);
        }
        Ok(Json::Object(object))
    }

    /// The record written as a JSON object. Optional fields may be left out.
    ///
    /// # Errors
    /// [`RecordError`] names the field that is missing, unknown or of another type, and says what was expected.
    pub fn from_json(&self, json: &Json) -> Result<Vec<u8>, RecordError> {
        Layout::of_shape(self).from_json(json)
    }
}

impl Value {
    /// The value as JSON.
    ///
    /// # Errors
    /// [`RecordError::NotFinite`] for floats that are NaN or infinite.
    pub fn to_json(&self) -> Result<Json, RecordError> {
        Ok(match self {
            Self::Null => Json::Null,
            Self::Bool(value) => Json::from(*value),
            Self::U64(value) => Json::from(*value),
            Self::I64(value) => Json::from(*value),
            Self::F64(value) => Json::from(finite(*value)?),
            Self::String(value) => Json::from(value.as_str()),
            Self::Bytes(value) => Json::from(BASE64.encode(value)),
            Self::List(values) => {
                let item = |(place, value): (usize, &Self)| {
                    value.to_json().map_err(|error| error.within_item(place))
                };
                Json::Array(values.iter().enumerate().map(item).collect::<Result<_, _>>()?)
            }
            Self::Map(values) => {
                let item = |(name, value): (&String, &Self)| {
                    let json = value.to_json().map_err(|error| error.within_name(name))?;
                    Ok((name.clone(), json))
                };
                Json::Object(values.iter().map(item).collect::<Result<_, _>>()?)
            }
        })
    }
}

impl FieldType {
    /// The JSON value read as a value of this type.
    ///
    /// # Errors
    /// [`RecordError::Mistyped`] if it is of another type or out of range.
    pub fn from_json(&self, json: &Json) -> Result<Value, RecordError> {
        let value = match (self, json) {
            (Self::Bool, Json::Bool(value)) => Some(Value::Bool(*value)),
            (Self::U64, Json::Number(number)) => number.as_u64().map(Value::U64),
            (Self::I64, Json::Number(number)) => number.as_i64().map(Value::I64),
            (Self::F64, Json::Number(number)) => Some(Value::F64(float(number)?)),
            (Self::String, Json::String(text)) => Some(Value::String(text.clone())),
            (Self::Bytes, Json::String(text)) => BASE64.decode(text).ok().map(Value::Bytes),
            (Self::Optional(_), Json::Null) => Some(Value::Null),
            (Self::Optional(inner), json) => Some(inner.from_json(json)?),
            (Self::List(item), Json::Array(items)) => {
                let item = |(place, json)| item.from_json(json).map_err(|error| error.within_item(place));
                Some(Value::List(items.iter().enumerate().map(item).collect::<Result<_, _>>()?))
            }
            (Self::Map(item), Json::Object(items)) => {
                let item = |(name, json): (&String, &Json)| {
                    let value = item.from_json(json).map_err(|error| error.within_name(name))?;
                    Ok((name.clone(), value))
                };
                Some(Value::Map(items.iter().map(item).collect::<Result<_, _>>()?))
            }
            _ => None,
        };
        value.ok_or_else(|| RecordError::Mistyped {
            field: String::new(),
            expected: self.in_json(),
            found: describe(json),
        })
    }

    /// The plain text read as a value of this type, as on a command line: text as it stands, numbers and `true` or
    /// `false` as in JSON, bytes as base64, `null` for a missing optional value. Lists and maps are read as JSON; so
    /// is an optional string that starts with a quote, which makes the text `null` expressible.
    ///
    /// # Errors
    /// [`RecordError::Mistyped`] if the text is no value of this type.
    pub fn from_text(&self, text: &str) -> Result<Value, RecordError> {
        match self {
            Self::String | Self::Bytes => self.from_json(&Json::from(text)),
            Self::Optional(_) if text == "null" => Ok(Value::Null),
            Self::Optional(inner) if !text.starts_with('"') => inner.from_text(text),
            _ => match read_json(text.as_bytes()) {
                Ok(json) => self.from_json(&json),
                Err(_) if is_integer(text) => Err(RecordError::Mistyped {
                    field: String::new(),
                    expected: self.in_json(),
                    found: format!("the number {}", shortened(text)),
                }),
                Err(_) => self.from_json(&Json::from(text)),
            },
        }
    }

    fn in_json(&self) -> String {
        match self {
            Self::Bytes => "bytes (a base64 string)".to_owned(),
            Self::U64 => "u64 (an integer from 0 to 18446744073709551615)".to_owned(),
            Self::I64 => "i64 (an integer from -9223372036854775808 to 9223372036854775807)".to_owned(),
            Self::F64 => "f64 (a finite number)".to_owned(),
            _ => self.to_string(),
        }
    }
}

fn is_integer(text: &str) -> bool {
    let digits = text.strip_prefix('-').unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// A number with a fraction or an exponent is the nearest float; an integer is exact, or refused.
fn float(number: &Number) -> Result<f64, RecordError> {
    let integer = number.as_u64().map(i128::from).or_else(|| number.as_i64().map(i128::from));
    let float = integer.map_or_else(|| number.as_f64(), exact_f64);
    float.ok_or_else(|| RecordError::Inexact {
        field: String::new(),
        found: number.to_string(),
        nearest: number.as_f64().map_or_else(String::new, |nearest| format!("{nearest:?}")),
    })
}

pub(crate) const fn kind_name(json: &Json) -> &'static str {
    match json {
        Json::Null => "null",
        Json::Bool(_) => "a boolean",
        Json::Number(_) => "a number",
        Json::String(_) => "a string",
        Json::Array(_) => "an array",
        Json::Object(_) => "an object",
    }
}

/// Numbers are shown, since it is their range that is most often wrong; other content is not.
pub(crate) fn describe(json: &Json) -> String {
    match json {
        Json::Number(number) => format!("the number {number}"),
        _ => kind_name(json).to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;
    use crate::testing;

    fn shape() -> RecordShape {
        let fields = [
            "name string",
            "seq u64",
            "delta i64",
            "ratio f64",
            "payload bytes",
            "note string?",
            "tags list<string>",
            "counts map<u64>",
            "on bool",
        ];
        RecordShape::new(
            1,
            fields
                .map(|field| field.split_once(' ').unwrap())
                .map(|(name, text)| (name, text.parse().unwrap())),
        )
    }

    fn record() -> Json {
        json!({
            "name": "a\"b", "seq": u64::MAX, "delta": i64::MIN, "ratio": -0.25, "payload": "AAH/", "note": null,
            "tags": ["x", ""], "counts": {"a": 1, "b": 0}, "on": true,
        })
    }

    #[test]
    fn a_record_goes_to_json_and_back_with_its_fields_in_order() {
        let bytes = shape().from_json(&record()).unwrap();
        let json = shape().to_json(&bytes).unwrap();
        assert_eq!(json.to_string(), record().to_string());
        assert_eq!(shape().decode_field(&bytes, "payload").unwrap(), Value::Bytes(vec![0, 1, 255]));
    }

    #[test]
    fn errors_say_what_is_missing_unknown_or_mistyped() {
        let message = |change: &dyn Fn(&mut serde_json::Map<String, Json>)| {
            let mut json = record();
            change(json.as_object_mut().unwrap());
            shape().from_json(&json).unwrap_err().to_string()
        };
        assert_eq!(message(&|o| drop(o.shift_remove("seq"))), "field `seq` is missing: expected u64");
        assert_eq!(
            message(&|o| drop(o.insert("sequence".into(), json!(1)))),
            "field `sequence` is unknown: the table's fields are name, seq, delta, ratio, payload, note, tags, counts, on"
        );
        assert_eq!(
            message(&|o| drop(o.insert("seq".into(), json!(-1)))),
            "field `seq`: expected u64 (an integer from 0 to 18446744073709551615), found the number -1"
        );
        assert_eq!(
            message(&|o| drop(o.insert("tags".into(), json!(["a", 3])))),
            "field `tags[1]`: expected string, found the number 3"
        );
        assert_eq!(
            message(&|o| drop(o.insert("counts".into(), json!({"a": null})))),
            "field `counts.a`: expected u64 (an integer from 0 to 18446744073709551615), found null"
        );
        assert_eq!(
            message(&|o| drop(o.insert("payload".into(), json!("?")))),
            "field `payload`: expected bytes (a base64 string), found a string"
        );
        assert_eq!(
            message(&|o| drop(o.insert("name".into(), Json::Null))),
            "field `name`: expected string, found null"
        );
        assert!(shape().from_json(&json!([1])).unwrap_err().to_string().ends_with("found an array"));
    }

    #[test]
    fn optional_fields_may_be_left_out() {
        let mut json = record();
        json.as_object_mut().unwrap().shift_remove("note");
        assert_eq!(shape().from_json(&json).unwrap(), shape().from_json(&record()).unwrap());
    }

    #[test]
    fn floats_that_are_not_finite_are_refused() {
        let shape = RecordShape::new(1, [("ratios", FieldType::list(FieldType::F64))]);
        for value in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
            let values = [vec![Value::F64(value)].into()];
            let expected = format!(
                "field `ratios[0]`: {value} cannot be stored, floating-point fields hold finite numbers"
            );
            assert_eq!(shape.encode(&values).unwrap_err().to_string(), expected);
            let bytes = postcard::to_stdvec(&vec![value]).unwrap();
            assert_eq!(shape.to_json(&bytes).unwrap_err().to_string(), expected);
            assert!(Value::F64(value).to_json().is_err());
        }
    }

    #[test]
    fn an_integer_that_a_float_would_round_is_refused() {
        let read =
            |text: &str| FieldType::F64.from_text(text).map_err(|error| error.within("ratio").to_string());
        for exact in ["9007199254740992", "-9007199254740994", "18446744073709551616", "0"] {
            assert_eq!(read(exact), Ok(Value::F64(exact.parse().unwrap())), "{exact}");
        }
        assert_eq!(
            read("9007199254740993").unwrap_err(),
            "field `ratio`: f64 cannot hold 9007199254740993 exactly; give the field the type u64 or i64, or write \
             9007199254740992.0"
        );
        assert!(read("18446744073709551615").is_err() && read("-9007199254740993").is_err());
        assert!(read("9007199254740993.0").is_ok(), "who writes a fraction wants the nearest float");
    }

    #[test]
    fn plain_text_is_read_by_the_type_of_the_field() {
        let read = |field_type: &str, text: &str| field_type.parse::<FieldType>().unwrap().from_text(text);
        assert_eq!(read("string", "12").unwrap(), "12".into());
        assert_eq!(read("u64", "12").unwrap(), Value::U64(12));
        assert_eq!(read("f64", "12").unwrap(), Value::F64(12.0));
        assert_eq!(read("bool", "true").unwrap(), Value::Bool(true));
        assert_eq!(read("string?", "null").unwrap(), Value::Null);
        assert_eq!(read("string?", "\"null\"").unwrap(), "null".into());
        assert_eq!(read("string?", "abc").unwrap(), "abc".into());
        assert_eq!(read("list<u64>", "[1]").unwrap(), Value::List(vec![Value::U64(1)]));
        assert!(read("u64", "abc").is_err());
        let too_long = read("u64", "99999999999999999999999").unwrap_err().to_string();
        assert!(too_long.ends_with("found the number 99999999999999999999999"), "{too_long}");
        assert!(read("u64", "").is_err());
    }

    proptest! {
        #[test]
        fn every_value_survives_json_text((field_type, value) in testing::typed_value()) {
            let text = value.to_json().unwrap().to_string();
            let json: Json = serde_json::from_str(&text).unwrap();
            prop_assert_eq!(field_type.from_json(&json).unwrap(), value);
        }
    }
}
