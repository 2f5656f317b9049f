//! The entries of stored indexes count when the leader decides whether a request fits.

use tabularaft::WriteError;
use tabularaft_tests::{PATIENCE, TestCluster, retry};

use crate::records::support::record;

record!(Post(table = "post", copy = "disc-only", stored_indexes) {
    #[key] id: String,
    #[index(each)] tags: Vec<u32>,
});

/// Each entry repeats the key, so the entries take `tags` times 100 kB.
fn post(tags: u32) -> Post {
    Post { id: "k".repeat(100_000), tags: (0..tags).collect() }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_small_record_whose_entries_would_fill_the_memory_or_the_volume_is_rejected() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<Post>().await;
    let posts = cluster[0].node().table::<Post>().unwrap();

    let refusal = posts.insert(&post(3_000)).await.unwrap_err();
    assert!(refusal.to_string().contains("shorter keys or lists"), "{refusal}");
    assert!(matches!(refusal, WriteError::Rejected(why) if !why.is_disk_full()));

    // A quarter of this is less than three times the entries of 300 tags.
    cluster[0].disk().report_free_bytes(300 << 20);
    // The metrics measure the volume.
    assert_eq!(cluster[0].node().metrics().disk_free_bytes, Some(300 << 20));
    let refused = || async { posts.insert(&post(300)).await.err().ok_or("none") };
    let refusal = retry("the leader knows its volume", PATIENCE, refused).await;
    assert!(refusal.to_string().contains("too full for this change"), "{refusal}");
    posts.insert(&post(3)).await.unwrap();
}
