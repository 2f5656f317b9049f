//! Why the leader refuses a request.

use serde::{Deserialize, Serialize};
use tabularaft_schema::{NodeName, TableDef, TableName};
use tabularaft_store::TableView;

/// Why a request did not and will not happen. Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Rejection {
    /// The table was dropped, or has never been.
    #[error("there is no table with id {0}; it may have been dropped")]
    NoSuchTable(u64),
    /// `insert_new`, or a transaction's `insert_or_fail`, found a record under the key.
    #[error("table {table}: a record with this key exists (version {version})")]
    KeyExists {
        /// The table's name.
        table: String,
        /// The version of the record that is there.
        version: u64,
    },
    /// A compare-and-swap found another version; zero stands for no record.
    #[error("table {table}: expected version {expected}, found {found} (0 = no record)")]
    VersionDiffers {
        /// The table's name.
        table: String,
        /// The version asked for.
        expected: u64,
        /// The version found.
        found: u64,
    },
    /// A record was to be changed or replaced, and there is none.
    #[error("table {table}: there is no record with this key")]
    NoSuchRecord {
        /// The table's name.
        table: String,
    },
    /// The record is over the limit.
    #[error(
        "table {table}: the record has {bytes} bytes, the limit is {limit}; raise record_bytes_max or split the record"
    )]
    RecordTooLarge {
        /// The table's name.
        table: String,
        /// Bytes of key and record.
        bytes: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// The key alone is over the limit.
    #[error("table {table}: the key has {bytes} bytes, the limit is {limit}")]
    KeyTooLarge {
        /// The table's name.
        table: String,
        /// Bytes of the encoded key.
        bytes: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// The request changes more than fits into one entry of the log.
    #[error(
        "the request makes changes of {bytes} bytes or more, and one request may make {limit}: \
         split it into several"
    )]
    RequestTooLarge {
        /// Bytes of the changes, as far as they were looked at.
        bytes: u64,
        /// The limit in bytes.
        limit: u64,
    },
    /// The operation does not fit the table's kind, the field's type, or the free space of the volumes.
    #[error("table {table}: {why}")]
    NotApplicable {
        /// The table's name.
        table: String,
        /// What does not fit.
        why: String,
        /// See [`Rejection::is_disk_full`].
        is_disk_full: bool,
    },
    /// The leader has no loaded copy of the table yet.
    #[error(
        "table {table} is still being loaded on the leader; `store-admin cluster status` says what it waits for"
    )]
    TableLoading {
        /// The table's name.
        table: String,
    },
    /// A change of the schema does not apply.
    #[error("{0}")]
    Schema(String),
    /// A change of the members does not apply.
    #[error("{0}")]
    Member(String),
    /// What a transaction has read has changed since, so it is to be run again.
    #[error("table {table}: a record that the transaction has read has changed since")]
    Conflict {
        /// The table's name.
        table: String,
        /// The storage key of the record that has changed; `None` if only the table is known.
        key: Option<Vec<u8>>,
        /// Whether the record was read by its key, and not as one of a range.
        by_key: bool,
        /// A view whose last version is this one or greater shows the change.
        version: u64,
    },
    /// The table takes no writes.
    #[error(
        "table {table} is read-only; `store-admin table set {table} --read-only off` allows writes again"
    )]
    ReadOnly {
        /// The table's name.
        table: String,
    },
    /// The write would make the table exceed what it may hold.
    #[error(
        "table {table} is full: it holds {now} of at most {limit} {of}; delete records, or raise {option}",
        option = of.option()
    )]
    TableFull {
        /// The table's name.
        table: String,
        /// What there is too much of.
        of: TableLimit,
        /// The limit.
        limit: u64,
        /// How much the table holds now, writes that were decided before this one included.
        now: u64,
    },
    /// Another record has a value that only one may have.
    #[error(
        "table {table}: the value {value} of the unique index {index} is taken by the record with key {key}{}",
        if *.has_none {
            "; `None` counts as a value in an index over several fields, unless the index has the option `nulls_distinct`"
        } else {
            ""
        }
    )]
    #[non_exhaustive]
    UniqueViolation {
        /// The table's name.
        table: TableName,
        /// The index, by the name that the writer's record type gives it.
        index: String,
        /// The value, as JSON.
        value: String,
        /// The key of the record that has it, as JSON.
        key: String,
        /// A checksum of the table that the writer's record type names; a handle may have opened another. The name itself would
        /// make every error too large for Clippy.
        #[doc(hidden)]
        record: u32,
        /// Whether a part of the value is `None`.
        #[doc(hidden)]
        has_none: bool,
    },
    /// The leader has not built the index yet.
    #[error("secondary index {index} of table {table} is still being built on the leader")]
    IndexBuilding {
        /// The table's name.
        table: String,
        /// The index.
        index: String,
    },
    /// An index cannot become unique, because of the records that there are.
    #[error("table {table}: index {index} cannot be unique, {values} values have more than one record: {}", listed(.first, *.values))]
    Duplicates {
        /// The table's name.
        table: String,
        /// The index.
        index: String,
        /// How many values occur more than once.
        values: u64,
        /// The first of them.
        first: Vec<DuplicateValue>,
    },
    /// The write is of another record version than the table, and cannot be brought to it.
    #[error(
        "table {table} has records of record version {present} now, and this write is of version {written}: {why}; \
         use the record type of version {present}"
    )]
    RecordVersion {
        /// The table's name.
        table: String,
        /// The record version of the write.
        written: u32,
        /// The table's.
        present: u32,
        /// What is in the way.
        why: String,
    },
    /// A record is not fit for the shape that the table was to get.
    #[error(
        "table {table}: the record with the key {key} cannot be transformed: {why}; the table is unchanged"
    )]
    Migration {
        /// The table's name.
        table: String,
        /// The key, as JSON.
        key: String,
        /// What the migration says.
        why: String,
    },
    /// A record was to be replaced, and it is another one, or there is none.
    #[error(
        "table {table}: the stored record differs from the one to be replaced (its version is {version}, 0 \
         = no record)"
    )]
    ValueDiffers {
        /// The table's name.
        table: String,
        /// The version of the record that is there; zero: there is none.
        version: u64,
    },
    /// The program of the leader has no function of this name.
    #[error("the leader has no function {function}; register it in the programs of all nodes")]
    NoSuchFunction {
        /// The function's name.
        function: String,
    },
    /// The function refused.
    #[error("function {function}: {why}")]
    Function {
        /// The function's name.
        function: String,
        /// What it said.
        why: String,
    },
    /// The write requires a token that is no longer valid.
    #[error(
        "token {token} of lock {lock} is no longer valid; stop the work that the lock protects, and acquire \
         the lock again"
    )]
    StaleToken {
        /// The lock.
        lock: String,
        /// The number of the token.
        token: u64,
    },
    /// A unique name or a lock has a holder.
    #[error("{name} is taken by {holder}")]
    NameTaken {
        /// The name.
        name: String,
        /// The node that has it.
        holder: NodeName,
        /// Since when, in milliseconds since 1970.
        since_unix_ms: u64,
    },
    /// Too many callers wait for a lock.
    #[error(
        "{limit} callers wait for lock {lock} already; try again later, or let only one task per node \
         acquire it"
    )]
    LockQueueFull {
        /// The lock.
        lock: String,
        /// How many may wait.
        limit: u64,
    },
    /// A singleton cannot be moved.
    #[error("{0}")]
    Singleton(String),
    /// The table is one of the store's own tables, such as those of services and locks.
    #[error(
        "table {table} is a system table, and can only be read; use the commands for services, locks and \
         singletons"
    )]
    SystemTable {
        /// The table's name.
        table: String,
    },
    /// The record type has fields that the table does not have yet.
    #[error(
        "table {table} is not expanded for this record type yet; `create_table` or a boot hook does that as soon as there is a leader"
    )]
    #[non_exhaustive]
    NotExpanded {
        /// The table's name.
        table: String,
    },
    /// The table has another definition than the one for which the request was checked.
    #[error("the table was changed, replaced or dropped after it was checked; try again")]
    Redefined,
    /// The leader's program lacks a migration. The node that has sent the change reports this as [`Rejection::Schema`].
    #[error("{0}")]
    NoMigration(String),
    /// A failover or a later write of the same client has overtaken the write. A client repeats such a write by itself.
    #[error("a failover or a later write of the same client has overtaken the write")]
    Overtaken,
    /// The request depends on records that may have expired. The leader has yet to compare the voters' clocks, or to delete
    /// many such records.
    #[error("table {table}: the leader is still finding or deleting the expired records; try again")]
    ExpiryPending {
        /// The table's name.
        table: String,
    },
}

