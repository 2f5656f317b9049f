//! Compares what two shards have of some slots. Each shard counts and hashes a range of keys in one view, so a fault of the
//! copy's cursor cannot hide a record from the comparison too.

use std::time::Duration;

use tabularaft::Durability;
use tabularaft::remote::raw::{self, Content, RawTable, Slotted};
use tabularaft::store::IndexBounds;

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
        if agree((at_source.records, at_source.sum), (at_target.records, at_target.sum), may_have_expired) {
            return Ok(());
        }
        Err(ShardError::Busy(format!(
            "the copy of table {table} in shard {} differs from shard {}, with {} records in a range that has {}; shard {1} \
             keeps the slots, and the copy starts again",
            target.name, source.name, at_target.records, at_source.records
        )))
    }
}

/// Each side is a count, and a sum of hashes unless the node is of release 0.1.2. A record's time to live begins again at the
/// target, but the source may be later in deleting the record. So the target may lack records that have expired there.
fn agree(source: (u64, Option<u128>), target: (u64, Option<u128>), may_have_expired: bool) -> bool {
    if source.0 != target.0 {
        return may_have_expired && target.0 < source.0;
    }
    source.1.zip(target.1).is_none_or(|(ours, theirs)| ours == theirs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_old_node_excuses_a_missing_hash_and_only_expiry_excuses_missing_records() {
        let source = (5, Some(77));
        let cases = [
            ((5, Some(77)), false, true),
            ((5, Some(78)), false, false),
            ((5, Some(78)), true, false),
            ((5, None), false, true),
            ((4, None), false, false),
            ((4, Some(60)), false, false),
            ((4, Some(60)), true, true),
            ((6, Some(90)), true, false),
        ];
        for (target, may_have_expired, expected) in cases {
            assert_eq!(agree(source, target, may_have_expired), expected, "{target:?}, {may_have_expired}");
        }
    }
}
