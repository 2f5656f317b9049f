//! Changes of one record that depend on its present value: the leader computes them, so they never conflict.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::__private::{Integer, LogicalType, Named};
use tabularaft_schema::{Layout, RecordError, TableDef, TableKind, Value};
use tabularaft_store::OpResult;

use super::rejection::{Rejection, not_applicable};
use super::size::abridged;
use crate::write::functions::{self, Left};

/// What a function may return, in bytes: the log and the exactly-once window keep it.
const RESULT_BYTES_MAX: usize = 64 * 1024;

/// How a record becomes another one. Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Update {
    /// Combines a numeric field with a number; `otherwise` is the record to start from if there is none.
    Combine { field: u32, how: Combine, number: Delta, otherwise: Option<Bytes> },
    /// Appends an item, in its stored encoding, to a list or a set.
    Append { field: u32, item: Bytes, otherwise: Option<Bytes> },
    /// Calls a registered function.
    Call { function: String, argument: Bytes },
    /// As `Combine`, at a path inside a field. This and the next one need the request's layout.
    CombineAt { path: String, how: Combine, number: Delta, otherwise: Option<Bytes> },
    /// As `Append`, at a path, and also to text, to bytes and to a missing value.
    AppendAt { path: String, item: Bytes, otherwise: Option<Bytes> },
}

/// What a number changes by, or is compared with.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Delta {
    /// For signed and unsigned integer fields.
    Integer(i64),
    /// For floating-point fields.
    Float(f64),
}

impl From<i64> for Delta {
    fn from(delta: i64) -> Self {
        Delta::Integer(delta)
    }
}

impl From<f64> for Delta {
    fn from(delta: f64) -> Self {
        Delta::Float(delta)
    }
}

/// How two numbers become one. Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Combine {
    Add,
    Min,
    Max,
}

/// The outcome of a change.
#[derive(Debug, PartialEq)]
pub struct Changed {
    /// `None` if there is no record afterwards.
    pub after: Option<Bytes>,
    /// A function has asked that nothing is written.
    pub(crate) is_kept: bool,
    pub result: OpResult,
}

impl Update {
    /// An estimate of the bytes this change adds to a batch.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Update::Combine { otherwise, .. } => 16 + otherwise.as_ref().map_or(0, Bytes::len),
            Update::Append { item, otherwise, .. } => {
                8 + item.len() + otherwise.as_ref().map_or(0, Bytes::len)
            }
            Update::CombineAt { path, otherwise, .. } => {
                16 + path.len() + otherwise.as_ref().map_or(0, Bytes::len)
            }
            Update::AppendAt { path, item, otherwise } => {
                8 + path.len() + item.len() + otherwise.as_ref().map_or(0, Bytes::len)
            }
            Update::Call { function, argument } => 8 + function.len() + argument.len(),
        }
    }

    /// Computes the changed record. The result depends only on the arguments and on the functions of this program.
    pub fn apply(
        &self,
        def: &TableDef,
        layout: &Layout,
        before: Option<&Bytes>,
    ) -> Result<Changed, Rejection> {
        let refused = |why: String| not_applicable(def, why);
        if def.kind == TableKind::Bag {
            let why = "the records of a bag cannot be changed in place; use a set or an ordered set";
            return Err(not_applicable(def, why));
        }
        let start = |otherwise: &Option<Bytes>| {
            let none = || Rejection::NoSuchRecord { table: def.name.to_string() };
            before.cloned().or_else(|| otherwise.clone()).ok_or_else(none)
        };
        match self {
            Update::Combine { field, how, number, otherwise } => {
                let combine = |field: &Named, value: &mut Value| combined(field, value, *how, *number);
                with_field(def, layout, &start(otherwise)?, *field as usize, combine).map_err(refused)
            }
            Update::Append { field, item, otherwise } => {
                let append = |field: &Named, value: &mut Value| appended(field, value, item);
                with_field(def, layout, &start(otherwise)?, *field as usize, append).map_err(refused)
            }
            Update::CombineAt { path, how, number, otherwise } => {
                let combine = |field: &Named, value: &mut Value| combined(field, value, *how, *number);
                with_path(def, layout, &start(otherwise)?, path, combine).map_err(refused)
            }
            Update::AppendAt { path, item, otherwise } => {
                let append = |field: &Named, value: &mut Value| appended(field, value, item);
                with_path(def, layout, &start(otherwise)?, path, append).map_err(refused)
            }
            Update::Call { function, argument } => call(def, layout, before, function, argument),
        }
    }

    /// As [`apply`](Self::apply), for a change in the terms of a program whose records have another layout. The
    /// result is within the ranges of both, and keeps the fields that the program does not have.
    pub fn apply_as(
        &self,
        def: &TableDef,
        table: &Layout,
        program: &Layout,
        before: Option<&Bytes>,
    ) -> Result<Changed, Rejection> {
        let refused = |error: RecordError| not_applicable(def, error);
        let read = before.map(|record| program.convert(record, table).map(Bytes::from)).transpose();
        let changed = self.apply(def, program, read.map_err(refused)?.as_ref())?;
        let after = changed.after.map(|record| table.written(&record, program, before.map(|it| &it[..])));
        Ok(Changed { after: after.transpose().map_err(refused)?.map(Bytes::from), ..changed })
    }
}