pub(super) fn name(copy: &TableView) -> String {
    copy.def().name.to_string()
}

pub fn not_applicable(def: &TableDef, why: impl ToString) -> Rejection {
    Rejection::NotApplicable { table: def.name.to_string(), why: why.to_string(), is_disk_full: false }
}

/// What a table may hold only so much of. Wire format: add, never change or reuse a variant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TableLimit {
    /// See [`records_max`](tabularaft_schema::TableOptions::records_max).
    Records,
    /// See [`bytes_max`](tabularaft_schema::TableOptions::bytes_max).
    Bytes,
}

impl TableLimit {
    fn option(self) -> &'static str {
        match self {
            TableLimit::Records => "records_max",
            TableLimit::Bytes => "bytes_max",
        }
    }
}

impl std::fmt::Display for TableLimit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            TableLimit::Records => "records",
            TableLimit::Bytes => "bytes",
        })
    }
}

/// A value that more than one record has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DuplicateValue {
    /// The value, as JSON.
    pub value: String,
    /// The keys of the first records that have it, as JSON.
    pub keys: Vec<String>,
}

fn listed(first: &[DuplicateValue], values: u64) -> String {
    let one =
        |duplicate: &DuplicateValue| format!("{} (keys {})", duplicate.value, duplicate.keys.join(", "));
    let mut text = first.iter().map(one).collect::<Vec<_>>().join("; ");
    if values > first.len() as u64 {
        text.push_str("; …");
    }
    text
}

impl Rejection {
    /// The variant is `#[non_exhaustive]`, so the upper layers cannot write it out.
    #[doc(hidden)]
    pub fn not_expanded(table: String) -> Self {
        Self::NotExpanded { table }
    }

    /// Whether the same request may succeed a little later.
    pub fn is_retryable(&self) -> bool {
        self.is_leader_preparing()
            || matches!(self, Rejection::Conflict { .. } | Rejection::LockQueueFull { .. })
    }

    /// Whether the leader is still at work on the table. A write waits for that by itself.
    #[doc(hidden)]
    pub fn is_leader_preparing(&self) -> bool {
        matches!(
            self,
            Rejection::TableLoading { .. }
                | Rejection::IndexBuilding { .. }
                | Rejection::NotExpanded { .. }
                | Rejection::ExpiryPending { .. }
        )
    }

    /// Whether the write was refused because the volumes that hold its table are full, or nearly so.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, Rejection::NotApplicable { is_disk_full: true, .. })
    }
}
