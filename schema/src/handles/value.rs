//! The forms in which a caller may pass a value for a field.

use std::sync::Arc;

use serde::Serialize;
use serde_json::Value as Json;

use crate::logical::logical_type::LogicalType;
use crate::logical::scalars::{AFTER_ALL_TIMES, BEFORE_ALL_TIMES};
use crate::name::{NodeName, TableName};
use crate::record::stored::Stored;
use crate::record::value::Value;

/// A value for a field or an index of type `T`: a `T`, a reference to one, `&str` for text, and the bare value for an
/// `Option`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is no value for a field of type `{T}`",
    label = "not a `{T}`"
)]
pub trait ValueFor<T> {
    /// The value in its readable form, as conditions hold it.
    fn into_value(self) -> Value;
}

/// The type of the values of an index over a function. Any [`Value`] may be given, and is checked when it is used.
#[derive(Debug)]
#[non_exhaustive]
pub struct Untyped;

/// A value that no field can hold is a bound beyond all stored values, or else becomes a value that the query refuses.
fn readable<T: Stored + Serialize>(value: &T) -> Value {
    let of = T::logical_type();
    let readable = of.value_of(value).and_then(|value| of.readable(value)).ok();
    let is_time = || of.is_time() || *of.required() == LogicalType::Date;
    readable
        .or_else(|| is_time().then(|| beyond(serde_json::to_value(value).ok()))?)
        .or_else(|| float_of(&of, value).map(Value::F64))
        .unwrap_or(Value::List(vec![Value::F64(f64::NAN)]))
}

/// The number in a value of a floating-point type, also if the number is not finite.
fn float_of(of: &LogicalType, value: &impl Serialize) -> Option<f64> {
    let bytes = postcard::to_stdvec(value).ok()?;
    match of.required() {
        LogicalType::F64 => bytes.last_chunk().map(|bytes| f64::from_le_bytes(*bytes)),
        LogicalType::F32 => bytes.last_chunk().map(|bytes| f32::from_le_bytes(*bytes).into()),
        _ => None,
    }
}

/// On which side of all stored times one lies that cannot be stored, given what serde makes of it.
fn beyond(time: Option<Json>) -> Option<Value> {
    let is_early = match time {
        // serde refuses a `SystemTime` before 1970.
        None => true,
        Some(Json::Object(_)) => false,
        Some(Json::Array(parts)) => parts.first()?.as_i64()? <= 0,
        Some(Json::String(text)) if text.starts_with('-') || text.starts_with("0000") => true,
        Some(Json::String(text)) if text.starts_with('+') || text.starts_with("9999") => false,
        Some(_) => return None,
    };
    Some(if is_early { BEFORE_ALL_TIMES } else { AFTER_ALL_TIMES }.into())
}

impl<T: Stored + Serialize> ValueFor<T> for T {
    fn into_value(self) -> Value {
        readable(&self)
    }
}

impl<T: Stored + Serialize> ValueFor<T> for &T {
    fn into_value(self) -> Value {
        readable(self)
    }
}

impl<T: Stored + Serialize> ValueFor<Option<T>> for T {
    fn into_value(self) -> Value {
        readable(&self)
    }
}

impl<V: Into<Value>> ValueFor<Untyped> for V {
    fn into_value(self) -> Value {
        self.into()
    }
}

macro_rules! impl_text {
    ($($text:ty),+) => {$(
        impl ValueFor<$text> for &str {
            fn into_value(self) -> Value {
                self.into()
            }
        }
    )+};
}

impl_text!(String, Option<String>, Box<str>, Arc<str>, NodeName, TableName);

/// The type of the values of an index over several fields.
#[derive(Debug)]
pub struct Compound<T>(std::marker::PhantomData<T>);

/// The values of all fields, or of the first ones.
macro_rules! impl_compound {
    ([$($part:ident $given:ident $place:tt)*] $next:ident $next_given:ident $next_place:tt $($later:ident $later_given:ident $later_place:tt)*) => {
        impl<$($part, $given: ValueFor<$part>,)* $next, $next_given: ValueFor<$next>, $($later),*>
            ValueFor<Compound<($($part,)* $next, $($later,)*)>> for ($($given,)* $next_given,)
        {
            fn into_value(self) -> Value {
                Value::List(vec![$(self.$place.into_value(),)* self.$next_place.into_value()])
            }
        }

        impl_compound!([$($part $given $place)* $next $next_given $next_place] $($later $later_given $later_place)*);
    };
    ([$($all:tt)*]) => {};
}

impl_compound!([] A QA 0 B QB 1);
impl_compound!([] A QA 0 B QB 1 C QC 2);
impl_compound!([] A QA 0 B QB 1 C QC 2 D QD 3);
