//! The logical types, and the field type that stores each of them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::integer::Integer;
use super::marks::Mark;
use super::tagged::Tagged;
use crate::record::field_type::FieldType;

/// What the values of a field mean. `docs/reference/records.md` has the stored form and the JSON form of each type.
// Persistent: a type is stored as JSON, by these names. Add names, never change or reuse them.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(remote = "Self", rename_all = "kebab-case")]
#[non_exhaustive]
#[expect(missing_docs, reason = "the reference describes each type")]
pub enum LogicalType {
    Bool,
    #[serde(skip)]
    Integer(Integer),
    F32,
    F64,
    Char,
    String,
    NodeName,
    TableName,
    Position,
    Bytes,
    ByteArray(usize),
    Uuid,
    Timestamp,
    /// A timestamp that is not before 1970.
    SystemTime,
    Duration,
    Ip,
    Ipv4,
    Ipv6,
    SocketAddr,
    Json,
    Optional(Box<Self>),
    List(Box<Self>),
    Set(Box<Self>),
    Array(Box<Self>, usize),
    Map(Box<Self>, Box<Self>),
    Tuple(Vec<Self>),
    Struct(Vec<Named>),
    Enum(Vec<Named>),
    /// JSON whose structure is known. Since feature level 3.
    Tagged(Box<Tagged>),
    /// A day of the years 0 to 9999, as the text `2026-03-01`. Since feature level 3.
    Date,
}

/// A field of a record or of a struct, or a variant of an enum with the type of its data.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Named {
    /// Its name.
    pub name: String,
    /// Its type; the empty tuple for a variant without data.
    #[serde(rename = "type", default = "LogicalType::unit", skip_serializing_if = "LogicalType::is_unit")]
    pub of: LogicalType,
    /// Other names that mean it, such as former ones.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The value of a field that is not given.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "null_too")]
    pub default: Option<Json>,
    /// Since feature level 3.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub marks: BTreeSet<Mark>,
}

fn null_too<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Json>, D::Error> {
    Json::deserialize(deserializer).map(Some)
}

impl Named {
    /// A field or variant without aliases and without a default.
    pub fn new(name: impl Into<String>, of: LogicalType) -> Self {
        Self { name: name.into(), of, aliases: Vec::new(), default: None, marks: BTreeSet::new() }
    }

    /// The same, with this mark if `holds`.
    #[must_use]
    pub fn marked(mut self, mark: Mark, holds: bool) -> Self {
        self.marks.extend(holds.then_some(mark));
        self
    }

    pub(crate) fn is(&self, mark: Mark) -> bool {
        self.marks.contains(&mark)
    }

