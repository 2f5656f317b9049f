//! Brokers go from the release to today's tree and back, one at a time.

use tabularaft::admin::protocol::ControlRequest;
use tabularaft_tests::releases::program;
use tabularaft_tests::retry;

use crate::commands::shell::ctl;
use crate::harness::{Broker, Cluster, PATIENCE};
use crate::scenarios::residents::Residents;
use crate::scenarios::restarted_routes::subscribers_hear_after_restarts;
use crate::scenarios::traffic::{self, Traffic};

const MESSAGES_PER_SECOND: u32 = 20;

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn no_message_is_lost_on_the_way_to_todays_broker_and_back() {
    let mut cluster = Cluster::start_of(&program("RELEASE_BROKER"), traffic::SETTINGS).await;
    let traffic = Traffic::start(&cluster, MESSAGES_PER_SECOND, PATIENCE).await;
    for program in [Broker::program(), program("RELEASE_BROKER")] {
        for node in 0..3 {
            cluster[node].stop().await;
            traffic.progress().await;
            cluster[node].program.clone_from(&program);
            cluster[node].restart().await;
            for next in [node, (node + 1) % 3] {
                let (admin, name) = (cluster[next].admin().await, cluster[next].name.parse().ok());
                retry("it leads", PATIENCE, || admin.control(ControlRequest::TransferLeader(name.clone())))
                    .await;
                traffic.progress().await;
                // Each version's `ctl` asks brokers of both.
                let status = ctl(&cluster[next], "status --json").await.json();
                assert_eq!(status["unanswered"], serde_json::json!({}), "{status}");
            }
        }
    }
    traffic.finish(&cluster).await;
}

#[tokio::test]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn every_kind_of_subscriber_hears_from_brokers_of_both_versions() {
    let mut cluster = Cluster::start_of(&program("RELEASE_BROKER"), "").await;
    cluster[1].stop().await;
    cluster[1].program = Broker::program();
    cluster[1].restart().await;

    Residents::start(&cluster).roll_call(&cluster).await;
}

#[tokio::test]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn a_restarted_broker_keeps_its_routes_while_the_release_leads() {
    subscribers_hear_after_restarts(&mut Cluster::start_of(&program("RELEASE_BROKER"), "").await).await;
}
