//! Checks what a client with a token sends.
//!
//! The engine trusts that a key is the key of its record, and that a record is what its layout says: a typed handle makes
//! both from one value. A token's holder can send any bytes, and one wrong record would fail every later scan of its table.
//! Decoding has validated each definition and each layout by itself. This file checks how they fit each other.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::write::{GIVEN_UP_MAX, Guard, Op, Rejection, Request, Space, Update, not_applicable};
use tabularaft_schema::__private::{Fit, LeanCollect};
use tabularaft_schema::{Layout, Schema, TableDef, TableId};

use crate::remote::failure::Failure;
use crate::remote::message::{Ask, Read};
use crate::remote::shape::{Known, Shape};

/// Checks a request against the schema in which its sender knows the tables.
pub(in crate::remote) fn check(schema: &Schema, ask: &Ask) -> Result<(), Failure> {
    match ask {
        Ask::Greet | Ask::Linearize | Ask::Open { .. } | Ask::Watch { .. } | Ask::Drop(_) => Ok(()),
        Ask::Declare { own, .. } | Ask::Contract { own, .. } | Ask::Create(own) => check_shape(own),
        Ask::Read(read) => check_read(schema, read),
        Ask::Write { tables, request } => check_write(schema, tables, request),
    }
}

fn check_shape(shape: &Shape) -> Result<(), Failure> {
    shape
        .layout
        .check_table(&shape.def)
        .map_err(|error| Failure::Rejected(Rejection::Schema(error.to_string())))
}

fn check_read(schema: &Schema, read: &Read) -> Result<(), Failure> {
    if let Some(selection) = read.what.selection() {
        check_shape(&selection.own)?;
    }

    let table = WrittenTable::of(schema, read.table.id)?;
    for op in read.written.iter().flatten() {
        if op.table() != Some(read.table.id) || matches!(op, Op::Clear { .. }) {
            return Err(Failure::invalid("a read may only bring writes of single records of its own table"));
        }
        table.check_op(op)?;
    }
    Ok(())
}

fn check_write(schema: &Schema, known: &[Known], request: &Request) -> Result<(), Failure> {
    let mut tables = BTreeMap::new();
    for table in known {
        tables.insert(table.id, WrittenTable::of(schema, table.id)?);
    }
    check_record_versions(&tables, request)?;

    for guard in &request.guards {
        match guard {
            Guard::Writes { table, layout } => tables.get_mut(table).ok_or_else(unnamed)?.write_as(layout)?,
            // The leader keeps a note for each index that a guard names. A contraction may have renamed the index.
            Guard::Range { table, space: Space::Index(index), .. } => {
                tables.get(table).ok_or_else(unnamed)?.def.index(index).ok_or(Failure::Stale)?;
            }
            // The leader only compares these with what it has.
            Guard::Range { space: Space::Primary, .. }
            | Guard::Version { .. }
            | Guard::Unchanged { .. }
            | Guard::Content { .. }
            | Guard::Present { .. }
            | Guard::Value { .. }
            | Guard::Token(_) => {}
            Guard::GivenUp(numbers) if numbers.above_floor.len() <= GIVEN_UP_MAX => {}
            Guard::Empty { .. }
            | Guard::Defined { .. }
            | Guard::Term(_)
            | Guard::InOrder { .. }
            | Guard::GivenUp(_) => {
                return Err(only_records());
            }
        }
    }

    for op in &request.ops {
        let table = op.table().ok_or_else(only_records)?;
        tables.get(&table).ok_or_else(unnamed)?.check_op(op)?;
    }
    Ok(())
}

/// The leader would migrate records that claim a former version, and they were not checked as such.
fn check_record_versions(
    tables: &BTreeMap<TableId, WrittenTable<'_>>,
    request: &Request,
) -> Result<(), Failure> {
    let mut claimed: BTreeMap<TableId, u32> = tables.keys().map(|id| (*id, 1)).lean_collect();
    // The first claim for a table counts.
    claimed.extend(request.record_versions.iter().rev().copied());
    if claimed
        .iter()
        .all(|(id, version)| tables.get(id).is_some_and(|table| table.def.shape.version == *version))
    {
        return Ok(());
    }
    Err(Failure::invalid("the record versions of the write are not those of its tables"))
}

