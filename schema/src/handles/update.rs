//! Changes of one field, which the leader computes.

use std::marker::PhantomData;

use super::field::{Field, HasItems};
use super::value::ValueFor;
use crate::record::value::Value;

/// A change of one field of a record of type `R`, for `Table::update`; made by [`Field::plus`] and its siblings.
#[derive(Debug)]
#[must_use]
pub struct FieldUpdate<R> {
    #[doc(hidden)]
    pub field: String,
    #[doc(hidden)]
    pub how: FieldChange,
    record: PhantomData<fn() -> R>,
}

/// What happens to a field, with the operand in its readable form.
#[derive(Debug)]
#[expect(missing_docs, reason = "the methods of `Field` describe each")]
pub enum FieldChange {
    Plus(Value),
    AtMost(Value),
    AtLeast(Value),
    Append(Value),
}

/// A field type to which the leader can add.
pub trait Number {
    /// What is added: `i64` for integers of either sign, `f64` for floating-point numbers.
    type Step: Into<Value>;
}

macro_rules! impl_number {
    ($step:ty: $($number:ty),+) => {$(
        impl Number for $number {
            type Step = $step;
        }
    )+};
}

impl_number!(i64: u8, u16, u32, u64, usize, i8, i16, i32, i64, isize);
impl_number!(f64: f32, f64);

impl<T: Number> Number for Option<T> {
    type Step = T::Step;
}

impl<R, T> Field<R, T> {
    fn update(self, how: FieldChange) -> FieldUpdate<R> {
        FieldUpdate { field: self.name(), how, record: PhantomData }
    }

    /// Adds to the field. A sum outside of the field's range is refused.
    pub fn plus(self, step: T::Step) -> FieldUpdate<R>
    where
        T: Number,
    {
        self.update(FieldChange::Plus(step.into()))
    }

    /// Lowers the field to `limit` unless it is lower.
    pub fn at_most(self, limit: T::Step) -> FieldUpdate<R>
    where
        T: Number,
    {
        self.update(FieldChange::AtMost(limit.into()))
    }

    /// Raises the field to `limit` unless it is higher.
    pub fn at_least(self, limit: T::Step) -> FieldUpdate<R>
    where
        T: Number,
    {
        self.update(FieldChange::AtLeast(limit.into()))
    }

    /// Appends an item to a list or text to a text, or adds an item to a set. A missing value counts as empty.
    pub fn append(self, item: impl ValueFor<T::Item>) -> FieldUpdate<R>
    where
        T: HasItems,
    {
        self.update(FieldChange::Append(item.into_value()))
    }
}
