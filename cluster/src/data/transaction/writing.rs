//! Writes encoded records to one table in a transaction. None of this is compiled again for each record type.

use std::cell::RefCell;
use std::ops::ControlFlow;

use bytes::Bytes;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::write::{Op, Rejection};
use tabularaft_schema::__private::{Declaration, Fit};
use tabularaft_schema::{Key, TableKind};

use super::error::TxError;
use super::reading::Reading;
use super::state::TxState;

/// A `TxTable` with a declaration in place of its record type. `TxTable` documents the methods.
pub(super) struct TableWriting<'t> {
    pub(super) reading: Reading<'t>,
    pub(super) state: &'t RefCell<TxState>,
    pub(super) own: &'static Declaration,
}

impl TableWriting<'_> {
    /// An edit keeps the owner of a record, and is never of a bag.
    pub(super) fn insert(&self, key: Key, mut value: Vec<u8>, is_edit: bool) -> Result<(), TxError> {
        let table = self.reading.copy.id();
        let key = Bytes::from(key.into_bytes());

        if self.converts()? {
            let equal = if self.is_bag() { self.stored_as(&key, &value)? } else { Vec::new() };
            if !equal.is_empty() {
                // Written as they are stored, they keep the fields that the type does not have.
                return equal.into_iter().try_for_each(|value| {
                    self.push(Op::Put { table, key: key.clone(), value: value.into() })
                });
            }
            // The fields that the type does not have keep their values, so the record is read.
            let replaced = if self.is_bag() { None } else { self.reading.record(&key, <[u8]>::to_vec)? };
            value = self.reading.copy.layout().written(&value, &self.own.layout, replaced.as_deref())?;
        }
        let value = value.into();
        self.push(if is_edit {
            Op::edit(table, self.reading.copy.def(), key, value, &[])
        } else {
            Op::Put { table, key, value }
        })
    }

    pub(super) fn converts(&self) -> Result<bool, TxError> {
        match self.own.fit(self.reading.copy.layout()) {
            Ok(Fit::Exact) => Ok(false),
            Ok(Fit::Converted) => Ok(true),
            _ => {
                let table = self.reading.copy.def().name.to_string();
                self.state.borrow_mut().unexpanded = Some(table.clone());
                Err(Rejection::not_expanded(table).into())
            }
        }
    }

    pub(super) fn stored_as(&self, key: &Bytes, encoded: &[u8]) -> Result<Vec<Vec<u8>>, ReadError> {
        let mut found = Vec::new();
        self.reading.with_twins().records_of_key(key, &mut |stored| {
            let read = self.own.layout.convert(stored, self.reading.copy.layout());
            found.extend(read.is_ok_and(|read| read == encoded).then(|| stored.to_vec()));
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(found)
    }

    pub(super) fn push(&self, op: Op) -> Result<(), TxError> {
        let mut state = self.state.borrow_mut();
        let copy = self.reading.copy;
        if !copy.indexes().is_empty() && state.writers.iter().all(|(table, _)| *table != copy.id()) {
            state.writers.push((copy.id(), self.own));
        }
        state.writes.push(op, self.reading.copy.def().kind);
        Ok(state.check_size()?)
    }

    fn is_bag(&self) -> bool {
        self.reading.copy.def().kind == TableKind::Bag
    }
}
