//! A member of a shared subscription goes, and another one gets its jobs.

use std::collections::BTreeSet;

use tokio::sync::watch;

use super::store::leader;
use crate::harness::QoS::{AtLeastOnce, ExactlyOnce};
use crate::harness::{Broker, Client, Cluster, Options, QoS, message, text};

const JOBS: usize = 10;
/// The other jobs of a member wait in its mailbox or its queue.
const IN_FLIGHT: usize = 3;
const SETTINGS: &str = "limits.in_flight_max = 3\n";

async fn member(options: Options, broker: &Broker) -> Client {
    let mut member = options.connect(broker).await;
    member.subscribe("$share/workers/jobs", ExactlyOnce).await;
    member
}

async fn publish_jobs(broker: &Broker, qos: QoS) {
    let mut source = broker.client("source").await;
    for job in 0..JOBS {
        source.publish(message("jobs", qos, &job.to_string())).await;
    }
}

/// The only member gets all jobs, and acknowledges none.
async fn hung_member(options: Options, broker: &Broker, source: &Broker, qos: QoS) -> Client {
    let mut hung = member(options, broker).await;
    publish_jobs(source, qos).await;
    for _ in 0..IN_FLIGHT {
        hung.receive_unacknowledged().await;
    }
    hung
}

/// The jobs from `first` on must come, each once.
async fn assert_gets(worker: &mut Client, first: usize) {
    let mut jobs = BTreeSet::new();
    for _ in first..JOBS {
        jobs.insert(text(&worker.receive().await.payload).parse::<usize>().unwrap());
    }
    assert_eq!(jobs, (first..JOBS).collect());
    worker.publish(message("jobs", AtLeastOnce, "end")).await;
    assert_eq!(worker.payloads_until("end").await, [""; 0]);
}

#[tokio::test]
async fn the_jobs_of_a_member_whose_session_ends_go_to_another_unless_they_were_sent_with_qos_2() {
    let cluster = Cluster::start(SETTINGS).await;
    let mut lost = 0;
    for options in [Options::transient("hung"), Options::durable("hung").expiry_s(1)] {
        for (qos, first) in [(AtLeastOnce, 0), (ExactlyOnce, IN_FLIGHT)] {
            let hung = hung_member(options.clone(), &cluster[1], &cluster[0], qos).await;
            let mut worker = member(Options::transient("worker"), &cluster[2]).await;
            drop(hung);
            assert_gets(&mut worker, first).await;
            worker.disconnect().await;
            cluster.until_metric("cluster_routes", 0).await;
            lost += first as u64;
        }
    }
    let are_counted = async || {
        let counts = cluster.iter().map(|broker| broker.metric("messages_dropped/member_gone"));
        futures::future::join_all(counts).await.into_iter().sum::<u64>() == lost
    };
    cluster[0].until("the jobs of QoS 2 are counted", are_counted).await;
}

#[tokio::test]
async fn a_durable_member_that_stays_away_keeps_only_the_jobs_that_were_sent_with_qos_2() {
    let broker = Broker::start(SETTINGS).await;
    let hung = hung_member(Options::durable("hung"), &broker, &broker, ExactlyOnce).await;
    let mut worker = member(Options::durable("worker"), &broker).await;
    drop(hung);
    assert_gets(&mut worker, IN_FLIGHT).await;
    let mut returned = Options::durable("hung").connect(&broker).await;
    for job in 0..IN_FLIGHT {
        assert_eq!(returned.receive().await.payload, job.to_string());
    }
    assert_eq!((broker.metric("cluster_queued").await, broker.metric("messages_dropped").await), (0, 0));
}

#[tokio::test]
async fn the_unsent_jobs_of_a_member_that_unsubscribes_move_while_it_finishes_the_others() {
    let cluster = Cluster::start(SETTINGS).await;
    for (options, qos) in [
        (Options::transient("transient"), AtLeastOnce),
        (Options::durable("durable"), AtLeastOnce),
        (Options::durable("exact"), ExactlyOnce),
    ] {
        let mut leaving = member(options, &cluster[1]).await;
        publish_jobs(&cluster[0], qos).await;
        let mut sent = Vec::new();
        for _ in 0..IN_FLIGHT {
            sent.push(leaving.receive_unacknowledged().await);
        }
        let mut worker = member(Options::durable("worker"), &cluster[2]).await;

        leaving.unsubscribe("$share/workers/jobs").await;
        assert_gets(&mut worker, IN_FLIGHT).await;
        for job in &sent {
            leaving.acknowledge(job).await;
        }
        leaving.subscribe("own", AtLeastOnce).await;
        leaving.publish(message("own", AtLeastOnce, "end")).await;
        assert_eq!(leaving.payloads_until("end").await, [""; 0]);

        worker.unsubscribe("$share/workers/jobs").await;
    }
}

#[tokio::test]
async fn the_jobs_of_a_last_member_that_has_unsubscribed_and_gone_wait_for_the_next_member() {
    let mut broker = Broker::start(SETTINGS).await;
    let mut leaving = hung_member(Options::durable("leaving"), &broker, &broker, AtLeastOnce).await;
    leaving.unsubscribe("$share/workers/jobs").await;
    leaving.disconnect().await;
    broker.stop().await;
    broker.restart().await;

    assert_gets(&mut member(Options::transient("worker"), &broker).await, 0).await;
    broker.until_metric("cluster_queued", 0).await;
}

