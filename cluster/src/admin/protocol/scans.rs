//! Scans of a table, page by page.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tabularaft_schema::IndexOn;

use super::table_ref::TableRef;

/// Largest number of records in one page of a scan; a larger limit is cut to it.
pub const PAGE_RECORDS_MAX: u32 = 10_000;

/// A page ends after the record that reaches this many bytes, so a page is at most this plus one record.
pub const PAGE_BYTES_MAX: usize = 1 << 20;

/// How fresh a read must be.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ReadMode {
    /// The state that the answering node has applied.
    #[default]
    Local,
    /// Everything acknowledged anywhere before the request.
    Linearizable,
}

/// One page of a scan. Records are in the order of their encoded keys, and the records of one key of a bag in an
/// order that is the same on every node, however the copy stores them: scans of different nodes can be compared
/// byte by byte.
///
/// A node MUST serve all pages of a scan from the view of the first one, or refuse a cursor whose view it no
/// longer has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanRequest {
    /// The table.
    pub table: TableRef,
    /// First key, included; encoded.
    pub from: Option<Bytes>,
    /// Last key, excluded; encoded.
    pub to: Option<Bytes>,
    /// Only keys whose encoding starts with this.
    pub prefix: Option<Bytes>,
    /// Only records that pass all of these.
    pub filters: Vec<FieldFilter>,
    /// From the last key to the first.
    pub reverse: bool,
    /// Records wanted in this page, at most [`PAGE_RECORDS_MAX`].
    pub limit: u32,
    /// Where the previous page ended; absent for the first.
    pub after: Option<Cursor>,
    /// How fresh the view of the first page must be.
    pub read: ReadMode,
    /// Also the records that have expired and are not deleted yet, as a copy of the table needs them.
    pub as_stored: bool,
}

impl ScanRequest {
    /// All records under an encoded key.
    #[must_use]
    pub fn of_key(table: TableRef, key: Bytes, read: ReadMode) -> Self {
        let (filters, limit) = (Vec::new(), PAGE_RECORDS_MAX);
        let (from, to, prefix) = (None, None, Some(key));
        Self { table, from, to, prefix, filters, reverse: false, limit, after: None, read, as_stored: false }
    }
}

/// A condition on a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldFilter {
    /// The field, the list or the function; there need not be an index over it.
    pub on: IndexOn,
    /// The value of the field, or one of the list or the function, as plain text: what is a string in JSON
    /// without its quotes, anything else as JSON. A text that begins with a double quote is read as a JSON string.
    pub equals: String,
}

/// A condition on a field other than equality. A missing value is unequal to all others, but neither less nor greater.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Comparison {
    /// The field, or a path such as `author.city`.
    pub field: String,
    /// How the field relates to the value.
    pub relation: Relation,
    /// The value, as in [`FieldFilter::equals`].
    pub value: String,
}

impl Comparison {
    /// The condition `field relation value`.
    pub fn new(field: impl Into<String>, relation: Relation, value: impl Into<String>) -> Self {
        Self { field: field.into(), relation, value: value.into() }
    }
}

/// The operator of a [`Comparison`].
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Relation {
    /// `!=`
    Unequal,
    /// `<`
    Less,
    /// `<=`
    AtMost,
    /// `>`
    Greater,
    /// `>=`
    AtLeast,
}

/// Where a page ended. Only the node that returned it can read it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor(pub Bytes);

/// Records of a scan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// Encoded records. May be empty although `next` is present, when a filter let nothing pass.
    pub records: Vec<Bytes>,
    /// Where to continue; absent after the last page.
    pub next: Option<Cursor>,
    /// The log index of the view the page was read from; the same for all pages of a scan.
    pub log_index: u64,
}

/// A part of the count of a scan's records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PartialCount {
    /// The records since the previous part.
    pub records: u64,
    /// Where to continue; absent after the last part.
    pub next: Option<Cursor>,
}

/// Records of a scan in no particular order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Slice {
    /// Encoded records. May be empty although `next` is present.
    pub records: Vec<Bytes>,
    /// Where to continue; absent after the last slice.
    pub next: Option<Cursor>,
    /// The scan has ended early, because the node holds the table in another order by now, as after a restart.
    pub is_interrupted: bool,
}

/// How a scan finds its records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScanPlan {
    /// Whether the conditions determine the key, or its first fields.
    pub by_key: bool,
    /// The secondary index; none if the key is given, or if all records within the key bounds are read.
    pub index: Option<String>,
    /// The most records that are read, without regard to key bounds.
    pub records: u64,
    /// False if there may be more: counting stops at a limit.
    pub exact: bool,
}
