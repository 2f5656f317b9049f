//! Messages find their subscribers on all nodes.

use std::collections::BTreeSet;

use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::scale::{at_once, size};
use super::store::{assert_equal_copies, leader, route, routes, until_routes};
use crate::harness::QoS::{AtLeastOnce, AtMostOnce, ExactlyOnce};
use crate::harness::{Broker, Cluster, Options, PATIENCE, message, text};

fn numbers(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

#[tokio::test]
async fn messages_of_each_qos_reach_another_node_once_and_in_order() {
    let cluster = Cluster::start("").await;
    let mut subscribers =
        [cluster[0].client("transient").await, Options::durable("durable").connect(&cluster[0]).await];
    for subscriber in &mut subscribers {
        subscriber.subscribe("news/+", ExactlyOnce).await;
        subscriber.subscribe("news/local", ExactlyOnce).await;
    }
    for broker in &cluster[1..] {
        let mut publisher = broker.client("publisher").await;
        for qos in [AtMostOnce, AtLeastOnce, ExactlyOnce] {
            for payload in numbers(size(5, 100)) {
                publisher.publish(message("news/local", qos, &payload)).await;
            }
            for subscriber in &mut subscribers {
                for payload in numbers(size(5, 100)) {
                    let received = subscriber.receive().await;
                    assert_eq!((received.qos, text(&received.payload)), (qos, payload));
                }
            }
        }
    }
    until_routes(&cluster, vec![route("news/+", &cluster[0]), route("news/local", &cluster[0])]).await;
    assert_equal_copies(&cluster).await;
}

/// The two clients of rumqttc have the same methods, and no common trait.
macro_rules! with_event_loop {
    ($name:ident, $($imports:tt)*) => {
        #[tokio::test]
        async fn $name() {
            use $($imports)*;
            let cluster = Cluster::start("").await;
            let [(subscriber, mut events), publishers @ ..] = [0, 1, 2].map(|node| {
                let options = MqttOptions::new(format!("client{node}"), "127.0.0.1", cluster[node].mqtt.port());
                AsyncClient::new(options, 100)
            });
            let mut next = async || tokio::time::timeout(PATIENCE, events.poll()).await.unwrap().unwrap();
            subscriber.subscribe("news/#", QoS::ExactlyOnce).await.unwrap();
            while !matches!(next().await, Event::Incoming(Incoming::SubAck(_))) {}
            for (publisher, mut events) in publishers {
                tokio::spawn(async move { while events.poll().await.is_ok() {} });
                for qos in [QoS::AtMostOnce, QoS::AtLeastOnce, QoS::ExactlyOnce] {
                    for payload in numbers(50) {
                        publisher.publish("news/local", qos, false, payload).await.unwrap();
                    }
                    let mut payloads = Vec::new();
                    while payloads.len() < 50 {
                        if let Event::Incoming(Incoming::Publish(received)) = next().await {
                            assert_eq!(received.qos, qos);
                            payloads.push(text(&received.payload));
                        }
                    }
                    assert_eq!(payloads, numbers(50));
                }
            }
        }
    };
}

with_event_loop!(
    rumqttc_exchanges_each_qos_across_nodes_in_mqtt_3,
    rumqttc::{AsyncClient, Event, Incoming, MqttOptions, QoS}
);
with_event_loop!(
    rumqttc_exchanges_each_qos_across_nodes_in_mqtt_5,
    rumqttc::v5::{AsyncClient, Event, Incoming, MqttOptions, mqttbytes::QoS}
);

/// Section 4.7 of the specification.
fn matches(filter: &str, topic: &str) -> bool {
    fn levels(filter: &[&str], topic: &[&str]) -> bool {
        match (filter, topic) {
            (["#"], _) | ([], []) => true,
            ([wanted, filter @ ..], [level, topic @ ..]) => {
                (*wanted == "+" || wanted == level) && levels(filter, topic)
            }
            _ => false,
        }
    }
    !(topic.starts_with('$') && filter.starts_with(['+', '#']))
        && levels(&filter.split('/').collect::<Vec<_>>(), &topic.split('/').collect::<Vec<_>>())
}

/// Some words sort before the wildcards and the separator, since the broker searches an ordered table.
fn random_name(random: &mut SmallRng, is_filter: bool) -> String {
    let words = ["a", "a", "a!", "b", "", "!", "$x", "+", "+", "+", "+"];
    let words = if is_filter { &words[..] } else { &words[..7] };
    let mut levels: Vec<_> =
        (0..random.random_range(1..=3)).map(|_| *words.choose(random).unwrap()).collect();
    if is_filter && random.random_bool(0.3) {
        *levels.last_mut().unwrap() = "#";
    }
    if levels == [""] { "/".to_owned() } else { levels.join("/") }
}

#[tokio::test]
async fn random_filters_get_on_each_node_what_a_brute_force_matcher_says() {
    let (cluster, seed) = (Cluster::start("").await, rand::random());
    let mut random = SmallRng::seed_from_u64(seed);
    let filters: Vec<_> = (0..size(24, 60)).map(|_| random_name(&mut random, true)).collect();
    let topics: Vec<_> = (0..size(30, 150)).map(|_| random_name(&mut random, false)).collect();
    let (is_shared, is_durable) = (|number| number % 3 == 0, |number| number % 4 == 0);
    let mut subscribers = at_once(3 * filters.len() as u64, async |client| {
        let (number, node, id) = (client as usize / 3, client as usize % 3, client.to_string());
        let options = if is_durable(number) { Options::durable(&id) } else { Options::transient(&id) };
        let group = if is_shared(number) { format!("$share/{number}/") } else { String::new() };
        let mut subscriber = options.connect(&cluster[node]).await;
        subscriber.subscribe(&(group + &filters[number]), AtLeastOnce).await;
        subscriber.subscribe("$end", AtLeastOnce).await;
        subscriber
    })
    .await;
    for broker in cluster.iter() {
        let mut publisher = broker.client("publisher").await;
        for topic in topics.iter().map(String::as_str).chain(["$end"]) {
            publisher.publish(message(topic, AtLeastOnce, topic)).await;
        }
        for (number, (filter, on_each_node)) in filters.iter().zip(subscribers.chunks_mut(3)).enumerate() {
            let mut expected: Vec<_> =
                topics.iter().filter(|topic| matches(filter, topic)).cloned().collect();
            let mut received =
                futures::future::join_all(on_each_node.iter_mut().map(|one| one.payloads_until("$end")))
                    .await;
            if is_shared(number) {
                received = vec![received.concat()];
                received[0].sort();
                expected.sort();
            }
            received.iter().for_each(|topics| assert_eq!(*topics, expected, "{filter} with seed {seed}"));
        }
    }
}

#[tokio::test]
async fn sys_topics_reach_other_nodes_and_no_leading_wildcard_matches_them() {
    let cluster = Cluster::start("metrics.sys_interval_ms = 200").await;
    let (mut all, mut operator) = (cluster[0].client("all").await, cluster[0].client("operator").await);
    for filter in ["#", "+/broker/#", "$share/group/+/broker/+/+"] {
        all.subscribe(filter, AtLeastOnce).await;
    }
    operator.subscribe("$SYS/broker/+/ready", AtMostOnce).await;
    let mut topics = BTreeSet::new();
    let of_three_nodes = async || {
        topics.insert(operator.receive().await.topic);
        topics.len() == 3
    };
    cluster[0].until("each node has reported", of_three_nodes).await;
    operator.publish(message("end", AtLeastOnce, "end")).await;
    assert_eq!(all.receive().await.topic, "end");
}

#[tokio::test]
async fn a_message_that_is_published_elsewhere_right_after_the_suback_arrives() {
    let cluster = Cluster::start("").await;
    let mut clients = at_once(6, async |number| {
        let options = if number < 3 { Options::transient } else { Options::durable };
        options(&number.to_string()).connect(&cluster[number as usize % 3]).await
    })
    .await;
    for round in 0..size(120, 1_000) {
        let (subscriber, publisher) = (round % 6, (round + 1 + round / 6 % 2) % 3);
        let (topic, last_level) = (format!("{round}/a"), ["a", "+"][round / 12 % 2]);
        clients[subscriber].subscribe(&format!("{round}/{last_level}"), AtMostOnce).await;
        clients[publisher].publish(message(&topic, AtLeastOnce, "")).await;
        assert_eq!(clients[subscriber].receive().await.topic, topic);
    }
}

#[tokio::test]
async fn the_subscribers_of_a_filter_on_one_node_share_one_route() {
    let cluster = Cluster::start("").await;
    let mut clients = at_once(size(200, 500), async |number| {
        let mut client = cluster[1].client(&number.to_string()).await;
        client.subscribe("news/+", AtLeastOnce).await;
        client
    })
    .await;
    assert_eq!(routes(&cluster[0]).await, [route("news/+", &cluster[1])]);
    let mut publisher = cluster[0].client("publisher").await;
    for left in [clients.len(), 1] {
        clients.truncate(left);
        cluster[1].until_metric("connections", left as u64).await;
        publisher.publish(message("news/local", AtLeastOnce, "hello")).await;
        for client in &mut clients {
            assert_eq!(client.receive().await.payload, "hello");
        }
    }
    assert_eq!(cluster[0].metric("messages_forwarded").await, 2);
    drop(clients);
    until_routes(&cluster, Vec::new()).await;
}

#[tokio::test]
async fn two_topics_with_one_hash_have_routes_of_their_own() {
    let (cluster, [gone, kept]) = (Cluster::start("").await, ["t/154315", "t/162389"]);
    let (mut subscriber, mut publisher) = (cluster[0].client("one").await, cluster[1].client("other").await);
    for topic in [gone, kept] {
        subscriber.subscribe(topic, AtLeastOnce).await;
    }
    until_routes(&cluster, vec![route(gone, &cluster[0]), route(kept, &cluster[0])]).await;
    subscriber.unsubscribe(gone).await;
    until_routes(&cluster, vec![route(kept, &cluster[0])]).await;
    for topic in [gone, kept] {
        publisher.publish(message(topic, AtLeastOnce, "")).await;
    }
    assert_eq!(subscriber.receive().await.topic, kept);
    assert_eq!(cluster[1].metric("messages_forwarded").await, 1);
}

#[tokio::test]
async fn after_concurrent_changes_the_routes_are_the_union_of_the_live_subscriptions() {
    let cluster = Cluster::start("").await;
    let mut clients = at_once(50, async |number| {
        let (broker, mut random) = (&cluster[number as usize % 3], SmallRng::seed_from_u64(number));
        let (mut client, mut filter) = (broker.client(&number.to_string()).await, "none".to_owned());
        // There are about as many filters as clients on a node, so routes come and go all the time.
        for _ in 0..size(10, 100) {
            client.unsubscribe(&filter).await;
            filter = format!("{}/{}", random.random_range(0..8), ["a", "+"].choose(&mut random).unwrap());
            client.subscribe(&filter, AtMostOnce).await;
        }
        (client, route(&filter, broker))
    })
    .await;
    until_routes(&cluster, clients.iter().map(|(_, route)| route.clone()).collect()).await;
    futures::future::join_all(clients.iter_mut().map(|(client, (filter, _))| client.unsubscribe(filter)))
        .await;
    until_routes(&cluster, Vec::new()).await;
}

#[tokio::test]
async fn a_shared_subscription_passes_over_a_dying_member_and_queues_only_when_none_is_left() {
    let mut cluster = Cluster::start("").await;
    let first = leader(&cluster).await;
    cluster.rotate_left(first);
    let mut away = Options::durable("away").connect(&cluster[0]).await;
    let (mut living, mut dying) = (cluster[1].client("living").await, cluster[2].client("dying").await);
    for member in [&mut away, &mut living, &mut dying] {
        member.subscribe("$share/workers/jobs", AtLeastOnce).await;
        member.subscribe("end", AtMostOnce).await;
    }
    away.disconnect().await;
    cluster.until_metric("cluster_connections", 2).await;
    let mut publisher = cluster[0].client("publisher").await;
    let mut publish_jobs = async || {
        for job in numbers(40) {
            publisher.publish(message("jobs", AtLeastOnce, &job)).await;
        }
        publisher.publish(message("end", AtLeastOnce, "end")).await;
    };

    publish_jobs().await;
    let shares = [living.payloads_until("end").await.len(), dying.payloads_until("end").await.len()];
    assert!(shares[0] + shares[1] == 40 && !shares.contains(&0), "{shares:?}");

    // A job is forwarded to the node that hangs, and is never answered.
    cluster[2].pause();
    publish_jobs().await;
    assert_eq!(living.payloads_until("end").await, numbers(40));

    cluster[2].kill();
    living.disconnect().await;
    publish_jobs().await;
    assert_eq!(cluster[0].metric("cluster_queued").await, 40);
    assert_eq!(Options::durable("away").connect(&cluster[1]).await.payloads_until("39").await, numbers(39));
}

#[tokio::test]
async fn a_shared_subscription_passes_over_a_durable_member_whose_queue_is_full() {
    let broker =
        Broker::start("limits = { queue_messages_max = 1, in_flight_max = 1, queue_wait_ms = 300 }").await;
    let (mut stuck, mut working) =
        (Options::durable("stuck").connect(&broker).await, broker.client("working").await);
    stuck.subscribe("$share/workers/jobs", AtLeastOnce).await;
    working.subscribe("$share/workers/jobs", AtMostOnce).await;
    working.subscribe("end", AtMostOnce).await;
    let mut publisher = broker.client("publisher").await;
    for job in numbers(60) {
        publisher.publish(message("jobs", AtLeastOnce, &job)).await;
    }
    publisher.publish(message("end", AtLeastOnce, "end")).await;
    // One is in flight to the other member, and one in its queue.
    assert_eq!(working.payloads_until("end").await.len(), 58);
    assert_eq!(broker.metric("messages_dropped").await, 0);
}