fn call(
    def: &TableDef,
    layout: &Layout,
    before: Option<&Bytes>,
    name: &str,
    argument: &[u8],
) -> Result<Changed, Rejection> {
    let Some(function) = functions::find(name) else {
        return Err(Rejection::NoSuchFunction { function: name.to_owned() });
    };
    let failed = |why: String| Rejection::Function { function: name.to_owned(), why: abridged(why) };
    if function.table() != def.name.as_str() && !layout.is_of_record(function.table()) {
        let why = format!("it is for records of table {}, not of {}", function.table(), def.name);
        return Err(failed(why));
    }
    let (left, result) =
        function.call(def, layout, before.map(|record| &record[..]), argument).map_err(failed)?;
    if result.len() > RESULT_BYTES_MAX {
        return Err(failed(format!("it returned {} bytes, the limit is {RESULT_BYTES_MAX}", result.len())));
    }

    let is_kept = left == Left::AsItWas;
    let after = match left {
        Left::AsItWas => before.cloned(),
        Left::Record(record) => Some(record.into()),
        Left::Nothing => None,
    };
    Ok(Changed { after, is_kept, result: OpResult::Value(result.into()) })
}

fn combined(field: &Named, value: &mut Value, how: Combine, number: Delta) -> Result<OpResult, String> {
    let Named { name, of, .. } = field;
    let overflow = || format!("adding to field {name} would overflow");
    let result = match (&mut *value, number) {
        _ if matches!(of.required(), LogicalType::Enum(_)) => {
            return Err(format!("field {name} is an enum, not a number"));
        }
        (Value::U64(old), Delta::Integer(number)) => {
            // A negative number counts as zero: that is the minimum of both, and never changes the maximum.
            let unsigned = u64::try_from(number).unwrap_or(0);
            *old = match how {
                Combine::Add => old.checked_add_signed(number).ok_or_else(overflow)?,
                Combine::Min => unsigned.min(*old),
                Combine::Max => unsigned.max(*old),
            };
            OpResult::Unsigned(*old)
        }
        (Value::I64(old), Delta::Integer(number)) => {
            *old = match how {
                Combine::Add => old.checked_add(number).ok_or_else(overflow)?,
                Combine::Min => number.min(*old),
                Combine::Max => number.max(*old),
            };
            OpResult::Integer(*old)
        }
        (Value::F64(_), Delta::Float(number)) if !number.is_finite() => {
            return Err(format!(
                "field {name} cannot be combined with {number}, which is not a finite number"
            ));
        }
        (Value::F64(old), Delta::Float(number)) => {
            *old = match how {
                Combine::Add => Some(*old + number).filter(|sum| sum.is_finite()).ok_or_else(overflow)?,
                Combine::Min => old.min(number),
                Combine::Max => old.max(number),
            };
            if *of.required() == LogicalType::F32 {
                *old = f64::from(*old as f32);
            }
            OpResult::Float(*old)
        }
        (Value::Null, _) => {
            return Err(format!(
                "field {name} is `None`, so there is no number to change; write a number first, or use `modify`"
            ));
        }
        _ => return Err(format!("field {name} cannot be combined with {number:?}")),
    };
    of.readable(value.clone()).map_err(|error| format!("{}: {}", overflow(), error.within(name)))?;
    Ok(result)
}

