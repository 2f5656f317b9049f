//! The properties of a table that both a program declares and an operator sets.

use std::time::Duration;

use super::copy_mode::CopyMode;
use super::definition::TableDef;
use super::options::{TableOption, TableOptions};

/// One property with its value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Setting {
    Copy(CopyMode),
    Option(TableOption),
}

impl Setting {
    /// Always in the same order.
    pub(crate) fn all(copy: CopyMode, options: &TableOptions) -> Vec<Self> {
        std::iter::once(Self::Copy(copy)).chain(options.changeable().map(Self::Option)).collect()
    }

    pub(crate) fn of(def: &TableDef) -> Vec<Self> {
        Self::all(def.copy, &def.options)
    }

    /// Not among [`all`](Self::all), since the layout has it.
    pub(crate) const fn stored_indexes(is_on: bool) -> Self {
        Self::Option(TableOption::StoredIndexes(is_on))
    }

    /// Persistent. It is also the flag of `store-admin table set`.
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Copy(_) => "copy",
            Self::Option(TableOption::ReadOnly(_)) => "read-only",
            Self::Option(TableOption::LoadOrder(_)) => "load-order",
            Self::Option(TableOption::RecordBytesMax(_)) => "record-bytes-max",
            Self::Option(TableOption::TtlMs(_)) => "ttl",
            Self::Option(TableOption::RecordsMax(_)) => "records-max",
            Self::Option(TableOption::BytesMax(_)) => "bytes-max",
            Self::Option(TableOption::StoredIndexes(_)) => "stored-indexes",
        }
    }

    /// As `store-admin table set` takes it.
    pub(crate) fn value(self) -> String {
        let time = |ms| humantime::format_duration(Duration::from_millis(ms)).to_string().replace(' ', "");
        let text = match self {
            Self::Copy(mode) => Some(mode.to_string()),
            Self::Option(TableOption::ReadOnly(is_on) | TableOption::StoredIndexes(is_on)) => {
                Some(if is_on { "on" } else { "off" }.to_owned())
            }
            Self::Option(TableOption::LoadOrder(order)) => Some(order.to_string()),
            Self::Option(TableOption::RecordBytesMax(bytes)) => bytes.map(|bytes| bytes.to_string()),
            Self::Option(TableOption::TtlMs(ms)) => ms.map(time),
            Self::Option(TableOption::RecordsMax(most) | TableOption::BytesMax(most)) => {
                most.map(|most| most.to_string())
            }
        };
        text.unwrap_or_else(|| "none".to_owned())
    }

    pub(crate) fn apply(self, def: &mut TableDef) {
        match self {
            Self::Copy(mode) => def.copy = mode,
            Self::Option(option) => def.options = def.options.with(option),
        }
    }

    /// Whether the table would keep every record, and accept every write, that it does now.
    pub(crate) fn loses_nothing_of(self, def: &TableDef) -> bool {
        let now = &def.options;
        let rises = |new: Option<u64>, old: Option<u64>| new.unwrap_or(u64::MAX) >= old.unwrap_or(u64::MAX);
        match self {
            Self::Copy(mode) => mode.is_on_disk() || mode == def.copy,
            Self::Option(TableOption::ReadOnly(is_on)) => !is_on || now.read_only,
            Self::Option(TableOption::LoadOrder(_) | TableOption::StoredIndexes(_)) => true,
            Self::Option(TableOption::RecordBytesMax(bytes)) => {
                bytes.unwrap_or(USUAL_RECORD_BYTES_MAX)
                    >= now.record_bytes_max.unwrap_or(USUAL_RECORD_BYTES_MAX)
            }
            Self::Option(TableOption::TtlMs(ms)) => rises(ms, now.ttl_ms),
            Self::Option(TableOption::RecordsMax(records)) => rises(records, now.records_max),
            Self::Option(TableOption::BytesMax(bytes)) => rises(bytes, now.bytes_max),
        }
    }
}

/// Persistent: what a table without a limit of its own is taken to allow. It is the default of the nodes' setting.
const USUAL_RECORD_BYTES_MAX: u32 = 1 << 20;
