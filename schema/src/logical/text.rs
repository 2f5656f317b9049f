//! Logical types as text, as on the command line: `uuid`, `set<u8>`, `struct<city:string,zip:u32?>`.

use std::fmt;
use std::str::FromStr;

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value as Json;

use super::integer::Integer;
use super::logical_type::{LogicalType, Named};
use crate::error::{InvalidFieldType, RecordError};

/// Persistent: add names, never change or reuse them.
static NAMES: [(&str, LogicalType); 20] = [
    ("bool", LogicalType::Bool),
    ("f32", LogicalType::F32),
    ("f64", LogicalType::F64),
    ("char", LogicalType::Char),
    ("string", LogicalType::String),
    ("node-name", LogicalType::NodeName),
    ("table-name", LogicalType::TableName),
    ("position", LogicalType::Position),
    ("date", LogicalType::Date),
    ("bytes", LogicalType::Bytes),
    ("uuid", LogicalType::Uuid),
    ("timestamp", LogicalType::Timestamp),
    ("system-time", LogicalType::SystemTime),
    ("duration", LogicalType::Duration),
    ("ip", LogicalType::Ip),
    ("ipv4", LogicalType::Ipv4),
    ("ipv6", LogicalType::Ipv6),
    ("socket-addr", LogicalType::SocketAddr),
    ("json", LogicalType::Json),
    ("unit", LogicalType::unit()),
];

const DEPTH_RULE: &str = "types nest at most 16 deep";
const SYNTAX_RULE: &str = "expected bool, u8 to u128, i8 to i128, f32, f64, string, bytes, uuid, timestamp, duration, ip or \
                           json, or TYPE? (optional), list<TYPE>, set<TYPE>, map<TYPE>, map<KEY,TYPE>, enum<a,b> or \
                           struct<a:TYPE,b:TYPE>; docs/reference/records.md has all types";

impl fmt::Display for LogicalType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((name, _)) = NAMES.iter().find(|(_, named)| named == self) {
            return f.write_str(name);
        }
        let named = |all: &[Named]| {
            let text = |one: &Named| match self {
                Self::Enum(_) if one.of.is_unit() => one.name.clone(),
                _ => format!("{}:{}", one.name, one.of),
            };
            all.iter().map(text).collect::<Vec<_>>().join(",")
        };
        match self {
            Self::Tagged(_) => Self::Json.fmt(f),
            Self::Integer(integer) => integer.fmt(f),
            Self::ByteArray(length) => write!(f, "bytes<{length}>"),
            Self::Optional(inner) => write!(f, "{inner}?"),
            Self::List(item) => write!(f, "list<{item}>"),
            Self::Set(item) => write!(f, "set<{item}>"),
            Self::Array(item, length) => write!(f, "array<{item},{length}>"),
            Self::Map(key, item) if **key == Self::String => write!(f, "map<{item}>"),
            Self::Map(key, item) => write!(f, "map<{key},{item}>"),
            Self::Struct(fields) => write!(f, "struct<{}>", named(fields)),
            Self::Enum(variants) => write!(f, "enum<{}>", named(variants)),
            tuple => {
                let items: Vec<String> = tuple.children().iter().map(ToString::to_string).collect();
                write!(f, "tuple<{}>", items.join(","))
            }
        }
    }
}

impl FromStr for LogicalType {
    type Err = InvalidFieldType;

    fn from_str(text: &str) -> Result<Self, InvalidFieldType> {
        parse(text, 1).map_err(|rule| InvalidFieldType::new(text, rule))
    }
}

