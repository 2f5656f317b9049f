//! Compares what two shards have of some slots. Each shard counts and hashes a range of keys in one view, so a fault of the
//! copy's cursor cannot hide a record from the comparison too.

use std::time::Duration;

use tabularaft::Durability;
use tabularaft::internal::raw::{self, Content, RawTable, Slotted};
use tabularaft::internal::store::{ContentDigest, IndexBounds};

use crate::error::ShardError;
use crate::routing::Shard;

/// The key of a bag is never divided, and may have millions of records.
const SCAN_TIMEOUT: Duration = Duration::from_secs(60);
/// Each shard deletes expired records by its own clock. So a record that ends this soon is not compared.
const EXPIRY_MARGIN_MS: u64 = 60_000;

/// The records that both shards are asked about.
pub(super) struct RangeProof {
    keys: IndexBounds,
    slots: Slotted,
    ends_after_unix_ms: u64,
}

impl RangeProof {
    pub(super) fn new(keys: IndexBounds, slots: Slotted) -> Self {
        Self { keys, slots, ends_after_unix_ms: raw::unix_ms() + EXPIRY_MARGIN_MS }
    }

    pub(super) async fn content(&self, shard: &Shard, part: &RawTable) -> Result<Content, ShardError> {
        let part = part.clone().limited(SCAN_TIMEOUT, Durability::default());
        let content = part.content(self.keys.clone(), self.slots.clone(), self.ends_after_unix_ms).await;
        content.map_err(|error| ShardError::from(error).at(&shard.name))
    }

    /// Fails if the contents differ. `import_age` is the time since the target got its first record.
    pub(super) fn compare(
        table: &str,
        (source, at_source): (&Shard, &Content),
        (target, at_target): (&Shard, &Content),
        import_age: Duration,
    ) -> Result<(), ShardError> {
        if !at_source.shape.layout.encodes_as(&at_target.shape.layout) {
            return Err(ShardError::Busy(format!("table {table} was altered, so the copy starts again")));
        }

        let ttl = at_target.shape.def.options.ttl_ms.map(Duration::from_millis);
        // The shards measure a time to live with other clocks than the mover's.
        let may_have_expired = ttl.is_some_and(|ttl| import_age >= ttl / 2);
        if agree(at_source.digest, at_target.digest, may_have_expired) {
            return Ok(());
        }
        Err(ShardError::Busy(format!(
            "the copy of table {table} in shard {} differs from shard {}, with {} records in a range that has {}; shard {1} \
             keeps the slots, and the copy starts again",
            target.name, source.name, at_target.digest.records, at_source.digest.records
        )))
    }
}

/// A record's time to live begins again at the target, but the source may be later in deleting the record. So the target may
/// lack records that have expired there.
fn agree(source: ContentDigest, target: ContentDigest, may_have_expired: bool) -> bool {
    source == target || (may_have_expired && target.records < source.records)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_expiry_excuses_missing_records_and_nothing_excuses_other_records() {
        let source = ContentDigest { records: 5, sum: 77 };
        let cases = [
            ((5, 77), false, true),
            ((5, 78), false, false),
            ((5, 78), true, false),
            ((4, 60), false, false),
            ((4, 60), true, true),
            ((6, 90), true, false),
        ];
        for ((records, sum), may_have_expired, expected) in cases {
            let target = ContentDigest { records, sum };
            assert_eq!(agree(source, target, may_have_expired), expected, "{target:?}, {may_have_expired}");
        }
    }
}
