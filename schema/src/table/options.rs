//! Options of tables, and changes of them at run time.

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

/// Options of a table.
// Persistent: the order of the fields is their encoding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct TableOptions {
    /// Each record belongs to the incarnation that wrote it and is deleted when that incarnation is gone.
    /// Such a record is no lock: a node that has lost the record during a pause can still write. Default false.
    pub owned: bool,
    /// Each node has a private content, which is never replicated. Default false; excludes `owned`.
    pub local_content: bool,
    /// Tables of higher order are loaded earlier when a node starts. Default 0.
    pub load_order: i32,
    /// The most bytes an encoded record may have. Default `None`: whatever the node accepts.
    pub record_bytes_max: Option<u32>,
    /// Writes are refused. Default false.
    pub read_only: bool,
    /// Milliseconds after its last write at which a record is deleted, by the leader's clock. Default `None`: never.
    pub ttl_ms: Option<u64>,
    /// The most records the table may hold; a write that adds one more is refused. Default `None`: no limit.
    pub records_max: Option<u64>,
    /// The most bytes that keys and records may take together; a write that exceeds it is refused. Default `None`:
    /// no limit.
    pub bytes_max: Option<u64>,
}

/// One option that may be changed while the table is in use.
// Persistent: the order of the variants is their tag. Add at the end, never change or reuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum TableOption {
    /// See [`TableOptions::read_only`].
    ReadOnly(bool),
    /// See [`TableOptions::load_order`].
    LoadOrder(i32),
    /// See [`TableOptions::record_bytes_max`].
    RecordBytesMax(Option<u32>),
    /// See [`TableOptions::ttl_ms`].
    TtlMs(Option<u64>),
    /// See [`TableOptions::records_max`].
    RecordsMax(Option<u64>),
    /// See [`TableOptions::bytes_max`].
    BytesMax(Option<u64>),
    /// Whether disc-only copies keep their field indexes and their expiry index on disk, and not in memory. Off by default,
    /// because it multiplies the writes to the disk. It needs feature level 4, and excludes `local_content`.
    ///
    /// [`TableOptions`] has no field for it; [`Layout::stores_indexes`](crate::Layout::stores_indexes) has its value.
    StoredIndexes(bool),
}

impl TableOptions {
    /// These options with one of them changed. [`TableOption::StoredIndexes`] changes none of them.
    #[must_use]
    pub fn with(&self, option: TableOption) -> Self {
        let mut options = self.clone();
        match option {
            TableOption::ReadOnly(read_only) => options.read_only = read_only,
            TableOption::LoadOrder(order) => options.load_order = order,
            TableOption::RecordBytesMax(bytes) => options.record_bytes_max = bytes,
            TableOption::TtlMs(ttl_ms) => options.ttl_ms = ttl_ms,
            TableOption::RecordsMax(records) => options.records_max = records,
            TableOption::BytesMax(bytes) => options.bytes_max = bytes,
            TableOption::StoredIndexes(_) => {}
        }
        options
    }

    /// The changes that turn the options of `before` into these. `owned` and `local_content` cannot be changed.
    #[must_use]
    pub fn changes_from(&self, before: &Self) -> Vec<TableOption> {
        self.changeable().into_iter().filter(|option| before.with(*option) != *before).collect()
    }

    pub(crate) const fn changeable(&self) -> [TableOption; 6] {
        // All fields are named, so that a new option does not compile until it is listed.
        let Self {
            owned: _,
            local_content: _,
            load_order,
            record_bytes_max,
            read_only,
            ttl_ms,
            records_max,
            bytes_max,
        } = *self;
        [
            TableOption::LoadOrder(load_order),
            TableOption::RecordBytesMax(record_bytes_max),
            TableOption::TtlMs(ttl_ms),
            TableOption::RecordsMax(records_max),
            TableOption::BytesMax(bytes_max),
            TableOption::ReadOnly(read_only),
        ]
    }

    /// All options with their values, as text. They are taken from the serialised form, so none can be left out.
    pub(crate) fn properties(&self) -> Vec<(String, String)> {
        let text = |value: &Json| if value.is_null() { "none".to_owned() } else { value.to_string() };
        let json = serde_json::json!(self);
        json.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), text(value))).collect()
    }

    /// The first contradiction between options, if any.
    pub(crate) fn problem(&self) -> Option<&'static str> {
        match self {
            Self { owned: true, local_content: true, .. } => Some(
                "the options owned and local_content exclude each other: local records belong to their node anyway",
            ),
            Self { local_content: true, ttl_ms: Some(_), .. } => Some(
                "the options local_content and ttl_ms exclude each other: the leader does not expire local \
                 records",
            ),
            Self { record_bytes_max: Some(0), .. } => {
                Some("the option record_bytes_max is 0: no record would fit")
            }
            Self { ttl_ms: Some(0), .. } => {
                Some("the option ttl_ms is 0: every record would expire immediately")
            }
            Self { records_max: Some(0), .. } => Some("the option records_max is 0: no record would fit"),
            Self { bytes_max: Some(0), .. } => Some("the option bytes_max is 0: no record would fit"),
            _ => None,
        }
    }
}
