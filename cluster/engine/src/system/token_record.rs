//! The record of an access token.

use serde::{Deserialize, Serialize};
use tabularaft_schema::Record;

/// Persistent: the order of the fields is the format.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "tabularaft_token", kind = "ordered-set", read_only, crate = "tabularaft_schema")]
#[doc(hidden)]
pub struct TokenRecord {
    #[key]
    pub name: String,
    /// The role, and for a narrower token a space and its scope as JSON. A release that does not understand all of this text
    /// takes the token for invalid, and so never for a wider one.
    pub role: String,
    /// A token is too random to be guessed, so its hash needs neither salt nor cost.
    pub hash: String,
    pub created_unix_ms: u64,
}
