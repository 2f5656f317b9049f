//! JSON Merge Patch (RFC 7396) of a record. The merge works on text, so it rounds no number, and it follows the record's type, so
//! that two names of one field, or two variants of one enum, never end up side by side.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::integers::{Integers, MARKER};
use super::read::Encoder;
use super::split::{JsonFault, each_member};
use crate::error::RecordError;
use crate::layout::table_layout::Layout;
use crate::logical::logical_type::{LogicalType, Named};
use crate::logical::marks::Mark;
use crate::logical::tagged::Tagged;
use crate::record::value_codec::{self, Reader};

/// As deep as `serde_json` reads a value.
const DEPTH_MAX: usize = 128;
const NULL: &str = "null";

/// The text of each member of an object, by its name.
type Members<'t> = BTreeMap<String, Cow<'t, str>>;

#[doc(hidden)]
impl Layout {
    /// The record after a merge patch, which is a [`checked_text`](super::checked_text). Fields that the patch does not name keep
    /// their stored values. The others are read as by [`from_json_text`](Self::from_json_text).
    pub fn patched(&self, record: &[u8], patch: &str, bytes_max: usize) -> Result<Vec<u8>, JsonFault> {
        if !patch.starts_with('{') {
            // Such a patch replaces the whole record, by something that is no record.
            return self.from_json_text(patch, bytes_max);
        }
        self.patch_fields(record, patch, bytes_max).map_err(|fault| fault.within(RecordError::at_top))
    }

    fn patch_fields(&self, record: &[u8], patch: &str, bytes_max: usize) -> Result<Vec<u8>, JsonFault> {
        let merge = Merge { bytes_max, depth: 0, is_in_tagged: false, has_new_variant: false };
        let object = Object::Fields(self.fields().into());
        let changes = merge.members(&object, patch)?;
        let named: Vec<String> = changes.keys().cloned().collect();
        let before = self.to_json_text(record, Integers::Number)?;
        let after = merge.apply(&object, merge.members(&object, &before)?, changes)?;

        let mut values = self.values(record)?;
        for (field, value) in self.fields().iter().zip(&mut values) {
            if named.binary_search(&field.name).is_ok() {
                let only = object_text(after.get_key_value(&field.name));
                let encoded = Encoder { bytes_max }.fields(std::slice::from_ref(field), &only)?;
                *value = value_codec::decode(&mut Reader::new(&encoded), &field.of.stored())?;
            }
        }
        Ok(self.encode(&values)?)
    }
}

