//! Typed handles on secondary indexes.

use std::fmt;
use std::marker::PhantomData;

/// A secondary index with values of type `V` over the records of type `R`.
/// [`Record::indexes`](crate::Record::indexes) has one for each index that the type declares.
pub struct IndexHandle<R, V> {
    name: &'static str,
    types: PhantomData<fn() -> (R, V)>,
}

impl<R, V> IndexHandle<R, V> {
    #[doc(hidden)]
    #[must_use]
    pub const fn new(name: &'static str) -> Self {
        Self { name, types: PhantomData }
    }

    /// The name of the index.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.name
    }
}

impl<R, V> Clone for IndexHandle<R, V> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R, V> Copy for IndexHandle<R, V> {}

impl<R, V> fmt::Debug for IndexHandle<R, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "IndexHandle({})", self.name)
    }
}

/// The handles of a record type; made by `#[derive(Record)]`.
pub trait Handles {
    /// A struct with a handle for each field.
    type Fields;
    /// A struct with a handle for each index.
    type Indexes;

    /// Makes both.
    fn handles() -> (Self::Fields, Self::Indexes);
}