/// The type of what is appended to a field of this type.
pub fn appendix(of: &LogicalType) -> Option<&LogicalType> {
    match of.required() {
        LogicalType::List(item) | LogicalType::Set(item) => Some(item),
        text @ LogicalType::String => Some(text),
        LogicalType::Bytes => Some(&LogicalType::Integer(Integer::U8)),
        _ => None,
    }
}

fn appended(field: &Named, value: &mut Value, item: &[u8]) -> Result<OpResult, String> {
    let Named { name, of, .. } = field;
    let no_list = || format!("field {name} is not a list");
    let item =
        appendix(of).ok_or_else(no_list)?.decode(item).map_err(|error| error.within(name).to_string())?;
    if value.is_null() {
        *value = of.required().zero().map_err(|error| error.to_string())?;
    }
    let length = match (value, item) {
        (Value::List(list), item) => {
            match of.required() {
                LogicalType::Set(_) => {
                    if let Err(place) = list.binary_search(&item) {
                        list.insert(place, item);
                    }
                }
                _ => list.push(item),
            }
            list.len()
        }
        (Value::String(text), Value::String(more)) => {
            text.push_str(&more);
            text.len()
        }
        (Value::Bytes(bytes), Value::U64(byte)) => {
            bytes.push(byte as u8);
            bytes.len()
        }
        _ => return Err(no_list()),
    };
    Ok(OpResult::Count(length as u64))
}

/// The record after a change of the field at this place, which must not be part of the key.
fn with_field(
    def: &TableDef,
    layout: &Layout,
    record: &[u8],
    place: usize,
    change: impl FnOnce(&Named, &mut Value) -> Result<OpResult, String>,
) -> Result<Changed, String> {
    let field = layout.fields().get(place).ok_or_else(|| format!("it has no field number {place}"))?;
    if def.key.contains(&field.name) {
        return Err(format!("field {} is part of the key and cannot be changed", field.name));
    }
    let mut values = layout.values(record).map_err(|error| error.to_string())?;
    let result = change(field, values.get_mut(place).ok_or("it has too few fields")?)?;
    let record = layout.encode(&values).map_err(|error| error.to_string())?;
    Ok(Changed { after: Some(record.into()), is_kept: false, result })
}

