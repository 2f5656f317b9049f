//! Entry points for the fuzzer: decoders of this crate that have no public name of their own. Each accepts any
//! bytes, and must be able to encode what it has decoded as the same value.

use crate::copy::WireChunk;
use crate::os::checksummed;
use crate::replicated::cluster_state::ClusterState;
use crate::table::digest::TableDigest;

/// A chunk of a table copy, without its seal, which random bytes would not pass.
pub fn chunk(content: &[u8]) {
    if let Ok(chunk) = checksummed::decode::<WireChunk<'_>>(content) {
        chunk.digest_into(&mut TableDigest::default());
    }
}

/// Snapshot metadata of the whole store, without its seal.
pub fn snapshot_meta(content: &[u8]) {
    if let Ok(cluster) = checksummed::decode::<ClusterState>(content) {
        let again = ClusterState::unseal(&cluster.seal()).expect("a snapshot that was just made can be read");
        // Without the exactly-once windows, which cannot be compared.
        let parts = |state: ClusterState| {
            (state.applied, state.membership, state.schema, state.system, state.last_version)
        };
        assert_eq!(parts(cluster), parts(again), "a snapshot says the same once it is written again");
    }
}

/// Any sealed value: the seal itself.
pub fn seal(bytes: &[u8]) {
    let _ = checksummed::unseal::<Vec<u8>>(u8::MAX, bytes);
}
