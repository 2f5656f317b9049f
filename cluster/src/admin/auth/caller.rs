//! The sender of an administrative request, and what its role allows.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::admin::protocol::error::{AdminError, AdminErrorKind};

/// What the holder of a token may do. Each role includes those before it.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum TokenRole {
    /// Reads the status and all records.
    Read,
    /// Also writes and deletes records.
    Write,
    /// Also changes tables, members and tokens, and calls services.
    Admin,
}

impl fmt::Display for TokenRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Admin => "admin",
        })
    }
}

impl FromStr for TokenRole {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let role = [Self::Read, Self::Write, Self::Admin].into_iter().find(|role| role.to_string() == text);
        role.ok_or_else(|| "the roles are read, write and admin".to_owned())
    }
}

#[derive(Clone)]
pub(crate) struct Caller {
    /// For audit events and messages: `token NAME`, `cluster secret` or `anonymous`.
    pub(crate) who: String,
    pub(crate) from: String,
    pub(crate) role: TokenRole,
    pub(crate) token: Option<String>,
}

impl Caller {
    pub(crate) fn require(&self, needed: TokenRole) -> Result<(), AdminError> {
        if self.role >= needed {
            return Ok(());
        }
        let Self { who, role, .. } = self;
        Err(AdminError::new(
            AdminErrorKind::Forbidden,
            format!(
                "this needs the role {needed}, and {who} has the role {role}; `store-admin token create NAME --role {needed}` \
                 makes such a token"
            ),
        ))
    }
}
