//! The texts and the disguised values on which released programs depend. Persistent: never change.
//!
//! Some causes cross a socket only as words in a message. The node takes these words from [`Cause`], and whoever decodes
//! such a message turns the words into the cause again. No other code knows the words, and `cargo xtask tidy` lists the
//! functions that may read a message.
//! `tests/fixtures/texts-v1/` has a message of a release for each cause. A new cause gets a variant on the wire, not a text.
//!
//! These values travel in fields that were made for something else. Add no further disguise: use a feature level.
//!
//! | value | disguise | where |
//! |---|---|---|
//! | the digest of a table's definition | a record version, under a table id with a high bit | `engine/write/as_checked.rs` |
//! | `Durability::Written` | `Op::Nothing` as the last operation of a request | `engine/write/durability.rs` |
//! | the option `stored_indexes` | the texts "stored indexes" and "stored indexes are declared" in `History::unexplained` | `schema/src/layout/` |
//! | an index that a migration keeps | the activation of an active index | `engine/write/kept_indexes.rs` |

use std::fmt;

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
    /// A node cannot decode a call.
    UnreadableCall,
    /// A node cannot decode a request of the typed client.
    UnknownRemoteRequest,
    /// The leader of the term to which a write was bound has been replaced. The words stand after that term.
    LeaderReplaced,
    /// A later write of the same client has overtaken a write.
    LateWrite,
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
            Self::UnreadableCall => "the peer's message cannot be read: ",
            Self::UnknownRemoteRequest => "this node does not understand the request",
            Self::LeaderReplaced => " has been replaced",
            Self::LateWrite => "the client may have given this write up",
        }
    }

    /// The first of the `possible` causes that the message tells. The kind of the message decides which are possible.
    #[must_use]
    pub fn told_by(message: &str, possible: &[Self]) -> Option<Self> {
        possible.iter().copied().find(|cause| match cause {
            Self::Redefined | Self::BusySource | Self::UnknownRemoteRequest | Self::LateWrite => {
                message == cause.words()
            }
            Self::DiskFull | Self::UnreadableCall | Self::OldFiles | Self::RefusedCopy => {
                message.starts_with(cause.words())
            }
            Self::Reshaped | Self::LeaderReplaced => message.ends_with(cause.words()),
            _ => message.contains(cause.words()),
        })
    }

    /// What stands before and after the words in a message that tells this cause.
    #[doc(hidden)]
    #[must_use]
    pub fn split(self, message: &str) -> Option<(&str, &str)> {
        message.split_once(self.words())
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

    const ALL: [Cause; 14] = [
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
        UnreadableCall,
        UnknownRemoteRequest,
        LeaderReplaced,
        LateWrite,
    ];

    #[test]
    fn the_words_are_those_of_the_releases_and_tell_their_messages_apart() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/texts-v1");
        let mut released = serde_json::Map::new();
        for file in std::fs::read_dir(folder).unwrap() {
            let bytes = std::fs::read(file.unwrap().path()).unwrap();
            released.append(&mut serde_json::from_slice(&bytes).unwrap());
        }

        for cause in ALL {
            let sample = &released[&format!("{cause:?}")];
            assert_eq!(sample["words"], cause.words());
            let message = sample["message"].as_str().unwrap();
            // No kind of message has both causes, whose words overlap.
            let possible =
                ALL.into_iter().filter(|other| (cause, *other) != (UnreadableCall, UnknownRequest));
            assert_eq!(Cause::told_by(message, &Vec::from_iter(possible)), Some(cause));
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