/// As [`with_field`], at the end of a path.
fn with_path(
    def: &TableDef,
    layout: &Layout,
    record: &[u8],
    path: &str,
    change: impl FnOnce(&Named, &mut Value) -> Result<OpResult, String>,
) -> Result<Changed, String> {
    let path = layout.path(path)?;
    with_field(def, layout, record, path.first_field(), |_, first| {
        let mut value = path.value(first).map_err(|error| error.to_string())?.into_owned();
        let result = change(&Named::new(path.name(), path.of().clone()), &mut value)?;
        *first = path.with_value(first, value).map_err(|error| error.to_string())?;
        Ok(result)
    })
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::FieldType;

    use super::*;

    fn def() -> TableDef {
        let def = TableDef::builder("t").unwrap().field("id", FieldType::U64).field("u", FieldType::U64);
        let def = def.field("i", FieldType::I64).field("f", FieldType::F64);
        def.field("list", FieldType::list(FieldType::String)).key("id").build().unwrap()
    }

    fn record() -> Bytes {
        let list = Value::List(vec!["a".into()]);
        let values = [Value::U64(1), Value::U64(5), Value::I64(-5), Value::F64(0.5), list];
        def().shape.encode(&values).unwrap().into()
    }

    fn combine(field: u32, how: Combine, number: Delta) -> Result<OpResult, Rejection> {
        let change = Update::Combine { field, how, number, otherwise: None };
        change.apply(&def(), &Layout::of_shape(&def().shape), Some(&record())).map(|changed| changed.result)
    }

    #[test]
    fn numbers_are_added_and_compared_within_their_types() {
        let integer = Delta::Integer;
        assert_eq!(combine(1, Combine::Add, integer(-5)), Ok(OpResult::Unsigned(0)));
        assert_eq!(combine(1, Combine::Min, integer(3)), Ok(OpResult::Unsigned(3)));
        assert_eq!(combine(1, Combine::Min, integer(-3)), Ok(OpResult::Unsigned(0)));
        assert_eq!(combine(1, Combine::Max, integer(-3)), Ok(OpResult::Unsigned(5)));
        assert_eq!(combine(2, Combine::Max, integer(9)), Ok(OpResult::Integer(9)));
        assert_eq!(combine(2, Combine::Min, integer(9)), Ok(OpResult::Integer(-5)));
        assert_eq!(combine(3, Combine::Add, Delta::Float(0.25)), Ok(OpResult::Float(0.75)));
        for number in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
            for how in [Combine::Add, Combine::Min, Combine::Max] {
                let refused = combine(3, how, Delta::Float(number)).unwrap_err().to_string();
                assert!(refused.contains("not a finite number"), "{refused}");
            }
        }
        let most =
            Update::Combine { field: 3, how: Combine::Max, number: Delta::Float(f64::MAX), otherwise: None };
        let most = most.apply(&def(), &Layout::of_shape(&def().shape), Some(&record())).unwrap().after;
        let more =
            Update::Combine { field: 3, how: Combine::Add, number: Delta::Float(f64::MAX), otherwise: None };
        assert!(
            more.apply(&def(), &Layout::of_shape(&def().shape), most.as_ref())
                .unwrap_err()
                .to_string()
                .contains("overflow")
        );
        assert!(combine(1, Combine::Add, integer(-6)).unwrap_err().to_string().contains("overflow"));
        assert!(combine(0, Combine::Add, integer(1)).unwrap_err().to_string().contains("part of the key"));
        assert!(combine(4, Combine::Add, integer(1)).is_err());
        assert!(combine(9, Combine::Add, integer(1)).is_err());
    }

    #[test]
    fn an_item_is_appended_to_a_list_of_its_type() {
        let append = |field, item: Bytes| Update::Append { field, item, otherwise: None };
        let item = Bytes::from(postcard::to_stdvec("b").unwrap());
        let Changed { after, result, .. } =
            append(4, item.clone()).apply(&def(), &Layout::of_shape(&def().shape), Some(&record())).unwrap();
        assert_eq!(result, OpResult::Count(2));
        let list = def().shape.decode_field(&after.unwrap(), "list").unwrap();
        assert_eq!(list, Value::List(vec!["a".into(), "b".into()]));
        assert!(
            append(1, item.clone()).apply(&def(), &Layout::of_shape(&def().shape), Some(&record())).is_err(),
            "no list"
        );
        assert!(
            append(4, Bytes::from_static(&[9]))
                .apply(&def(), &Layout::of_shape(&def().shape), Some(&record()))
                .is_err(),
            "no string"
        );
        let none = append(4, item).apply(&def(), &Layout::of_shape(&def().shape), None);
        assert_eq!(none, Err(Rejection::NoSuchRecord { table: "t".to_owned() }));
    }

    #[test]
    fn a_function_that_this_program_does_not_have_is_named() {
        let change = Update::Call { function: "nothing".to_owned(), argument: Bytes::new() };
        let error = change.apply(&def(), &Layout::of_shape(&def().shape), None).unwrap_err();
        assert_eq!(error, Rejection::NoSuchFunction { function: "nothing".to_owned() });
    }
}
