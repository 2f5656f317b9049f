//! The texts and the disguised values on which released programs depend. Persistent: never change.
//!
//! Some causes cross a socket only as words in a message. The node takes these words from [`Cause`], and whoever decodes
//! such a message turns the words into the cause again. No other code knows the words.
//! `tests/fixtures/texts-v1/` has a message of a release for each cause. A new cause gets a variant on the wire, not a text.
//!
//! These values travel in fields that were made for something else. Add no further disguise: use a feature level.
//!
//! | value | disguise | where |
//! |---|---|---|
//! | the digest of a table's definition | a record version, under a table id with [`DIGEST_BIT`] | `engine/write/as_checked.rs` |
//! | `Durability::Written` | `Op::Nothing` as the last operation of a request | `engine/write/durability.rs` |
//! | the option `stored_indexes` | the texts "stored indexes" and "stored indexes are declared" in `History::unexplained` | `schema/src/layout/` |
//! | an index that a migration keeps | the activation of an active index | `engine/write/kept_indexes.rs` |

use std::fmt;

/// With this bit in a table's id, the number beside the id is the digest of the table's definition.
pub(crate) const DIGEST_BIT: u64 = 1 << 63;

/// A cause that a message tells only by its words. It is displayed as these words. Not public API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// The node runs an older release, which does not know an administrative request.
    UnknownRequest,
    /// A table has another shape than the records of an administrative request.
    Reshaped,
    /// A table has another definition than the definition for which a request was checked.
    Redefined,
    /// The volumes of a table are full.
    DiskFull,
    /// The leader lacks a migration.
    NoMigration,
    /// The source of a copy serves too many other copies.
    BusySource,
    /// A warning of the status says that the node has left its cluster.
    LeftCluster,
    /// The node has `clients_max` clients. The words stand between the node's name and the reason.
    TooManyClients,
    /// A subscription's position is from before a recovery. Only release 0.1.2 has no variant for this cause.
    BeforeRecovery,
    /// An HTTP status 429 is about tokens, and not about load.
    WrongTokens,
    /// A node's membership has ended because of old files. The words begin the reason in the identity file.
    OldFiles,
    /// The same for the second of two nodes on copies of one data directory.
    RefusedCopy,
}

impl Cause {
    #[doc(hidden)]
    pub const fn words(self) -> &'static str {
        match self {
            Self::UnknownRequest => "cannot be read",
            Self::Reshaped => "has changed its shape meanwhile; run the command again",
            Self::Redefined => "the table was changed, replaced or dropped after it was checked; try again",
            Self::DiskFull => "the volumes ",
            Self::NoMigration => "there is no migration",
            Self::BusySource => "too many concurrent copies are being made from this node; try again later",
            Self::LeftCluster => "has left its cluster",
            Self::TooManyClients => " takes no more clients: ",
            Self::BeforeRecovery => "recovered",
            Self::WrongTokens => "wrong tokens",
            Self::OldFiles => "stopped for its old files",
            Self::RefusedCopy => "refused, because",
        }
    }

    /// The first of the `possible` causes that the message tells. The kind of the message decides which are possible.
    #[must_use]
    pub fn told_by(message: &str, possible: &[Self]) -> Option<Self> {
        possible.iter().copied().find(|cause| match cause {
            Self::Redefined | Self::BusySource => message == cause.words(),
            Self::DiskFull | Self::OldFiles | Self::RefusedCopy => message.starts_with(cause.words()),
            Self::Reshaped => message.ends_with(cause.words()),
            _ => message.contains(cause.words()),
        })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.words())
    }
}

#[cfg(test)]
mod tests {
    use tabularaft_schema::MigrationError;

    use super::Cause::{self, *};

    const ALL: [Cause; 10] = [
        UnknownRequest,
        Reshaped,
        Redefined,
        DiskFull,
        NoMigration,
        BusySource,
        LeftCluster,
        TooManyClients,
        BeforeRecovery,
        WrongTokens,
    ];

    #[test]
    fn the_words_are_those_of_the_releases_and_tell_their_messages_apart() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/texts-v1/causes.json");
        let released: serde_json::Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
        for cause in ALL {
            let sample = &released[format!("{cause:?}")];
            assert_eq!(sample["words"], cause.words());
            assert_eq!(Cause::told_by(sample["message"].as_str().unwrap(), &ALL), Some(cause));
        }
    }

    #[test]
    fn the_stored_reasons_of_release_0_1_5_keep_their_causes() {
        for (reason, cause) in [
            ("stopped for its old files: n1@host (log index 9) has another history", Some(OldFiles)),
            ("refused, because n1@host already runs at 10.0.0.1:7100", Some(RefusedCopy)),
            ("removed from the cluster at log index 9", None),
        ] {
            assert_eq!(Cause::told_by(reason, &[OldFiles, RefusedCopy]), cause);
        }
    }

    #[test]
    fn the_schema_writes_the_words_for_a_missing_migration() {
        let error =
            MigrationError::Missing { table: "t".parse().unwrap(), from: 1, to: 2, why: String::new() };
        assert_eq!(Cause::told_by(&error.to_string(), &ALL), Some(NoMigration));
    }
}
