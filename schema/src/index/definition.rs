//! Definitions of secondary indexes.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A secondary index: finds records by values other than their key.
///
/// ```
/// use tabularaft_schema::{IndexDef, IndexOn};
///
/// let by_tag = IndexDef::new("by_tag", IndexOn::Each("tags".into()));
/// let json = serde_json::to_string(&by_tag).unwrap();
/// assert_eq!(json, r#"{"name":"by_tag","each":"tags","unique":false}"#);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct IndexDef {
    /// The name of the index, unique in its table; by default that of the field.
    pub name: String,
    /// What the index is over.
    pub on: IndexOn,
    /// Whether at most one record may have any one indexed value. Any number of records may lack an optional value.
    pub unique: bool,
    /// For a unique index over several fields: whether any number of records may have a value with a `None` in it, as in SQL.
    /// Otherwise `None` counts as a value there. It needs feature level 7.
    pub nulls_distinct: bool,
}

/// What a secondary index is over.
// Persistent: the order of the variants is their tag. Add at the end, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum IndexOn {
    /// The value of this field; a record has one entry.
    Field(String),
    /// The elements of this list; a record has an entry for each distinct one.
    Each(String),
    /// What the registered function of this name makes of a record: any number of values.
    Function(String),
    /// The values of several fields together, in this order, or of one inside a field. Each is named by its path, such
    /// as `home.city`.
    Fields(Vec<String>),
}

impl IndexDef {
    /// An index that is not unique.
    pub fn new(name: impl Into<String>, on: IndexOn) -> Self {
        Self { name: name.into(), on, unique: false, nulls_distinct: false }
    }

    /// An index over the value of a field, named as the field.
    pub fn on_field(field: impl Into<String>) -> Self {
        let field = field.into();
        Self::new(field.clone(), IndexOn::Field(field))
    }

    /// The same index, with at most one record for any one value.
    #[must_use]
    pub fn unique(self) -> Self {
        Self { unique: true, ..self }
    }

    /// How much it forbids: nothing, equal values without a `None`, or all equal values.
    pub(crate) const fn strictness(&self) -> u8 {
        match (self.unique, self.nulls_distinct) {
            (false, _) => 0,
            (true, true) => 1,
            (true, false) => 2,
        }
    }

    /// Whether the index's entries may be kept on disk. A function may be another one after a restart, so its values
    /// are never stored.
    #[doc(hidden)]
    #[must_use]
    pub fn can_be_stored(&self) -> bool {
        !matches!(self.on, IndexOn::Function(_))
    }
}

impl IndexOn {
    /// The indexed field; `None` if a function computes the values, or if it is over paths.
    #[must_use]
    pub fn field(&self) -> Option<&str> {
        match self {
            Self::Field(field) | Self::Each(field) => Some(field),
            Self::Function(_) | Self::Fields(_) => None,
        }
    }

    /// The paths of the indexed fields.
    #[doc(hidden)]
    #[must_use]
    pub fn paths(&self) -> &[String] {
        match self {
            Self::Field(field) | Self::Each(field) => std::slice::from_ref(field),
            Self::Function(_) => &[],
            Self::Fields(paths) => paths,
        }
    }
}

impl std::fmt::Display for IndexOn {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Field(field) => f.write_str(field),
            Self::Each(field) => write!(f, "each of {field}"),
            Self::Function(function) => write!(f, "function {function}"),
            Self::Fields(paths) => write!(f, "fields {}", paths.join(", ")),
        }
    }
}

// Persistent: the fields and their order are the binary encoding. Never change.
#[derive(Serialize, Deserialize)]
struct Binary<S, O> {
    name: S,
    on: O,
    /// 0: not unique, 1: unique, 2: unique with `nulls_distinct`. Below feature level 7 it is a `bool`, which has the same bytes.
    uniqueness: u8,
}

/// In JSON, what the index is over is the property `field`, `each`, `function` or `fields`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Json {
    name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    each: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    function: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    fields: Option<Vec<String>>,
    #[serde(default)]
    unique: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    nulls_distinct: bool,
}

impl Serialize for IndexDef {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { name, on, unique, nulls_distinct } = self;
        if !serializer.is_human_readable() {
            return Binary { name, on, uniqueness: u8::from(*unique) + u8::from(*unique && *nulls_distinct) }
                .serialize(serializer);
        }
        let mut json = Json {
            name: name.clone(),
            field: None,
            each: None,
            function: None,
            fields: None,
            unique: *unique,
            nulls_distinct: *nulls_distinct,
        };
        match on.clone() {
            IndexOn::Field(field) => json.field = Some(field),
            IndexOn::Each(field) => json.each = Some(field),
            IndexOn::Function(function) => json.function = Some(function),
            IndexOn::Fields(paths) => json.fields = Some(paths),
        }
        json.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for IndexDef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if !deserializer.is_human_readable() {
            let Binary { name, on, uniqueness: uniqueness @ 0..=2 } = Binary::deserialize(deserializer)?
            else {
                return Err(D::Error::custom("an index has an option of a newer release"));
            };
            return Ok(Self { name, on, unique: uniqueness > 0, nulls_distinct: uniqueness == 2 });
        }
        let Json { name, field, each, function, fields, unique, nulls_distinct } =
            Json::deserialize(deserializer)?;
        let on = match (field, each, function, fields) {
            (Some(field), None, None, None) => IndexOn::Field(field),
            (None, Some(field), None, None) => IndexOn::Each(field),
            (None, None, Some(function), None) => IndexOn::Function(function),
            (None, None, None, Some(paths)) => IndexOn::Fields(paths),
            _ => {
                let problem =
                    format!("secondary index `{name}`: give one of field, each or function, or fields");
                return Err(D::Error::custom(problem));
            }
        };
        Ok(Self { name, on, unique, nulls_distinct: unique && nulls_distinct })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_keeps_its_binary_form_and_goes_to_json_and_back() {
        let golden: [(IndexDef, &[u8]); 3] = [
            (IndexDef::on_field("a").unique(), b"\x01a\x00\x01a\x01"),
            (IndexDef::new("i", IndexOn::Each("a".into())), b"\x01i\x01\x01a\x00"),
            (IndexDef::new("i", IndexOn::Function("f".into())), b"\x01i\x02\x01f\x00"),
        ];
        for (index, bytes) in golden {
            assert_eq!(postcard::to_stdvec(&index).unwrap(), bytes);
            assert_eq!(postcard::from_bytes::<IndexDef>(bytes).unwrap(), index);
            let json = serde_json::to_string(&index).unwrap();
            assert_eq!(serde_json::from_str::<IndexDef>(&json).unwrap(), index);
        }
    }

    #[test]
    fn json_that_names_no_or_two_things_to_index_is_refused() {
        for json in [r#"{"name":"i"}"#, r#"{"name":"i","field":"a","each":"b"}"#] {
            let error = serde_json::from_str::<IndexDef>(json).unwrap_err().to_string();
            assert!(error.contains("secondary index `i`: give one of"), "{error}");
        }
    }
}
