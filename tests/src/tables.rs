//! The tables that most tests use.

use serde::{Deserialize, Serialize};
use tabularaft::Record;

/// One write of one writer, in memory.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "ram_event", kind = "bag", copy = "ram")]
pub struct RamEvent {
    /// The writer.
    #[key]
    pub writer: String,
    /// The number of the write.
    pub number: u64,
}

/// One write of one writer, on disk.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_event", kind = "bag", copy = "disc")]
pub struct DiscEvent {
    /// The writer.
    #[key]
    pub writer: String,
    /// The number of the write.
    pub number: u64,
}

/// What a writer has counted, in memory.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "ram_count", kind = "set", copy = "ram")]
pub struct RamCount {
    /// The writer.
    #[key]
    pub writer: String,
    /// The count.
    pub value: u64,
}

/// What a writer has counted, on disk.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_count", kind = "ordered-set", copy = "disc")]
pub struct DiscCount {
    /// The writer.
    #[key]
    pub writer: String,
    /// The count.
    pub value: u64,
}

/// A word under a key, in memory.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "ram_word", kind = "set", copy = "ram")]
pub struct RamWord {
    /// The key.
    #[key]
    pub key: String,
    /// The word.
    pub word: String,
}

/// A word under a key, on disk.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_word", kind = "ordered-set", copy = "disc")]
pub struct DiscWord {
    /// The key.
    #[key]
    pub key: String,
    /// The word.
    pub word: String,
}

/// A word under a key, on disk and not in memory.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "disc_only_word", kind = "ordered-set", copy = "disc-only")]
pub struct DiscOnlyWord {
    /// The key.
    #[key]
    pub key: String,
    /// The word.
    pub word: String,
}

/// A word that takes much more room than others, on disk.
#[derive(Record, Serialize, Deserialize, Debug, Clone, PartialEq, Eq)]
#[record(table = "large_word", kind = "set", copy = "disc")]
pub struct LargeWord {
    /// The key.
    #[key]
    pub key: String,
    /// The word, behind hundreds of kilobytes of zeros.
    pub word: String,
}

impl LargeWord {
    /// A record of 100 to 900 KB.
    pub fn new(key: impl ToString, word: u64) -> Self {
        let bytes = 100_000 * (1 + word % 9) as usize;
        Self { key: key.to_string(), word: "0".repeat(bytes) + &word.to_string() }
    }
}

impl RamWord {
    /// A record.
    pub fn new(key: impl ToString, word: impl ToString) -> Self {
        Self { key: key.to_string(), word: word.to_string() }
    }
}

impl DiscWord {
    /// A record.
    pub fn new(key: impl ToString, word: impl ToString) -> Self {
        Self { key: key.to_string(), word: word.to_string() }
    }
}

impl DiscOnlyWord {
    /// A record.
    pub fn new(key: impl ToString, word: impl ToString) -> Self {
        Self { key: key.to_string(), word: word.to_string() }
    }
}
