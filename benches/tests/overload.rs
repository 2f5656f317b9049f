//! More writers than a cluster can serve: they wait in bounded queues. The figures of a longer run are in
//! `benches/RESULTS.md`.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test may panic")]

use std::path::Path;
use std::time::Duration;

use tabularaft_benches::cluster::Role;
use tabularaft_benches::figures::overload::{both_paused, has_recovered, one_paused, small};

/// No node may hold more memory than this: `docs/reference/limits.md` explains the bound.
const RESIDENT_BYTES_MAX: u64 = 512 * 1024 * 1024;
/// What the nodes run.
const PROGRAM: &str = env!("CARGO_BIN_EXE_measure");

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn ten_thousand_writers_and_a_paused_follower_leave_memory_bounded_and_the_others_writing() {
    let dir = tempfile::tempdir().unwrap();
    for role in [Role::Leader, Role::Follower] {
        let load = small(Path::new(PROGRAM), dir.path());
        let seen = one_paused(&load, role).await.unwrap();
        println!("{role:?}: {seen:?}");
        assert_eq!(seen.failed, 0, "waiting is all that happens to writers");
        assert!(seen.resident_bytes.iter().all(|bytes| *bytes < RESIDENT_BYTES_MAX), "{seen:?}");
        let longest_gap = Duration::from_micros(seen.longest_gap_micros);
        assert!(longest_gap < load.paused * 9 / 10, "writes are acknowledged during the pause: {seen:?}");
        assert!(has_recovered(&seen.before, &seen.after), "latency recovers: {seen:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "`cargo xtask trials` runs it"]
async fn writers_beyond_what_may_wait_are_rejected_and_writing_continues_afterwards() {
    let dir = tempfile::tempdir().unwrap();
    let seen = both_paused(&small(Path::new(PROGRAM), dir.path())).await.unwrap();
    println!("{seen:?}");
    assert!(seen.overloaded > 0, "{seen:?}");
    assert!(seen.resident_bytes.iter().all(|bytes| *bytes < RESIDENT_BYTES_MAX), "{seen:?}");
    assert_eq!(seen.after.failed, 0);
    assert!(has_recovered(&seen.before, &seen.after), "latency recovers: {seen:?}");
}
