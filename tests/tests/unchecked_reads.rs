//! The checker of histories finds what the check of a transaction's reads prevents. The bug affects the whole
//! process, so this file has no other test.

use tabularaft::internal::simulation::{self, Mutation};
use tabularaft_tests::TestCluster;
use tabularaft_tests::checker::check;
use tabularaft_tests::clients::list_append::Appenders;
use tabularaft_tests::history::History;

#[tokio::test(flavor = "multi_thread")]
async fn without_the_check_of_reads_the_checker_finds_an_anomaly() {
    simulation::mutate_process(Mutation::ReadsUnchecked);
    for attempt in 1..=10 {
        let cluster = TestCluster::start(3).await;
        let appenders = Appenders::start(&cluster, History::begin("unchecked"), 4).await;
        appenders.wait_for_more(400).await;
        if let Err(anomaly) = check(&appenders.finish().await) {
            println!("attempt {attempt}: {anomaly}");
            return;
        }
    }
    panic!("no history without the check of reads showed an anomaly");
}
