//! The requests about tokens.

use serde::{Deserialize, Serialize};

use crate::admin::auth::caller::TokenRole;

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
    },
    /// The token of this name is deleted.
    Revoke(String),
    /// All tokens.
    List,
}

/// A token, without its text.
///
/// Persistent: never change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TokenInfo {
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: TokenRole,
    /// When it was made, in milliseconds since 1970.
    pub created_unix_ms: u64,
}
