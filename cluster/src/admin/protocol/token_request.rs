//! The requests about tokens.

use serde::{Deserialize, Serialize};
use tabularaft_schema::TableName;

use crate::admin::protocol::token_role::TokenRole;

/// A request about the tokens of the cluster.
///
/// Persistent: add, never change or reuse.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
// The simulation's operator matches every variant, so that it misses no new one.
#[cfg_attr(not(feature = "test-hooks"), non_exhaustive)]
pub enum TokenRequest {
    /// A token is made.
    Create {
        /// Its name.
        name: String,
        /// Its role.
        role: TokenRole,
        /// Its limits.
        scope: TokenScope,
    },
    /// The token of this name is deleted.
    Revoke(String),
    /// All tokens.
    List,
}

/// A token, without its text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TokenInfo {
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: TokenRole,
    /// When it was made, in milliseconds since 1970.
    pub created_unix_ms: u64,
    /// Its limits.
    pub scope: TokenScope,
}

/// What limits a token beyond its role. The default limits nothing.
///
/// Persistent: never change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct TokenScope {
    /// If there are any, the token is for the tables of these names and for nothing else.
    pub tables: Vec<TableName>,
    /// When the token ends, in milliseconds since 1970.
    pub expires_unix_ms: Option<u64>,
}
