//! The shapes in which the two sides know a table. Wire format.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tabularaft_engine::error::ReadError;
use tabularaft_schema::__private::Declaration;
use tabularaft_schema::{Layout, Record, TableDef, TableId};

/// A table in one shape.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Known {
    pub(super) cluster: u128,
    pub(super) id: TableId,
    /// The version of its stored records.
    pub(super) version: u32,
}

/// The records of a table or of a record type.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Shape {
    /// The definition.
    pub def: Arc<TableDef>,
    /// The layout.
    pub layout: Arc<Layout>,
}

impl Shape {
    /// That of a record type.
    pub fn of(own: &Declaration) -> Self {
        Self { def: Arc::new(own.def.clone()), layout: Arc::clone(&own.layout) }
    }

    pub(super) fn declaration(&self) -> Declaration {
        Declaration::foreign((*self.def).clone(), Arc::clone(&self.layout))
    }

    pub(super) fn decode<R: Record>(&self, record: &[u8]) -> Result<R, ReadError> {
        Ok(self.layout.decode(&self.def, record)?)
    }
}
