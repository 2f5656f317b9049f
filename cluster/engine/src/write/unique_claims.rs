//! Values of unique indexes that entries in flight claim.

use std::collections::{HashMap, VecDeque};

use bytes::Bytes;
use tabularaft_schema::TableId;

/// A value of one unique index: the table, the place of the index in its definition, and the encoded value.
pub(super) type UniqueValue = (TableId, usize, Bytes);

/// Claimed values, and the records that claim them. None is missing, but some may be outdated: check the record.
#[derive(Debug, Default)]
pub(super) struct UniqueClaims {
    keys: HashMap<UniqueValue, Vec<(u64, Bytes)>>,
    /// Invariant: holds exactly the claims of `keys`, by entry.
    entries: VecDeque<(u64, UniqueValue)>,
}

impl UniqueClaims {
    pub(super) fn add(&mut self, entry: u64, claimed: UniqueValue, storage_key: Bytes) {
        self.keys.entry(claimed.clone()).or_default().push((entry, storage_key));
        self.entries.push_back((entry, claimed));
    }

    /// The storage keys of records that have claimed the value.
    pub(super) fn of(&self, claimed: &UniqueValue) -> impl Iterator<Item = &Bytes> {
        self.keys.get(claimed).into_iter().flatten().map(|(_, key)| key)
    }

    /// Drops the claims of entries up to `entry`: the view shows them now.
    pub(super) fn retire(&mut self, entry: u64) {
        while self.entries.front().is_some_and(|(first, _)| *first <= entry) {
            let Some((_, claimed)) = self.entries.pop_front() else { return };
            if let Some(keys) = self.keys.get_mut(&claimed) {
                keys.retain(|(of, _)| *of > entry);
                if keys.is_empty() {
                    self.keys.remove(&claimed);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_lasts_until_its_entry_is_in_the_view() {
        let value: UniqueValue = (TableId(1), 0, Bytes::from_static(b"v"));
        let mut claims = UniqueClaims::default();
        claims.add(1, value.clone(), Bytes::from_static(b"a"));
        claims.add(2, value.clone(), Bytes::from_static(b"b"));
        claims.retire(1);
        assert_eq!(claims.of(&value).collect::<Vec<_>>(), ["b"]);
        claims.retire(2);
        assert_eq!(claims.of(&value).count(), 0);
        assert!(claims.keys.is_empty() && claims.entries.is_empty());
    }
}
