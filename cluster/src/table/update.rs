//! Changes of single records that the leader computes, and conditional writes.

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tabularaft_schema::{KeyFor, Record, TableDef};
use tabularaft_store::OpResult;

use super::Table;
use super::write::{Sum, bytes, parts, sum};
use crate::error::WriteError;
use crate::tables::functions::Function;
use crate::write::{Combine, Delta, Guard, Op, Rejection, Request, Update};

impl<R: Record> Table<R> {
    /// Lowers a numeric field to `number` unless it is lower, at the leader. Otherwise as [`Table::add`].
    ///
    /// # Errors
    ///
    /// As [`Table::add`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, once at most.
    pub async fn min(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        number: impl Into<Delta>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        self.combine(key, field, Combine::Min, number.into(), otherwise).await
    }

    /// Raises a numeric field to `number` unless it is higher, at the leader. Otherwise as [`Table::add`].
    ///
    /// # Errors
    ///
    /// As [`Table::add`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, once at most.
    pub async fn max(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        number: impl Into<Delta>,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        self.combine(key, field, Combine::Max, number.into(), otherwise).await
    }

    /// Appends an item to a list, at the leader, so that concurrent appends never conflict. Without a record under the
    /// key, `otherwise` is inserted first. Returns the list's new length.
    ///
    /// # Errors
    ///
    /// [`Rejection::NotApplicable`] if the field is no list of such items, [`Rejection::NoSuchRecord`] without record
    /// and `otherwise`; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, once at most.
    pub async fn append<I: Serialize>(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        item: &I,
        otherwise: Option<&R>,
    ) -> Result<u64, WriteError> {
        let otherwise = otherwise.map(parts).transpose()?.map(|(_, value)| value);
        let change = append(&self.def, field_number(&self.def, field)?, item, otherwise)?;
        match self.change(key, change).await? {
            Some(OpResult::Count(length)) => Ok(length),
            _ => Ok(0),
        }
    }

    /// Runs a registered function on the record, at the leader. Returns the function's result.
    ///
    /// # Errors
    ///
    /// [`Rejection::Function`] with the function's reason if it refuses, [`Rejection::NoSuchFunction`] if the
    /// leader's program does not have it; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, once at most.
    pub async fn call<A: Serialize, V: DeserializeOwned>(
        &self,
        function: &Function<R, A, V>,
        key: impl KeyFor<R::Key>,
        argument: &A,
    ) -> Result<V, WriteError> {
        let change = call(function, argument)?;
        let value = match self.change(key, change).await? {
            Some(OpResult::Value(value)) => value,
            _ => Bytes::new(),
        };
        // The call has happened, but its result is lost: any other error would mean that it had not happened.
        let lost = |_| WriteError::Unknown { why: "what the function returned cannot be read".to_owned() };
        postcard::from_bytes(&value).map_err(lost)
    }

    /// Replaces the record if there is one under its key. Returns the new version.
    ///
    /// # Errors
    ///
    /// [`Rejection::NoSuchRecord`] if there is none; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, once at most.
    pub async fn insert_existing(&self, record: &R) -> Result<u64, WriteError> {
        self.put_if(parts(record)?, |table, key| Guard::Present { table, key }).await
    }

    /// Replaces exactly this record of a set by another one with the same key. Returns the new version.
    ///
    /// # Errors
    ///
    /// [`Rejection::ValueDiffers`] if the record is another one, or there is none; else as [`Table::insert`].
    ///
    /// # Cancel safety
    ///
    /// A write whose future is dropped may or may not happen, once at most.
    pub async fn replace(&self, expected: &R, record: &R) -> Result<u64, WriteError> {
        let ((key, before), (other_key, value)) = (parts(expected)?, parts(record)?);
        if key != other_key {
            let why = "a record is only replaced by one with the same key".to_owned();
            return Err(not_applicable(&self.def, why).into());
        }
        self.put_if((key, value), |table, key| Guard::Value { table, key, record: before }).await
    }

    pub(super) async fn combine(
        &self,
        key: impl KeyFor<R::Key>,
        field: &str,
        how: Combine,
        number: Delta,
        otherwise: Option<&R>,
    ) -> Result<Sum, WriteError> {
        let otherwise = otherwise.map(parts).transpose()?.map(|(_, value)| value);
        let change = Update::Combine { field: field_number(&self.def, field)?, how, number, otherwise };
        Ok(sum(self.change(key, change).await?))
    }

    async fn change(&self, key: impl KeyFor<R::Key>, change: Update) -> Result<Option<OpResult>, WriteError> {
        let key = bytes(key.to_key());
        let committed = self.write(|table| Request::one(Op::Update { table, key, change })).await?;
        Ok(committed.results.into_iter().next())
    }
}

/// The change that appends an item to a list.
pub(crate) fn append<I: Serialize>(
    def: &TableDef,
    field: u32,
    item: &I,
    otherwise: Option<Bytes>,
) -> Result<Update, Rejection> {
    let item = postcard::to_stdvec(item).map_err(|error| not_applicable(def, error.to_string()))?;
    Ok(Update::Append { field, item: item.into(), otherwise })
}

/// The change that calls a function.
pub(crate) fn call<R: Record, A: Serialize, V>(
    function: &Function<R, A, V>,
    argument: &A,
) -> Result<Update, Rejection> {
    let function = function.name().to_owned();
    match postcard::to_stdvec(argument) {
        Ok(argument) => Ok(Update::Call { function, argument: argument.into() }),
        Err(error) => Err(Rejection::Function { function, why: error.to_string() }),
    }
}

pub(crate) fn field_number(def: &TableDef, name: &str) -> Result<u32, Rejection> {
    let at = def.shape.position(name);
    at.map(|at| at as u32).ok_or_else(|| not_applicable(def, format!("it has no field {name}")))
}

fn not_applicable(def: &TableDef, why: String) -> Rejection {
    Rejection::NotApplicable { table: def.name.to_string(), why }
}
