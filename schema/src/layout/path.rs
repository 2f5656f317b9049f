//! Paths to fields inside fields, such as `author.city`.

use std::borrow::Cow;

use super::table_layout::Layout;
use crate::error::RecordError;
use crate::logical::logical_type::{LogicalType, Named};
use crate::logical::marks::Mark;
use crate::record::value::Value;

/// A field of a record, or one inside it: a field of a struct, an item of a tuple by its number, or the data of a
/// variant by its name. Its value is missing where the path leads through a missing value or another variant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldPath {
    name: String,
    place: usize,
    /// Each type on the way, and the place of the next one in it.
    steps: Vec<(LogicalType, usize)>,
    of: LogicalType,
    /// Whether an open expansion has added one of its fields.
    pub(crate) is_added: bool,
}

impl FieldPath {
    /// The path by the present names of its fields.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The place in the record of the field with which it begins.
    #[must_use]
    pub const fn first_field(&self) -> usize {
        self.place
    }

    /// Whether the path is a field of the record itself.
    #[must_use]
    pub const fn is_whole_field(&self) -> bool {
        self.steps.is_empty()
    }

    /// The type of its values.
    #[must_use]
    pub const fn of(&self) -> &LogicalType {
        &self.of
    }

    /// The value at its end, given the value of the field with which it begins.
    ///
    /// # Errors
    /// [`RecordError`] if that is no value of the field.
    pub fn value<'v>(&self, first: &'v Value) -> Result<Cow<'v, Value>, RecordError> {
        let mut value = Cow::Borrowed(first);
        for (of, place) in &self.steps {
            let next = match of {
                _ if value.is_null() => break,
                LogicalType::Enum(variants) => {
                    let (variant, data) = of.variant_in(&value)?;
                    variants.get(*place).filter(|wanted| wanted.name == variant.name).map(|_| data)
                }
                _ => of.fields_in(&value)?.into_iter().nth(*place),
            };
            value = Cow::Owned(next.unwrap_or(Value::Null));
        }
        Ok(value)
    }

    /// The value of the field with which it begins, with another value at its end.
    ///
    /// # Errors
    /// [`RecordError`] if the path leads through a missing value or an enum.
    pub fn with_value(&self, first: &Value, end: Value) -> Result<Value, RecordError> {
        replaced(&self.steps, first, end).map_err(|error| error.within(&self.name))
    }

    /// Continues by the first name of `rest`, and returns what is left of that.
    fn step<'r>(&mut self, rest: &'r str, is_optional: &mut bool) -> Option<Option<&'r str>> {
        let of = self.of.required().clone();
        *is_optional |= of != self.of || matches!(of, LogicalType::Enum(_));
        let numbered = |(at, item): (usize, &LogicalType)| Named::new(at.to_string(), item.clone());
        let within = match &of {
            LogicalType::Struct(all) | LogicalType::Enum(all) => all.clone(),
            LogicalType::Tuple(items) => items.iter().enumerate().map(numbered).collect(),
            _ => return None,
        };
        let (place, next, rest) = first_of(&within, rest)?;
        self.name = format!("{}.{}", self.name, next.name);
        self.of = next.of.clone();
        self.is_added |= next.is(Mark::Added);
        self.steps.push((of, place));
        Some(rest)
    }
}

fn replaced(steps: &[(LogicalType, usize)], value: &Value, end: Value) -> Result<Value, RecordError> {
    let Some(((of, place), rest)) = steps.split_first() else { return Ok(end) };
    if matches!(of, LogicalType::Enum(_)) {
        return Err(of.mistyped("a struct"));
    }
    let mut fields = of.fields_in(value)?;
    if let Some(field) = fields.get_mut(*place) {
        *field = replaced(rest, field, end)?;
    }
    of.with_fields(&fields)
}

/// The field with which a path begins, and the rest of the path. A name may contain dots, so the longest one counts.
fn first_of<'n, 'p>(all: &'n [Named], path: &'p str) -> Option<(usize, &'n Named, Option<&'p str>)> {
    let ends = std::iter::once(path.len()).chain(path.rmatch_indices('.').map(|(at, _)| at));
    ends.into_iter().find_map(|end| {
        let place = Named::position(all, path.get(..end)?)?;
        Some((place, all.get(place)?, path.get(end + 1..)))
    })
}

impl Layout {
    /// The field at the end of a path.
    ///
    /// # Errors
    /// There is none; the text names the fields that there are.
    #[doc(hidden)]
    pub fn path(&self, text: &str) -> Result<FieldPath, String> {
        self.find_path(text).map_err(|missing| format!("there is {missing}"))
    }

    /// As [`path`](Self::path).
    ///
    /// # Errors
    /// The text is no sentence, and begins with "no field".
    #[doc(hidden)]
    pub fn find_path(&self, text: &str) -> Result<FieldPath, String> {
        let missing = |detail: String| format!("no field `{}`; {detail}", crate::error::shortened(text));
        let (place, field, mut rest) = first_of(self.fields(), text)
            .ok_or_else(|| missing(format!("the fields are {}", Named::names(self.fields()))))?;
        let mut path = FieldPath {
            name: field.name.clone(),
            place,
            steps: Vec::new(),
            of: field.of.clone(),
            is_added: field.is(Mark::Added),
        };
        let mut is_optional = false;
        while let Some(next) = rest {
            rest = path
                .step(next, &mut is_optional)
                .ok_or_else(|| missing(format!("`{}` is of type {}", path.name, path.of)))?;
        }
        if is_optional {
            path.of = LogicalType::Optional(path.of.required().clone().into());
        }
        Ok(path)
    }

    /// The same field as at a path of this layout, in another version of it, where it may have another name.
    #[doc(hidden)]
    #[must_use]
    pub fn path_in(&self, path: &FieldPath, other: &Self) -> Option<FieldPath> {
        let mut names = Vec::new();
        let (mut ours, mut theirs) = (&self.root, &other.root);
        for place in std::iter::once(path.place).chain(path.steps.iter().map(|(_, place)| *place)) {
            (ours, theirs) = match (ours.required(), theirs.required()) {
                (LogicalType::Tuple(ours), LogicalType::Tuple(theirs)) => {
                    names.push(place.to_string());
                    (ours.get(place)?, theirs.get(place)?)
                }
                (
                    LogicalType::Struct(ours) | LogicalType::Enum(ours),
                    LogicalType::Struct(theirs) | LogicalType::Enum(theirs),
                ) => {
                    let (_, same) = ours.get(place)?.counterpart(ours, theirs)?;
                    names.push(same.name.clone());
                    (&ours.get(place)?.of, &same.of)
                }
                _ => return None,
            };
        }
        other.path(&names.join(".")).ok()
    }
}
