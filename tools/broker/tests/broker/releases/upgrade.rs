//! Brokers go from the previous release to today's tree and back, while their clients keep publishing.

use std::path::Path;

use tabularaft_tests::releases::program;

use crate::harness::{Broker, Cluster, PATIENCE};
use crate::scenarios::traffic::{self, Traffic};

const MESSAGES_PER_SECOND: u32 = 20;

async fn start_released() -> (Cluster, Traffic) {
    let cluster = Cluster::start_of(&program("RELEASE_BROKER"), traffic::SETTINGS).await;
    let traffic = Traffic::start(&cluster, MESSAGES_PER_SECOND, PATIENCE).await;
    (cluster, traffic)
}

fn spawn_as(broker: &mut Broker, program: &Path) {
    program.clone_into(&mut broker.program);
    broker.spawn();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn no_message_is_lost_in_a_full_stop_in_either_direction() {
    let (mut cluster, traffic) = start_released().await;
    for program in [Broker::program(), program("RELEASE_BROKER"), Broker::program()] {
        for broker in cluster.iter_mut() {
            broker.stop().await;
        }
        cluster.iter_mut().for_each(|broker| spawn_as(broker, &program));
        cluster.ready().await;
        traffic.progress().await;
    }
    traffic.finish(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
#[ignore = "`cargo xtask upgrade` runs it"]
async fn no_message_is_lost_in_a_mistaken_rolling_upgrade() {
    let (mut cluster, traffic) = start_released().await;
    for broker in cluster.iter_mut() {
        broker.stop().await;
        spawn_as(broker, &Broker::program());
        // One of the versions has a majority.
        traffic.progress().await;
    }
    cluster.ready().await;
    traffic.finish(&cluster).await;
}