/// What the members of a JSON object mean.
enum Object<'l> {
    Fields(Cow<'l, [Named]>),
    Variants(&'l [Named]),
    Entries { key: &'l LogicalType, item: &'l LogicalType },
    Untyped,
}

impl<'l> Object<'l> {
    fn of(of: &'l LogicalType) -> Self {
        match of {
            LogicalType::Struct(fields) => Self::Fields(fields.as_slice().into()),
            LogicalType::Enum(variants) => Self::Variants(variants),
            LogicalType::Map(key, item) => Self::Entries { key, item },
            _ => Self::Untyped,
        }
    }

    /// The tag of a tagged enum, and the data of this variant.
    fn of_variant(tagged: &Tagged, variant: &Named) -> Self {
        let mut fields = match (&tagged.content, &variant.of) {
            (_, of) if of.is_unit() => Vec::new(),
            (Some(content), of) => vec![Named::new(content, of.clone())],
            (None, LogicalType::Struct(fields)) => fields.clone(),
            (None, _) => return Self::Untyped,
        };
        fields.push(Named::new(&tagged.tag, LogicalType::String));
        Self::Fields(fields.into())
    }

    /// The field or variant that has this name or alias.
    fn named(&self, name: &str) -> Option<&Named> {
        let all: &[Named] = match self {
            Self::Fields(fields) => fields,
            Self::Variants(variants) => variants,
            Self::Entries { .. } | Self::Untyped => return None,
        };
        all.get(Named::position(all, name)?)
    }

    fn type_of(&self, name: &str) -> &LogicalType {
        match self {
            Self::Entries { item, .. } => item,
            _ => self.named(name).map_or(&LogicalType::Json, |named| &named.of),
        }
    }

    fn requires(&self, name: &str) -> bool {
        let is_required = |field: &Named| field.default.is_none() && !field.is(Mark::Omitted);
        matches!(self, Self::Fields(_)) && self.named(name).is_some_and(is_required)
    }

    /// Whether a patch with these `changes` removes the member. `null` is a value instead where the member must stay and can be null.
    fn loses(&self, name: &str, changes: &Members<'_>) -> bool {
        let can_be_null = |named: &Named| matches!(named.of, LogicalType::Optional(_) | LogicalType::Json);
        let keeps_null = match self {
            Self::Fields(_) => {
                self.named(name).is_some_and(|field| can_be_null(field) && !field.is(Mark::Omitted))
            }
            Self::Variants(_) => changes.len() == 1 && self.named(name).is_some_and(can_be_null),
            Self::Entries { .. } | Self::Untyped => false,
        };
        !keeps_null && changes.get(name).is_some_and(|change| change == NULL)
    }
}

/// One level of a merge.
#[derive(Clone, Copy)]
struct Merge {
    bytes_max: usize,
    depth: usize,
    /// The JSON here is in serde's forms.
    is_in_tagged: bool,
    /// The patch gives the enclosing tagged enum another variant, so the fields of only the former variant go.
    has_new_variant: bool,
}

impl Merge {
    /// The text of a value after its patch.
    fn value(mut self, of: &LogicalType, before: Option<&str>, patch: &str) -> Result<String, JsonFault> {
        if !patch.starts_with('{') {
            return Ok(patch.to_owned());
        }
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(refused(format!("the patch has more than {DEPTH_MAX} levels of objects")));
        }

        let before = before.filter(|text| text.starts_with('{')).unwrap_or("{}");
        let object = match of.required() {
            LogicalType::Tagged(tagged) => self.enter_tagged(tagged, before, patch)?,
            other => Object::of(other),
        };
        let changes = self.members(&object, patch)?;
        if matches!(object, Object::Untyped) && changes.len() == 1 && changes.contains_key(MARKER) {
            return Ok(patch.to_owned());
        }
        Ok(object_text(&self.apply(&object, self.members(&object, before)?, changes)?))
    }

    /// The members that the variant after the patch has.
    fn enter_tagged(
        &mut self,
        tagged: &Tagged,
        before: &str,
        patch: &str,
    ) -> Result<Object<'static>, JsonFault> {
        let variants = Object::of(&tagged.variants);
        let former = self.members(&Object::Untyped, before)?.remove(&tagged.tag);
        let given = self.members(&Object::Untyped, patch)?.remove(&tagged.tag);
        let [variant, former] = [given.or_else(|| former.clone()), former]
            .map(|tag| variants.named(&serde_json::from_str::<String>(&tag?).ok()?));

        self.is_in_tagged = true;
        self.has_new_variant |= variant != former;
        Ok(variant.map_or(Object::Untyped, |variant| Object::of_variant(tagged, variant)))
    }

    fn apply<'t>(
        self,
        object: &Object<'_>,
        mut members: Members<'t>,
        changes: Members<'_>,
    ) -> Result<Members<'t>, JsonFault> {
        match object {
            Object::Variants(_) if changes.keys().any(|name| !object.loses(name, &changes)) => {
                members.retain(|name, _| changes.contains_key(name));
            }
            Object::Fields(_) if self.has_new_variant => {
                members.retain(|name, _| object.named(name).is_some())
            }
            _ => {}
        }

        for (name, change) in &changes {
            let before = members.remove(name);
            let is_removed = object.loses(name, &changes);
            // A patch that gives a new variant may also remove the fields of the former one.
            let is_expected = before.is_some() || (is_removed && self.has_new_variant);
            if let Object::Fields(fields) = object
                && object.named(name).is_none()
                && !is_expected
            {
                let unknown = RecordError::UnknownField { field: String::new(), known: Named::names(fields) };
                return Err(unknown.within_name(name).into());
            }
            if is_removed && object.requires(name) {
                let problem = "it is required, so null cannot remove it; give a value, or leave the field out of the patch";
                return Err(refused(problem.to_owned()).within(|error| error.within_name(name)));
            }
            if !is_removed {
                let after = self.value(object.type_of(name), before.as_deref(), change);
                let after = after.map_err(|fault| fault.within(|error| error.within_name(name)))?;
                members.insert(name.clone(), after.into());
            }
        }
        Ok(members)
    }

    /// The members of an object, under the names that a read shows.
    fn members<'t>(self, object: &Object<'_>, text: &'t str) -> Result<Members<'t>, JsonFault> {
        let mut members = Members::new();
        each_member(text, &mut |name, value| {
            let named = |error: RecordError| error.within_name(name);
            let shown = match object {
                Object::Entries { key, .. } if key.is_one_word() && !self.is_in_tagged => {
                    key.parse_text(name).and_then(|parsed| key.to_text(&parsed)).map_err(named)?
                }
                _ => object.named(name).map_or(name, |field| field.name.as_str()).to_owned(),
            };
            if members.insert(shown, value.into()).is_some() {
                return Err(refused("it is given twice, perhaps under another name".to_owned()).within(named));
            }
            // No record within the limit has so many members.
            match members.len() > self.bytes_max {
                true => Err(JsonFault::TooLarge),
                false => Ok(()),
            }
        })?;
        Ok(members)
    }
}

fn refused(problem: String) -> JsonFault {
    RecordError::Refused { field: String::new(), problem }.into()
}

fn object_text<'m>(members: impl IntoIterator<Item = (&'m String, &'m Cow<'m, str>)>) -> String {
    let mut text = String::from("{");
    for (place, (name, value)) in members.into_iter().enumerate() {
        let comma = if place == 0 { "" } else { "," };
        text.extend([comma, &serde_json::Value::from(name.as_str()).to_string(), ":", value]);
    }
    text + "}"
}
