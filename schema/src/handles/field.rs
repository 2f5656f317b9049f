//! Typed handles on fields.

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::fmt;
use std::marker::PhantomData;

use super::filter::{Filter, Operand, field};
use super::value::ValueFor;
use crate::logical::logical_type::LogicalType;

/// A field of type `T` in the records of type `R`. [`Record::fields`](crate::Record::fields) has one for each field, so
/// that a misspelt name or a value of another type does not compile.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use tabularaft_schema::{FieldShape, Record};
///
/// #[derive(FieldShape, Serialize, Deserialize)]
/// #[record(crate = "tabularaft_schema")]
/// struct Address { city: String }
///
/// #[derive(Record, Serialize, Deserialize)]
/// #[record(table = "user", crate = "tabularaft_schema")]
/// struct User { #[key] id: u64, age: u8, home: Address }
///
/// let user = User::fields();
/// let filter = user.age.ge(18).and(user.home.fields().city.eq("Bern"));
/// assert_eq!(filter.to_string(), r#"age >= 18 and home.city = "Bern""#);
/// ```
///
/// ```compile_fail,E0277
/// # use tabularaft_schema::Record;
/// # #[derive(Record, serde::Serialize, serde::Deserialize)]
/// # #[record(table = "user", crate = "tabularaft_schema")]
/// # struct User { #[key] id: u64, age: u8 }
/// User::fields().age.ge("18"); // `&str` is no value for a field of type `u8`
/// ```
///
/// ```compile_fail,E0609
/// # use tabularaft_schema::Record;
/// # #[derive(Record, serde::Serialize, serde::Deserialize)]
/// # #[record(table = "user", crate = "tabularaft_schema")]
/// # struct User { #[key] id: u64, age: u8 }
/// User::fields().aeg.ge(18); // no field `aeg`
/// ```
pub struct Field<R, T> {
    path: Names,
    types: PhantomData<fn() -> (R, T)>,
}

/// The names of a path. No type nests deeper than this holds.
#[derive(Clone, Copy, Debug, Default)]
pub struct Names([&'static str; LogicalType::DEPTH_MAX]);

impl Names {
    /// The handle on a field of the struct that this path leads to.
    #[must_use]
    pub fn field<R, T>(mut self, name: &'static str) -> Field<R, T> {
        if let Some(free) = self.0.iter_mut().find(|taken| taken.is_empty()) {
            *free = name;
        }
        Field { path: self, types: PhantomData }
    }
}

/// A struct inside a record, whose fields have handles; made by `#[derive(FieldShape)]`.
pub trait Nested {
    /// A struct with a handle for each field.
    type Fields<R>;

    /// The handles on the fields of the struct at this path.
    fn fields<R>(path: Names) -> Self::Fields<R>;
}

macro_rules! impl_nested {
    ($($wrapper:ident),+) => {$(
        impl<T: Nested> Nested for $wrapper<T> {
            type Fields<R> = T::Fields<R>;

            fn fields<R>(path: Names) -> Self::Fields<R> {
                T::fields(path)
            }
        }
    )+};
}

impl_nested!(Option, Box);

/// A field type that has items: a list or a set, or text.
pub trait HasItems {
    /// The type of an item.
    type Item;
}

macro_rules! impl_items {
    ($(<$($generic:ident),*> $of:ty => $item:ty;)+) => {$(
        impl<$($generic),*> HasItems for $of {
            type Item = $item;
        }
    )+};
}

impl_items! {
    <T> Vec<T> => T;
    <T> VecDeque<T> => T;
    <T> BTreeSet<T> => T;
    <T, S> HashSet<T, S> => T;
    <> String => String;
}

impl<T: HasItems> HasItems for Option<T> {
    type Item = T::Item;
}

macro_rules! comparisons {
    ($($method:ident: $doc:literal,)+) => {$(
        #[doc = $doc]
        #[must_use]
        pub fn $method(self, value: impl ValueFor<T>) -> Filter {
            self.operand().$method(value.into_value())
        }
    )+};
}

impl<R, T> Field<R, T> {
    /// The field's name in the table; of a nested field the path, such as `home.city`.
    #[must_use]
    pub fn name(&self) -> String {
        self.names().join(".")
    }

    /// `None` for a nested field.
    #[inline]
    pub(super) fn top_level_name(&self) -> Option<&'static str> {
        let [name, inner_name, ..] = &self.path.0;
        inner_name.is_empty().then_some(name)
    }

    #[inline]
    pub(super) fn names(&self) -> &[&'static str] {
        self.path.0.split(|name| name.is_empty()).next().unwrap_or_default()
    }

    /// The handles on the fields of a nested struct.
    #[must_use]
    pub fn fields(self) -> T::Fields<R>
    where
        T: Nested,
    {
        T::fields(self.path)
    }

    fn operand(self) -> Operand {
        field(self.name())
    }

    comparisons! {
        eq: "It is this value.",
        ne: "It is another value, or none.",
        lt: "It is less.",
        le: "It is less or equal.",
        gt: "It is greater.",
        ge: "It is greater or equal.",
    }

    /// It is neither less than `low` nor greater than `high`.
    #[must_use]
    pub fn between(self, low: impl ValueFor<T>, high: impl ValueFor<T>) -> Filter {
        self.operand().between(low.into_value(), high.into_value())
    }

    /// It is one of these.
    #[must_use]
    pub fn is_in<V: ValueFor<T>>(self, values: impl IntoIterator<Item = V>) -> Filter {
        self.operand().is_in(values.into_iter().map(V::into_value))
    }

    /// It is a text that starts with this.
    #[must_use]
    pub fn prefix(self, prefix: &str) -> Filter
    where
        for<'t> &'t str: ValueFor<T>,
    {
        self.operand().prefix(prefix)
    }

    /// It is a list or a set with this item, or a text with this text in it.
    #[must_use]
    pub fn contains(self, item: impl ValueFor<T::Item>) -> Filter
    where
        T: HasItems,
    {
        self.operand().contains(item.into_value())
    }
}

impl<R, T> Field<R, Option<T>> {
    /// It has no value.
    #[must_use]
    pub fn is_none(self) -> Filter {
        self.operand().is_none()
    }

    /// It has a value.
    #[must_use]
    pub fn is_some(self) -> Filter {
        self.operand().is_some()
    }
}

impl<R, T> From<Field<R, T>> for String {
    fn from(field: Field<R, T>) -> Self {
        field.name()
    }
}

impl<R, T> Clone for Field<R, T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R, T> Copy for Field<R, T> {}

impl<R, T> fmt::Debug for Field<R, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Field({})", self.name())
    }
}
