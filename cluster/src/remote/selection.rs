//! Which records a query or a scan of an index wants, and the form in which that travels.

use std::collections::BTreeMap;
use std::ops::Bound;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::portable_limit;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{Condition, Filter, Record, Subject, Value};
use tabularaft_store::IndexBounds;

use super::shape::Shape;
use super::slots::Slotted;
use crate::admin::protocol::{Comparison, FieldFilter};
use crate::data::indexes::walk::Narrowing;

/// The records of a scan, and their order.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Selection {
    /// The record type whose names and values the path uses.
    pub(super) own: Shape,
    /// A [`Path`] in JSON, whose reader bounds its depth.
    pub(super) path: String,
    /// Only these storage keys.
    pub keys: IndexBounds,
    /// Only these slots.
    pub slots: Option<Slotted>,
    /// Only records that meet these conditions of `store-admin scan`.
    pub conditions: (Vec<FieldFilter>, Vec<Comparison>),
    /// In reverse order.
    pub reverse: bool,
    /// At most this many.
    #[serde(with = "portable_limit")]
    pub limit: usize,
    /// The client wants no record beyond the limit, so the node need not find out whether there is such a record.
    pub(super) stops_at_limit: bool,
    /// Also the records that have expired and are not deleted yet, as a copy of the table needs them.
    pub as_stored: bool,
}

impl Selection {
    /// The records between the bounds, in the order of their keys.
    pub fn of_keys(own: Shape, keys: IndexBounds) -> Self {
        Self::along(own, &Path::ALL, keys)
    }

    /// Every record, [as it is stored](Self::as_stored).
    pub fn of_stored(own: Shape) -> Self {
        Self { as_stored: true, ..Self::of_keys(own, IndexBounds::ALL) }
    }

    /// The limit of a count, which can exceed the `usize` of a 32-bit machine.
    pub fn count_limit(&self) -> u64 {
        portable_limit::widen(self.limit)
    }

    pub(super) fn along(own: Shape, path: &Path, keys: IndexBounds) -> Self {
        Self {
            own,
            path: serde_json::to_string(path).expect("it has plain values"),
            keys,
            slots: None,
            conditions: Default::default(),
            reverse: false,
            limit: usize::MAX,
            stops_at_limit: false,
            as_stored: false,
        }
    }
}

/// Wire format, in JSON. A reader ignores a field that it does not know, so whatever changes the answer needs a new variant.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Path {
    /// `order` has the fields that come before the key.
    Planned {
        filters: Vec<Test>,
        order: Option<Vec<String>>,
    },
    Index {
        name: String,
        values: Values,
        skips_none: bool,
    },
}

impl Path {
    pub(super) const ALL: Self = Self::Planned { filters: Vec::new(), order: None };
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Values {
    Between(Bound<Term>, Bound<Term>),
    Prefix(String),
}

/// A [`Filter`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Test {
    All(Vec<Test>),
    Any(Vec<Test>),
    Not(Box<Test>),
    Field(String, Relation),
    Index(String, Relation),
}

/// A [`Condition`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Relation {
    Eq(Term),
    Lt(Term),
    Le(Term),
    Gt(Term),
    Ge(Term),
    Between(Term, Term),
    In(Vec<Term>),
    Prefix(String),
    Contains(Term),
}

/// A [`Value`]. A float travels as its bits.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Term {
    Null,
    Bool(bool),
    U64(u64),
    I64(i64),
    F64(u64),
    String(String),
    Bytes(Vec<u8>),
    List(Vec<Term>),
    Map(BTreeMap<String, Term>),
}

pub(super) fn each<A, B: From<A>>(all: Vec<A>) -> Vec<B> {
    all.into_iter().map(B::from).collect()
}

/// Both directions are the same but for floats.
macro_rules! impl_conversions {
    ($value:ident => $to_value:ident, $condition:ident => $to_condition:ident, $float:path) => {
        impl From<$value> for $to_value {
            fn from(value: $value) -> Self {
                match value {
                    $value::Null => Self::Null,
                    $value::Bool(it) => Self::Bool(it),
                    $value::U64(it) => Self::U64(it),
                    $value::I64(it) => Self::I64(it),
                    $value::F64(it) => Self::F64($float(it)),
                    $value::String(it) => Self::String(it),
                    $value::Bytes(it) => Self::Bytes(it),
                    $value::List(it) => Self::List(each(it)),
                    $value::Map(it) => {
                        Self::Map(it.into_iter().map(|(key, it)| (key, it.into())).lean_collect())
                    }
                }
            }
        }

        impl From<$condition> for $to_condition {
            #[allow(unreachable_patterns, reason = "only `Condition` may grow")]
            fn from(condition: $condition) -> Self {
                match condition {
                    $condition::Eq(it) => Self::Eq(it.into()),
                    $condition::Lt(it) => Self::Lt(it.into()),
                    $condition::Le(it) => Self::Le(it.into()),
                    $condition::Gt(it) => Self::Gt(it.into()),
                    $condition::Ge(it) => Self::Ge(it.into()),
                    $condition::Between(low, high) => Self::Between(low.into(), high.into()),
                    $condition::In(it) => Self::In(each(it)),
                    $condition::Prefix(it) => Self::Prefix(it),
                    $condition::Contains(it) => Self::Contains(it.into()),
                    other => unreachable!("the schema of the same release has no condition {other:?}"),
                }
            }
        }
    };
}
impl_conversions!(Value => Term, Condition => Relation, f64::to_bits);
impl_conversions!(Term => Value, Relation => Condition, f64::from_bits);

impl From<Filter> for Test {
    fn from(filter: Filter) -> Self {
        match filter {
            Filter::All(all) => Self::All(each(all)),
            Filter::Any(any) => Self::Any(each(any)),
            Filter::Not(inner) => Self::Not(Box::new((*inner).into())),
            Filter::Test(Subject::Field(name), condition) => Self::Field(name, condition.into()),
            Filter::Test(Subject::Index(name), condition) => Self::Index(name, condition.into()),
        }
    }
}

impl From<Test> for Filter {
    fn from(test: Test) -> Self {
        match test {
            Test::All(all) => Self::All(each(all)),
            Test::Any(any) => Self::Any(each(any)),
            Test::Not(inner) => Self::Not(Box::new((*inner).into())),
            Test::Field(name, relation) => Self::Test(Subject::Field(name), relation.into()),
            Test::Index(name, relation) => Self::Test(Subject::Index(name), relation.into()),
        }
    }
}

impl From<Values> for Narrowing {
    fn from(values: Values) -> Self {
        match values {
            Values::Between(low, high) => Self::Values(low.map(Value::from), high.map(Value::from)),
            Values::Prefix(prefix) => Self::Prefix(prefix),
        }
    }
}

pub(super) fn prefix_bounds<R: Record>(prefix: &str) -> Result<IndexBounds, ReadError> {
    let own = R::declaration();
    Ok(IndexBounds::prefix(&own.layout.key_prefix(&own.def, prefix)?))
}
