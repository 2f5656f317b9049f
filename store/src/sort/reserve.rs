//! What a sort leaves free on its volume.

/// Below this a node refuses every write to a disc table.
pub(crate) const RESERVE_BYTES_MIN: u64 = 1 << 20;

/// What a sort or a build leaves to the log and the checkpoints, of a volume that had `free_bytes` at its beginning.
pub(crate) fn reserve_bytes(free_bytes: u64, checkpoint_bytes: usize) -> u64 {
    RESERVE_BYTES_MIN + (free_bytes / 4).min((checkpoint_bytes as u64).saturating_mul(2))
}
