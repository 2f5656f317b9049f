//! The jobs, and the result that each must have.

use std::fmt;

use super::records::FILTER_MATCHES;

/// The jobs run in this order, each on the table that the former jobs have left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub(super) enum Job {
    /// Reads a CSV file into the empty table
    Load,
    /// Counts the ten records that meet a condition, without an index
    Filter,
    /// Writes a CSV file in key order
    Dump,
    /// Writes a backup
    Backup,
    /// Restores that backup
    Restore,
    /// Adds an index on a text
    Index,
    /// Drops a field, and rewrites every record
    Transformation,
    /// Deletes every other record by a condition
    Deletion,
    /// Deletes the remaining records by a time to live
    Expiry,
}

impl Job {
    /// Whether this job needs the result of `earlier`. The jobs that change records also maintain one index.
    pub(super) fn needs(self, earlier: Self) -> bool {
        match earlier {
            Self::Load => true,
            Self::Backup => self == Self::Restore,
            Self::Index => self > Self::Index,
            Self::Deletion => self == Self::Expiry,
            _ => false,
        }
    }

    pub(super) fn changes_the_table(self) -> bool {
        !matches!(self, Self::Filter | Self::Dump | Self::Backup)
    }

    pub(super) fn can_be_repeated(self) -> bool {
        matches!(self, Self::Filter | Self::Dump)
    }

    /// What [`Contestant::count`](super::contestant::Contestant::count) must find, if the load had this many records.
    pub(super) fn expected_count(self, records: u64) -> u64 {
        match self {
            Self::Filter => FILTER_MATCHES,
            Self::Deletion => records.div_ceil(2),
            Self::Expiry => 0,
            _ => records,
        }
    }
}

impl fmt::Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}
