//! A value of each type, which a refusal shows.

use serde_json::{Value as Json, json};
use tabularaft::schema::__private::LogicalType;

/// A larger example would not help, and that of nested arrays would fill the memory.
const EXAMPLE_PARTS_MAX: usize = 64;

/// The JSON form of a value. `None` if the value is large, or if only the Rust type knows a value, as for some tagged enums.
pub(super) fn example(of: &LogicalType) -> Option<Json> {
    let of = of.required();
    if parts(of) > EXAMPLE_PARTS_MAX {
        return None;
    }
    match of {
        LogicalType::List(item) | LogicalType::Set(item) => Some(json!([example(item)?])),
        LogicalType::Array(item, length) => Some(vec![example(item)?; *length].into()),
        LogicalType::Tuple(items) => items.iter().map(example).collect(),
        LogicalType::Struct(fields) => {
            fields.iter().map(|field| Some((field.name.clone(), example(&field.of)?))).collect()
        }
        LogicalType::Map(key, item) if key.is_one_word() => {
            Some(json!({ example_text(key)?: example(item)? }))
        }
        LogicalType::Map(key, item) => Some(json!([[example(key)?, example(item)?]])),
        LogicalType::Enum(variants) => variants.iter().find_map(|variant| {
            let has_data = variant.of != LogicalType::unit();
            Some(if has_data {
                json!({ variant.name.clone(): example(&variant.of)? })
            } else {
                json!(variant.name)
            })
        }),
        _ => {
            let value = typical_text(of).map_or_else(|| of.zero(), |text| of.parse_text(text));
            of.to_json(&value.ok()?).ok().filter(|json| !json.is_null())
        }
    }
}

fn parts(of: &LogicalType) -> usize {
    match of.required() {
        LogicalType::Array(item, length) => parts(item).saturating_mul(*length).max(*length),
        LogicalType::ByteArray(length) => *length,
        LogicalType::List(item) | LogicalType::Set(item) => parts(item),
        LogicalType::Map(key, item) => parts(key).saturating_add(parts(item)),
        LogicalType::Tuple(items) => items.iter().map(parts).fold(0, usize::saturating_add),
        LogicalType::Struct(fields) => {
            fields.iter().map(|field| parts(&field.of)).fold(0, usize::saturating_add)
        }
        LogicalType::Enum(variants) => variants.first().map_or(1, |variant| parts(&variant.of)),
        _ => 1,
    }
}

/// The value of [`example`] as plain text.
pub(super) fn example_text(of: &LogicalType) -> Option<String> {
    let of = of.required();
    of.to_text(&of.parse_json(&example(of)?).ok()?).ok()
}

const fn typical_text(of: &LogicalType) -> Option<&'static str> {
    Some(match of {
        LogicalType::Bool => "true",
        LogicalType::Integer(_) => "42",
        LogicalType::F32 | LogicalType::F64 => "1234.5",
        LogicalType::Char => "a",
        LogicalType::String => "text",
        LogicalType::NodeName => "name@host",
        LogicalType::TableName => "user",
        LogicalType::Bytes => "AP8=",
        LogicalType::Uuid => "67e55044-10b1-426f-9247-bb680e5fe0c8",
        LogicalType::Timestamp | LogicalType::SystemTime => "2026-03-01T12:00:00Z",
        LogicalType::Date => "2026-03-01",
        LogicalType::Duration => "90s",
        LogicalType::Ip | LogicalType::Ipv4 => "10.0.0.1",
        LogicalType::Ipv6 => "2001:db8::1",
        LogicalType::SocketAddr => "10.0.0.1:80",
        LogicalType::Json => "[1]",
        _ => return None,
    })
}