    /// As [`counterpart`](Self::counterpart), or else the variant that stands for all others.
    pub(crate) fn read_as<'o>(&self, siblings: &[Self], others: &'o [Self]) -> Option<(usize, &'o Self)> {
        let other = || others.iter().enumerate().find(|(_, variant)| variant.is(Mark::Other));
        self.counterpart(siblings, others).or_else(other)
    }

    /// The place of the one that has this name, or else this alias.
    pub(crate) fn position(all: &[Self], name: &str) -> Option<usize> {
        let by_alias = || all.iter().position(|named| named.has_alias(name));
        all.iter().position(|named| named.name == name).or_else(by_alias)
    }

    /// The one of `others` that is this one in another version of the type, with its place. A name counts before an
    /// alias, so one that has the name of a sibling belongs to that sibling.
    pub(crate) fn counterpart<'o>(&self, siblings: &[Self], others: &'o [Self]) -> Option<(usize, &'o Self)> {
        let is_renamed = |other: &Self| {
            (self.has_alias(&other.name) || other.has_alias(&self.name))
                && siblings.iter().all(|sibling| sibling.name != other.name)
        };
        let by_name = others.iter().enumerate().find(|(_, other)| other.name == self.name);
        by_name.or_else(|| others.iter().enumerate().find(|(_, other)| is_renamed(other)))
    }

    /// The same fields without the ranges of those that a shape alone can store.
    pub(crate) fn without_ranges(all: &[Self]) -> Vec<Self> {
        all.iter()
            .map(|field| Self {
                of: if field.of.is_plain() { field.of.widest() } else { field.of.clone() },
                ..field.clone()
            })
            .collect()
    }

    /// Whether JSON may use this name too.
    #[must_use]
    pub fn has_alias(&self, name: &str) -> bool {
        self.aliases.iter().any(|alias| alias == name)
    }

    /// Whether records that were written without this field have a value for it.
    pub(crate) fn may_be_new(&self) -> bool {
        use LogicalType::{List, Map, Optional, Set};
        self.default.is_some()
            || self.is(Mark::Omitted)
            || matches!(self.of, Optional(_) | List(_) | Set(_) | Map(..))
    }

    pub(crate) fn names(all: &[Self]) -> String {
        all.iter().map(|named| named.name.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// As [`LogicalType::widest`], of each one.
    pub(crate) fn widest(all: &[Self]) -> Vec<Self> {
        all.iter().map(|named| Self::new(named.name.as_str(), named.of.widest())).collect()
    }
}

impl LogicalType {
    /// The deepest nesting of a type.
    pub const DEPTH_MAX: usize = 16;

    /// The empty tuple.
    #[must_use]
    pub const fn unit() -> Self {
        Self::Tuple(Vec::new())
    }

    pub(crate) const fn is_unit(&self) -> bool {
        matches!(self, Self::Tuple(items) if items.is_empty())
    }

    /// The type that means no more than its field type.
    #[must_use]
    pub fn plain(stored: &FieldType) -> Self {
        match stored {
            FieldType::Bool => Self::Bool,
            FieldType::U64 => Self::Integer(Integer::U64),
            FieldType::I64 => Self::Integer(Integer::I64),
            FieldType::F64 => Self::F64,
            FieldType::String => Self::String,
            FieldType::Bytes => Self::Bytes,
            FieldType::Optional(inner) => Self::Optional(Self::plain(inner).into()),
            FieldType::List(item) => Self::List(Self::plain(item).into()),
            FieldType::Map(item) => Self::Map(Self::String.into(), Self::plain(item).into()),
        }
    }

    /// The field type that stores the values.
    #[must_use]
    pub fn stored(&self) -> FieldType {
        match self {
            Self::Bool => FieldType::Bool,
            Self::Integer(integer) => integer.stored(),
            Self::F32 | Self::F64 => FieldType::F64,
            Self::Char
            | Self::String
            | Self::NodeName
            | Self::TableName
            | Self::Position
            | Self::Date
            | Self::Json
            | Self::Tagged(_) => FieldType::String,
            Self::Optional(inner) => FieldType::optional(inner.stored()),
            Self::List(item) | Self::Set(item) | Self::Array(item, _) => FieldType::list(item.stored()),
            Self::Map(key, item) if key.is_stored_as_text() => FieldType::map(item.stored()),
            Self::Map(..) => FieldType::list(FieldType::Bytes),
            Self::Enum(_) if self.is_unit_enum() => FieldType::U64,
            _ => FieldType::Bytes,
        }
    }

    pub(crate) fn is_stored_as_text(&self) -> bool {
        self.stored() == FieldType::String
    }

    pub(crate) fn is_unit_enum(&self) -> bool {
        matches!(self, Self::Enum(variants) if variants.iter().all(|variant| variant.of.is_unit()))
    }

    /// The type without `?`.
    #[must_use]
    pub fn required(&self) -> &Self {
        match self {
            Self::Optional(inner) => inner,
            other => other,
        }
    }

    /// The type of the items of a list, set or array.
    #[must_use]
    pub fn item(&self) -> Option<&Self> {
        match self {
            Self::List(item) | Self::Set(item) | Self::Array(item, _) => Some(item),
            _ => None,
        }
    }

    /// The type without ranges, aliases and defaults. Types that are equal here have the same bytes for a value.
    pub(crate) fn widest(&self) -> Self {
        let of = |inner: &Self| Box::new(inner.widest());
        match self {
            Self::Integer(integer) => Self::Integer(integer.widest()),
            Self::F32 => Self::F64,
            Self::Char | Self::NodeName | Self::TableName | Self::Position | Self::Date => Self::String,
            Self::ByteArray(_) => Self::Bytes,
            Self::SystemTime => Self::Timestamp,
            Self::Ipv4 | Self::Ipv6 => Self::Ip,
            Self::Optional(inner) => Self::Optional(of(inner)),
            Self::List(item) => Self::List(of(item)),
            Self::Set(item) => Self::Set(of(item)),
            Self::Array(item, length) => Self::Array(of(item), *length),
            Self::Map(key, item) => Self::Map(of(key), of(item)),
            Self::Tuple(items) => Self::Tuple(items.iter().map(Self::widest).collect()),
            Self::Struct(fields) => Self::Struct(Named::widest(fields)),
            Self::Enum(variants) => Self::Enum(Named::widest(variants)),
            Self::Tagged(tagged) => tagged.with_variants(tagged.variants.widest()),
            other => other.clone(),
        }
    }

    /// The types directly inside this one.
    pub(crate) fn children(&self) -> Vec<&Self> {
        match self {
            Self::Optional(inner) | Self::List(inner) | Self::Set(inner) | Self::Array(inner, _) => {
                vec![inner]
            }
            Self::Map(key, item) => vec![key, item],
            Self::Tuple(items) => items.iter().collect(),
            Self::Struct(all) | Self::Enum(all) => all.iter().map(|named| &named.of).collect(),
            _ => Vec::new(),
        }
    }

    pub(crate) fn children_mut(&mut self) -> Vec<&mut Self> {
        match self {
            Self::Optional(inner) | Self::List(inner) | Self::Set(inner) | Self::Array(inner, _) => {
                vec![inner]
            }
            Self::Map(key, item) => vec![key, item],
            Self::Tuple(items) => items.iter_mut().collect(),
            Self::Struct(all) | Self::Enum(all) => all.iter_mut().map(|named| &mut named.of).collect(),
            _ => Vec::new(),
        }
    }

    /// Whether the values are stored as the JSON that serde writes.
    pub(crate) const fn is_json(&self) -> bool {
        matches!(self, Self::Json | Self::Tagged(_))
    }

    /// Whether the test holds for this type or for one inside it. A tagged enum is not looked into.
    pub(crate) fn has(&self, test: fn(&Self) -> bool) -> bool {
        test(self) || self.children().into_iter().any(|child| child.has(test))
    }

    /// Changes this type and then each one inside it, also in tagged enums.
    pub(crate) fn change_all(&mut self, change: &impl Fn(&mut Self)) {
        change(self);
        if let Self::Tagged(tagged) = self {
            tagged.variants.change_all(change);
        }
        self.children_mut().into_iter().for_each(|child| child.change_all(change));
    }

    /// The type as feature level 2 knows it.
    pub(crate) fn without_details(&self) -> Self {
        let mut bare = self.clone();
        bare.change_all(&|of| match of {
            Self::Tagged(_) => *of = Self::Json,
            Self::Date => *of = Self::String,
            Self::Struct(all) | Self::Enum(all) => all.iter_mut().for_each(|named| named.marks.clear()),
            _ => {}
        });
        bare
    }

    /// Whether it has a date outside of JSON.
    #[must_use]
    pub fn has_date(&self) -> bool {
        match self {
            Self::Date => true,
            Self::Tagged(_) => false,
            other => other.children().into_iter().any(Self::has_date),
        }
    }

    /// Whether stored values are in the order of what they mean.
    #[must_use]
    pub fn has_order(&self) -> bool {
        match self {
            Self::Enum(_) => self.is_unit_enum(),
            Self::Json | Self::Tagged(_) | Self::Tuple(_) | Self::Struct(_) => false,
            Self::Map(key, _) if !key.is_stored_as_text() => false,
            other => other.children().into_iter().all(Self::has_order),
        }
    }

    /// Whether every value of this type has the same key encoding as a value of `wider`.
    pub(crate) fn has_keys_of(&self, wider: &Self) -> bool {
        match (self, wider) {
            (Self::Optional(ours), Self::Optional(theirs)) => ours.has_keys_of(theirs),
            (Self::Enum(ours), Self::Enum(theirs)) => {
                let keeps_place = |(at, variant): (usize, &Named)| {
                    variant.counterpart(ours, theirs).is_some_and(|(place, _)| place == at)
                };
                wider.is_unit_enum() && ours.iter().enumerate().all(keeps_place)
            }
            _ => self.widest() == wider.widest(),
        }
    }

    /// Whether postcard writes the Rust types of this type as they are stored, and reads no wrong value into them.
    pub(crate) fn is_postcard(&self) -> bool {
        match self {
            Self::Integer(integer) => (16..=64).contains(&integer.bits),
            Self::Bool | Self::F64 | Self::Bytes | Self::Uuid => true,
            Self::String | Self::NodeName | Self::TableName | Self::Position | Self::Date => true,
            Self::Optional(inner) | Self::List(inner) | Self::Set(inner) => inner.is_postcard(),
            Self::Map(key, item) => key.is_stored_as_text() && key.is_postcard() && item.is_postcard(),
            other => other.is_unit_enum(),
        }
    }

    /// Checks the nesting, the names and the defaults of a type that lies `depth` deep.
    pub(crate) fn validate(&self, depth: usize) -> Result<(), String> {
        if depth > Self::DEPTH_MAX {
            return Err(format!("types nest at most {} deep", Self::DEPTH_MAX));
        }
        self.children().into_iter().try_for_each(|child| child.validate(depth + 1))?;
        self.stored().validate().map_err(|error| error.to_string())?;
        match self {
            Self::Enum(variants) if variants.is_empty() => Err("an enum needs a variant".to_owned()),
            Self::Array(_, length) | Self::ByteArray(length) if *length > ARRAY_ITEMS_MAX => {
                Err(format!("an array has at most {ARRAY_ITEMS_MAX} items"))
            }
            Self::Struct(all) | Self::Enum(all) => validate_names(all),
            Self::Tagged(tagged) => tagged.variants.validate(1),
            _ => Ok(()),
        }
    }
}

/// Serde has arrays up to 32 items; `serde_bytes` has longer ones.
const ARRAY_ITEMS_MAX: usize = 1_024;

pub(crate) fn validate_names(all: &[Named]) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    match all.iter().find(|named| !seen.insert(&named.name)) {
        Some(twice) => Err(format!("the name `{}` occurs twice", twice.name)),
        None => Ok(()),
    }
}