fn parse(text: &str, depth: usize) -> Result<LogicalType, &'static str> {
    if depth > LogicalType::DEPTH_MAX {
        return Err(DEPTH_RULE);
    }
    let text = text.trim();
    let inner = |text: &str| parse(text, depth + 1);
    if let Some(required) = text.strip_suffix('?') {
        return Ok(LogicalType::Optional(inner(required)?.into()));
    }
    let Some((kind, within)) = text.strip_suffix('>').and_then(|text| text.split_once('<')) else {
        let named = NAMES.iter().find(|(name, _)| *name == text).map(|(_, named)| named.clone());
        return named.or_else(|| Integer::named(text).map(LogicalType::Integer)).ok_or(SYNTAX_RULE);
    };
    let length = |text: &str| text.trim().parse().map_err(|_| SYNTAX_RULE);
    let named = |text: &&str| match text.split_once(':').unwrap_or((text, "unit")) {
        (name, _) if name.trim().is_empty() => Err(SYNTAX_RULE),
        (name, of) => Ok(Named::new(name.trim(), inner(of)?)),
    };
    Ok(match (kind, arguments(within).as_slice()) {
        ("bytes", [count]) => LogicalType::ByteArray(length(count)?),
        ("list", [item]) => LogicalType::List(inner(item)?.into()),
        ("set", [item]) => LogicalType::Set(inner(item)?.into()),
        ("array", [item, count]) => LogicalType::Array(inner(item)?.into(), length(count)?),
        ("map", [item]) => LogicalType::Map(LogicalType::String.into(), inner(item)?.into()),
        ("map", [key, item]) => LogicalType::Map(inner(key)?.into(), inner(item)?.into()),
        ("tuple", items) => LogicalType::Tuple(items.iter().copied().map(inner).collect::<Result<_, _>>()?),
        ("struct", fields) => LogicalType::Struct(fields.iter().map(named).collect::<Result<_, _>>()?),
        ("enum", variants) => LogicalType::Enum(variants.iter().map(named).collect::<Result<_, _>>()?),
        _ => return Err(SYNTAX_RULE),
    })
}

/// Splits at the commas that are outside of angle brackets.
fn arguments(text: &str) -> Vec<&str> {
    let mut depth = 0_isize;
    let is_separator = |c: char| {
        depth += isize::from(c == '<') - isize::from(c == '>');
        c == ',' && depth == 0
    };
    text.split(is_separator).collect()
}

impl LogicalType {
    fn has_names(&self) -> bool {
        self.has(|of| matches!(of, Self::Struct(_) | Self::Enum(_) | Self::Tagged(_)))
    }

    /// The error for something that is no value of this type. `found` describes it, without its content.
    pub(crate) fn mistyped(&self, found: impl Into<String>) -> RecordError {
        let example = |form: &str| format!("{self} ({form})");
        let expected = match self {
            Self::Integer(integer) => example(&integer.range()),
            Self::F32 => example("a number that 32 bits hold"),
            Self::Char => example("a string of one character"),
            Self::NodeName => example("name@host"),
            Self::ByteArray(_) => example("a base64 string"),
            Self::Uuid => example("such as 67e55044-10b1-426f-9247-bb680e5fe0c8"),
            Self::Date => example("a day of the years 0 to 9999, such as 2026-03-01"),
            Self::Timestamp => example("RFC 3339 from the year 0 to 9999, such as 2026-03-01T12:00:00Z"),
            Self::SystemTime => example("RFC 3339 from the year 1970 to 9999, such as 2026-03-01T12:00:00Z"),
            Self::Duration => example("such as 1.5s, 250ms or 2h"),
            Self::SocketAddr => example("such as 10.0.0.1:80"),
            Self::Enum(variants) => format!("one of {}", Named::names(variants)),
            Self::Struct(fields) => format!("an object with the fields {}", Named::names(fields)),
            _ => self.to_string(),
        };
        RecordError::Mistyped { field: String::new(), expected, found: found.into() }
    }
}

/// In JSON a type is its text. Structs and enums are objects, because their text lacks aliases and defaults.
impl Serialize for LogicalType {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.has_names() { Self::serialize(self, serializer) } else { serializer.collect_str(self) }
    }
}

impl<'de> Deserialize<'de> for LogicalType {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Json::deserialize(deserializer)? {
            Json::String(text) => text.parse().map_err(D::Error::custom),
            object => Self::deserialize(object).map_err(D::Error::custom),
        }
    }
}
