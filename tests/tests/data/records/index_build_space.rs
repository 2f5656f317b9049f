//! What a node says while the build of a stored index waits for space on its volume.

use tabularaft_tests::{PATIENCE, TestCluster, eventually};

use crate::records::support::{Admin, record, says};

record!(Click(table = "click", copy = "disc-only") { #[key] id: u32, #[index] page: u32 });

#[tokio::test(flavor = "multi_thread")]
async fn a_build_that_waits_for_space_names_the_space_and_both_ways_out() {
    let cluster = TestCluster::start(1).await;
    cluster.create::<Click>().await;
    cluster[0].node().table::<Click>().unwrap().insert(&Click { id: 1, page: 7 }).await.unwrap();
    let admin = Admin::of(cluster[0].node());
    let listed = || admin.line("index list click --json");

    // Enough for a write, but not for the reserve that a build leaves.
    cluster[0].disk().report_free_bytes(1_300 << 10);
    admin.line("table set click --stored-indexes on");
    eventually("the build waits", PATIENCE, || listed().contains("the build waits")).await;
    says(listed(), &["in memory", "MiB free; free some space", "--stored-indexes off"]);

    cluster[0].disk().report_free_bytes(1 << 30);
    eventually("the index is stored", PATIENCE, || listed().contains("on disk")).await;
}
