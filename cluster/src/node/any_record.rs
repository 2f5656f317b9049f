//! A record whose Rust type is not known.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use tabularaft_engine::error::ReadError;
use tabularaft_schema::{Layout, Record, RecordError, TableDef};

/// A record of any table, with the definition by which it can be read.
#[derive(Clone, PartialEq, Eq)]
pub struct AnyRecord {
    def: Arc<TableDef>,
    layout: Arc<Layout>,
    bytes: Bytes,
}

impl AnyRecord {
    /// The definition of its table at the time of the change.
    pub fn def(&self) -> &Arc<TableDef> {
        &self.def
    }

    /// The layout of its table at the time of the change.
    pub fn layout(&self) -> &Arc<Layout> {
        &self.layout
    }

    /// Its encoding.
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// The record as a value of its type.
    ///
    /// # Errors
    ///
    /// When it is no record of this type.
    pub fn decode<R: Record>(&self) -> Result<R, RecordError> {
        self.layout.decode(&self.def, &self.bytes)
    }

    /// The record as a JSON object.
    ///
    /// # Errors
    ///
    /// When the bytes do not fit the definition.
    pub fn to_json(&self) -> Result<serde_json::Value, RecordError> {
        self.layout.to_json(&self.bytes)
    }
}

impl fmt::Debug for AnyRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "record of {} with {} bytes", self.def.name, self.bytes.len())
    }
}

pub(crate) fn as_any(
    def: &Arc<TableDef>,
    layout: &Arc<Layout>,
    bytes: &[u8],
) -> Result<AnyRecord, ReadError> {
    Ok(AnyRecord { def: Arc::clone(def), layout: Arc::clone(layout), bytes: Bytes::copy_from_slice(bytes) })
}
