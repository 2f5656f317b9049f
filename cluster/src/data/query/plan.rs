//! How a query finds its records.

use std::fmt;

use serde::Serialize;
use tabularaft_store::IndexBounds;

use super::order::PathOrder;

/// The plan of a query, as [`Query::explain`](super::Query::explain) returns it: as text for people, and as
/// fields.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Plan {
    /// The table.
    pub table: String,
    /// How records are found.
    pub access: Access,
    /// How many records are read; a lower bound if it is not exact. A query with an order and a limit stops early if its
    /// records come in that order.
    pub rows: u64,
    /// Whether `rows` is exact.
    pub rows_exact: bool,
    /// The part of the filter that is checked on each record found, if there is one.
    pub rest: Option<String>,
    /// The fields by which the records have to be sorted afterwards; none if they come in the wanted order.
    pub sort: Option<String>,
    /// At most this many records are returned.
    pub limit: Option<usize>,
}

/// The access paths, the fastest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Access {
    /// By their keys.
    Key {
        /// The conditions on the key.
        condition: String,
    },
    /// By ranges of keys.
    KeyRange {
        /// The conditions on the key.
        condition: String,
    },
    /// Through a secondary index.
    Index {
        /// Its name.
        index: String,
        /// The conditions on its values; none if only its order is used.
        condition: Option<String>,
    },
    /// By reading all records.
    Scan,
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "table {}: {}", self.table, self.access)?;
        let more = if self.rows_exact { "" } else { " or more" };
        write!(f, ", {}{more} records looked at", self.rows)?;
        if let Some(rest) = &self.rest {
            write!(f, "; of these where {rest}")?;
        }
        if let Some(sort) = &self.sort {
            write!(f, "; sorted by {sort}")?;
        }
        if let Some(limit) = self.limit {
            write!(f, "; at most {limit}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key { condition } => write!(f, "by key, {condition}"),
            Self::KeyRange { condition } => write!(f, "range of keys, {condition}"),
            Self::Index { index, condition: Some(condition) } => write!(f, "index {index}, {condition}"),
            Self::Index { index, condition: None } => write!(f, "index {index}, for its order"),
            Self::Scan => f.write_str("scan of all records"),
        }
    }
}

/// The access path, as it is executed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Path {
    /// Whole keys, encoded, in ascending order.
    Keys(Vec<Vec<u8>>),
    /// Ranges of storage keys, in ascending order.
    KeyRanges(Vec<IndexBounds>),
    /// Ranges of entries of an index, in ascending order. `repeats`: a record may have several entries in them.
    Index {
        index: String,
        ranges: Vec<IndexBounds>,
        repeats: bool,
    },
    Scan,
}

/// An access path, its cost, and the conditions that it covers.
#[derive(Debug, Clone)]
pub(super) struct Chosen {
    pub(super) path: Path,
    pub(super) access: Access,
    pub(super) rows: u64,
    pub(super) rows_exact: bool,
    /// The conjuncts of the filter that need no further check on this path, by their positions.
    pub(super) covered: Vec<usize>,
    /// `None` if the records come in no order of their fields.
    pub(super) order: Option<PathOrder>,
}

impl Chosen {
    /// A path whose records are not counted yet.
    pub(super) fn new(path: Path, access: Access, covered: Vec<usize>, order: Option<PathOrder>) -> Self {
        Self { path, access, rows: 0, rows_exact: false, covered, order }
    }
}
