//! The roles of tokens.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// What the holder of a token may do. Each role includes the lower ones: `Metrics < Read < Write < Admin`.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum TokenRole {
    /// Reads the status and all records.
    Read,
    /// Also writes and deletes records.
    Write,
    /// Also changes tables, members and tokens, and calls services.
    Admin,
    /// Reads only `/metrics`.
    Metrics,
}

impl Ord for TokenRole {
    fn cmp(&self, other: &Self) -> Ordering {
        let rank = |role: Self| (role != Self::Metrics, role as u8);
        rank(*self).cmp(&rank(*other))
    }
}

impl PartialOrd for TokenRole {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for TokenRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Admin => "admin",
            Self::Metrics => "metrics",
        })
    }
}

impl FromStr for TokenRole {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let role = [Self::Metrics, Self::Read, Self::Write, Self::Admin]
            .into_iter()
            .find(|role| role.to_string() == text);
        role.ok_or_else(|| "the roles are metrics, read, write and admin".to_owned())
    }
}