#[tokio::test]
async fn a_member_that_unsubscribes_still_gets_its_jobs_if_no_other_member_is_connected() {
    let broker = Broker::start(SETTINGS).await;
    member(Options::durable("abandoned"), &broker).await.disconnect().await;
    broker.until_metric("cluster_connections", 0).await;
    for options in [Options::transient("transient"), Options::durable("durable")] {
        let mut leaving = member(options, &broker).await;
        publish_jobs(&broker, AtLeastOnce).await;
        leaving.unsubscribe("$share/workers/jobs").await;

        for job in 0..JOBS {
            assert_eq!(leaving.receive().await.payload, job.to_string());
        }
    }
}

#[tokio::test]
async fn members_that_unsubscribe_together_finish_all_jobs() {
    let broker = Broker::start(SETTINGS).await;
    let mut first = member(Options::transient("first"), &broker).await;
    publish_jobs(&broker, ExactlyOnce).await;
    let mut second = member(Options::transient("second"), &broker).await;
    tokio::join!(first.unsubscribe("$share/workers/jobs"), second.unsubscribe("$share/workers/jobs"));

    let done = watch::Sender::new(Vec::new());
    let work = async |worker: &mut Client| loop {
        let job = text(&worker.receive().await.payload).parse::<usize>().unwrap();
        done.send_modify(|done| done.push(job));
    };
    let mut watched = done.subscribe();
    tokio::select! {
        _ = futures::future::join(work(&mut first), work(&mut second)) => {}
        _ = watched.wait_for(|done| done.len() >= JOBS) => {}
    }
    assert_eq!(done.borrow().iter().copied().collect::<BTreeSet<_>>(), (0..JOBS).collect());
}

#[tokio::test]
async fn a_session_that_resumes_outside_its_group_passes_its_unsent_jobs_on() {
    let broker = Broker::start(SETTINGS).await;
    let mut leaving = hung_member(Options::durable("leaving"), &broker, &broker, AtLeastOnce).await;
    leaving.unsubscribe("$share/workers/jobs").await;
    let _returned = Options::durable("leaving").connect(&broker).await;

    assert_gets(&mut member(Options::transient("worker"), &broker).await, IN_FLIGHT).await;
}

#[tokio::test]
async fn the_jobs_of_the_last_member_are_counted_as_dropped() {
    let broker = Broker::start(SETTINGS).await;
    for (options, round) in [(Options::transient("hung"), 1), (Options::durable("hung").expiry_s(1), 2)] {
        drop(hung_member(options, &broker, &broker, AtLeastOnce).await);
        broker.until_metric("messages_dropped/no_member", round * JOBS as u64).await;
    }
    broker.until_metric("cluster_queued", 0).await;
}

#[tokio::test]
async fn a_broker_that_stops_passes_the_jobs_of_its_members_on() {
    let mut cluster = Cluster::start(SETTINGS).await;
    let _hung = hung_member(Options::transient("hung"), &cluster[1], &cluster[1], AtLeastOnce).await;
    let mut worker = member(Options::transient("worker"), &cluster[2]).await;
    cluster[1].stop().await;
    assert_gets(&mut worker, 0).await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn the_jobs_on_a_killed_node_and_those_that_follow_go_to_a_member_elsewhere() {
    let mut cluster = Cluster::start(SETTINGS).await;
    let first = leader(&cluster).await;
    cluster.rotate_left(first);
    let _hung = hung_member(Options::transient("hung"), &cluster[2], &cluster[0], AtLeastOnce).await;
    let mut worker = member(Options::transient("worker"), &cluster[1]).await;
    cluster[2].kill();
    assert_gets(&mut worker, 0).await;

    cluster[2].restart().await;
    let _doomed = member(Options::transient("doomed"), &cluster[2]).await;
    cluster[2].kill();
    publish_jobs(&cluster[0], ExactlyOnce).await;
    assert_gets(&mut worker, 0).await;
}

#[tokio::test]
#[ignore = "`cargo xtask broker` runs it"]
async fn the_jobs_of_a_member_that_goes_while_its_broker_loses_the_quorum_move_afterwards() {
    let Some(cluster) = Cluster::start_on_machines(SETTINGS).await else { return };
    for (qos, first) in [(AtLeastOnce, 0), (ExactlyOnce, IN_FLIGHT)] {
        // The next leader discards what this leader has taken into its log alone.
        let lone = leader(&cluster).await;
        let (broker, other) = (&cluster[lone], &cluster[(lone + 1) % 3]);
        let hung = hung_member(Options::transient("hung"), broker, broker, qos).await;
        let mut worker = member(Options::durable("worker"), other).await;
        let mut witness = broker.client("witness").await;

        cluster.machines().isolate(lone as u8).unwrap();
        drop(hung);
        witness.closed().await;
        cluster.machines().restore_links().unwrap();
        cluster.ready().await;

        assert_gets(&mut worker, first).await;
        worker.disconnect().await;
        other.client("worker").await.disconnect().await;
    }
}
