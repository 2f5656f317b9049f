//! Enums with `#[serde(tag)]`. They are stored as serde's JSON, and their type describes its structure.
//!
//! Inside such a type, structs, enums, lists, tuples and maps mean what serde writes for them, and defaults are in serde's
//! form. All other values are taken as they are.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use super::logical_type::{LogicalType, Named};
use super::marks::Mark;

/// The structure of a tagged enum.
// Persistent, as JSON: add fields, never change one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tagged {
    /// The member that names the variant.
    pub(crate) tag: String,
    /// The member with the variant's data. Without one, the members of the data stand beside the tag.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) content: Option<String>,
    /// An enum.
    pub(crate) variants: LogicalType,
}

impl Tagged {
    pub(crate) fn with_variants(&self, variants: LogicalType) -> LogicalType {
        LogicalType::Tagged(Box::new(Self { tag: self.tag.clone(), content: self.content.clone(), variants }))
    }
}

impl LogicalType {
    /// The variants of an enum, with or without a tag.
    pub(super) fn variants(&self) -> Option<&[Named]> {
        match self {
            Self::Enum(variants) => Some(variants),
            Self::Tagged(tagged) => tagged.variants.variants(),
            _ => None,
        }
    }

    /// The variant in the JSON of an enum, and its data.
    pub(super) fn open_variant(&self, json: &Json) -> Option<(&Named, Option<Json>)> {
        let (name, data) = match (self, json) {
            (Self::Tagged(tagged), Json::Object(object)) => {
                let mut rest = object.clone();
                rest.shift_remove(&tagged.tag);
                let data = match &tagged.content {
                    Some(content) => rest.shift_remove(content),
                    None => Some(Json::Object(rest)),
                };
                (object.get(&tagged.tag)?.as_str()?, data)
            }
            (Self::Enum(_), Json::String(name)) => (name.as_str(), None),
            (Self::Enum(_), Json::Object(object)) if object.len() == 1 => {
                object.iter().next().map(|(name, data)| (name.as_str(), Some(data.clone())))?
            }
            _ => return None,
        };
        let variants = self.variants()?;
        Some((variants.get(Named::position(variants, name)?)?, data))
    }

    /// The reverse of [`open_variant`](Self::open_variant).
    pub(super) fn close_variant(&self, variant: &Named, data: Option<Json>) -> Json {
        let name = Json::from(variant.name.as_str());
        let Self::Tagged(tagged) = self else {
            return data.map_or(name, |data| Json::from_iter([(variant.name.clone(), data)]));
        };
        let mut object = match (&tagged.content, data) {
            (Some(content), Some(data)) => Map::from_iter([(content.clone(), data)]),
            (None, Some(Json::Object(members))) => members,
            _ => Map::new(),
        };
        object.insert(tagged.tag.clone(), name);
        Json::Object(object)
    }

    /// The [`zero`](Self::zero) as serde writes it; `None` if only the Rust type knows a value.
    pub(super) fn zero_json(&self) -> Option<Json> {
        match self {
            Self::Json | Self::Timestamp | Self::ByteArray(_) => None,
            Self::Duration => serde_json::to_value(std::time::Duration::ZERO).ok(),
            Self::SystemTime => serde_json::to_value(std::time::UNIX_EPOCH).ok(),
            Self::Integer(integer) => Some(u8::from(integer.nonzero).into()),
            Self::Bytes => Some(Json::Array(Vec::new())),
            _ if self.is_unit() => Some(Json::Null),
            Self::Array(item, length) => Some(vec![item.zero_json()?; *length].into()),
            Self::Tuple(items) => items.iter().map(Self::zero_json).collect(),
            Self::Struct(fields) => {
                fields.iter().map(|field| Some((&field.name, field.initial_json()?))).collect()
            }
            Self::Enum(_) | Self::Tagged(_) => self.variants()?.iter().find_map(|variant| {
                let data = if variant.of.is_unit() { None } else { Some(variant.of.zero_json()?) };
                Some(self.close_variant(variant, data))
            }),
            _ => self.to_json(&self.zero().ok()?).ok(),
        }
    }
}

impl Named {
    /// As [`initial`](Self::initial), inside a tagged enum.
    pub(super) fn initial_json(&self) -> Option<Json> {
        let null = self.is(Mark::AnyJson).then_some(Json::Null);
        self.default.clone().or(null).or_else(|| self.of.zero_json())
    }

    /// What it means if an object lacks this field, as far as the table knows.
    pub(super) fn if_absent(&self) -> Option<Json> {
        let is_null = matches!(self.of, LogicalType::Optional(_)) && !self.is(Mark::Varies);
        self.default.clone().or(is_null.then_some(Json::Null))
    }

    /// The member of an object that is this field.
    pub(super) fn member<'o>(&self, siblings: &[Self], object: &'o Map<String, Json>) -> Option<&'o Json> {
        let mut free = self.aliases.iter().filter(|alias| siblings.iter().all(|other| other.name != **alias));
        object.get(&self.name).or_else(|| free.find_map(|alias| object.get(alias)))
    }
}
