//! The size limits of requests, log entries and answers. Whatever callers ask for, nothing exceeds a message.
//!
//! An entry is closed once its effects have [`ENTRY_BYTES`], so it has at most that and the effects of one request
//! more. A request is rejected for the size of its own effects, never because of others in the entry. Only
//! deletions, or only writes within the other limits, never exceed it: a deletion names its records and does not
//! hold them.

use tabularaft_schema::Schema;
use tabularaft_store::log::PAYLOAD_BYTES_MAX;

use super::rejection::Rejection;

/// An entry is closed once its effects have this many bytes.
pub(crate) const ENTRY_BYTES: usize = 1024 * 1024;
/// The largest size of the effects of one request.
pub(crate) const EFFECTS_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The most that the deletions of due records before one attempt of a request add to its entry.
pub(super) const DELETED_BYTES_MAX: usize = 512 * 1024;
// Each entry can be sent, with its outcomes and metadata.
const _: () = assert!(ENTRY_BYTES + EFFECTS_BYTES_MAX + DELETED_BYTES_MAX + (1 << 20) < PAYLOAD_BYTES_MAX);

/// The largest request to the leader: two of the largest records, as in a replacement, and their keys.
pub(crate) const REQUEST_BYTES_MAX: usize = 18 * 1024 * 1024;
/// The longest encoded key. Deletions, cursors and indexes hold keys too, without their records.
pub const KEY_BYTES_MAX: usize = 256 * 1024;
/// The largest size of all definitions together: each node that joins gets them as one message.
const SCHEMA_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The largest record that a migration may produce: no setting allows larger ones.
pub(crate) const MIGRATED_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Keys and values in messages are cut to this many bytes.
const TEXT_BYTES_MAX: usize = 512;

/// Rejects definitions that together could not be sent.
pub(super) fn check_schema(next: &Schema) -> Result<(), Rejection> {
    match next.table_bytes() {
        bytes if bytes <= SCHEMA_BYTES_MAX => Ok(()),
        bytes => Err(Rejection::Schema(format!(
            "all definitions together would have {bytes} bytes, at most {SCHEMA_BYTES_MAX} are possible: drop tables"
        ))),
    }
}

/// The beginning of a text that may be as long as a record.
pub(super) fn abridged(mut text: String) -> String {
    if text.len() > TEXT_BYTES_MAX {
        let end = text.char_indices().map(|(at, _)| at).take_while(|at| *at <= TEXT_BYTES_MAX).last();
        text.truncate(end.unwrap_or(0));
        text.push('…');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_is_cut_between_two_characters() {
        assert_eq!(abridged("short".to_owned()), "short");
        let text = abridged("ä".repeat(10_000));
        assert!(text.ends_with("ä…") && text.len() <= TEXT_BYTES_MAX + 4, "{}", text.len());
    }
}