fn only_records() -> Failure {
    Failure::invalid("a remote table can only write records")
}

fn unnamed() -> Failure {
    Failure::invalid("the write uses a table that it does not list")
}

/// A table, and the layout in which a request brings its records.
struct WrittenTable<'s> {
    def: &'s TableDef,
    layout: Arc<Layout>,
    /// The layout of the sender's record type, if the request names one.
    program: Option<Arc<Layout>>,
}

impl<'s> WrittenTable<'s> {
    fn of(schema: &'s Schema, id: TableId) -> Result<Self, Failure> {
        let table = schema.table_by_id(id).ok_or(Failure::Stale)?;
        Ok(Self { def: &table.def, layout: schema.layout(table), program: None })
    }

    /// Rejects a layout that the table cannot hold, as the leader would.
    fn write_as(&mut self, program: &Arc<Layout>) -> Result<(), Failure> {
        if self.program.replace(Arc::clone(program)).is_some() {
            return Err(Failure::invalid("the write names two layouts for one table"));
        }
        let table = self.def.name.to_string();
        match self.layout.fit(program) {
            Ok(Fit::Exact | Fit::Converted) => Ok(()),
            Ok(Fit::Unexpanded) => Err(Failure::Rejected(Rejection::not_expanded(table))),
            Err(why) => Err(Failure::Rejected(Rejection::RecordVersion {
                table,
                written: program.version(),
                present: self.layout.version(),
                why,
            })),
        }
    }

    fn check_op(&self, op: &Op) -> Result<(), Failure> {
        match op {
            Op::Put { key, value, .. } | Op::InsertNew { key, value, .. } | Op::Edit { key, value, .. } => {
                self.check_new_record(key, value)
            }
            // A stored record may be from before the ranges of its table were known, and can be deleted all the same.
            Op::DeleteObject { key, value, .. } => self.check_key_of(key, &self.as_stored(value)?),
            Op::Delete { key, .. } => self.check_key(key),
            // The leader checks the record that a change results in.
            Op::Update { key, change, .. } => match change {
                Update::Combine { otherwise, .. }
                | Update::Append { otherwise, .. }
                | Update::CombineAt { otherwise, .. }
                | Update::AppendAt { otherwise, .. } => match otherwise {
                    Some(record) => self.check_key_of(key, &self.as_stored(record)?),
                    None => self.check_key(key),
                },
                Update::Call { .. } => self.check_key(key),
            },
            Op::Clear { .. } => Ok(()),
            _ => Err(only_records()),
        }
    }

    fn check_new_record(&self, key: &[u8], record: &Bytes) -> Result<(), Failure> {
        let stored = self.as_stored(record)?;
        self.layout.check(&stored).map_err(|error| self.refusal(error))?;
        self.check_key_of(key, &stored)
    }

    /// The record as the table would store it under a new key.
    fn as_stored(&self, record: &Bytes) -> Result<Bytes, Failure> {
        let Some(program) = self.program.as_ref().filter(|program| !program.encodes_as(&self.layout)) else {
            return Ok(record.clone());
        };
        let converted = self.layout.written(record, program, None);
        converted.map(Bytes::from).map_err(|error| self.refusal(error))
    }

    fn check_key_of(&self, key: &[u8], stored: &[u8]) -> Result<(), Failure> {
        let own_key = self.def.key_of_record(stored).map_err(|error| self.refusal(error))?;
        if own_key.as_bytes() == key {
            return Ok(());
        }
        Err(self.refusal("the key of the write differs from the key fields of its record"))
    }

    /// In a bag, the start of a key would delete the records of many keys.
    fn check_key(&self, key: &[u8]) -> Result<(), Failure> {
        self.def.values_of_key(key).map(drop).map_err(|error| self.refusal(error))
    }

    fn refusal(&self, why: impl ToString) -> Failure {
        Failure::Rejected(not_applicable(self.def, why))
    }
}
