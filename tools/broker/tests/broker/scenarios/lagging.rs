//! A CONNECT is right although one broker is behind the log, as a paced learner is.

use std::time::Duration;

use tabularaft_tests::network::relay::{Pace, Relay};

use crate::commands::shell::ctl_with;
use crate::harness::QoS::{AtLeastOnce, AtMostOnce};
use crate::harness::packets::{ConnectReturnCode, Login};
use crate::harness::{Client, Cluster, Options, message};

const LAG: Duration = Duration::from_millis(100);

/// The fourth broker is a learner. What other nodes send to it passes the relay; its own calls do not.
async fn with_lagging_learner() -> (Cluster, Relay) {
    let mut cluster = Cluster::start("").await;
    let relay = Relay::start(Pace::FAST).unwrap();
    let learner = cluster.add();
    learner.store = relay.listen();
    learner.configure(&format!(
        "store.voter = false\nnode = {{ listen = '{}', advertise = '{}' }}",
        relay.listen(),
        relay.address()
    ));
    learner.restart().await;
    relay.set(Pace { delay: LAG, ..Pace::FAST });
    (cluster, relay)
}

#[tokio::test]
async fn a_resumed_session_gets_what_is_published_after_its_connack() {
    let (cluster, _relay) = with_lagging_learner().await;
    let options = Options::durable("device");
    let mut publisher = cluster[3].client("publisher").await;
    let mut device = options.connect(&cluster[0]).await;
    device.subscribe("command", AtMostOnce).await;

    for near in [1, 2, 0] {
        device = options.connect(&cluster[near]).await;
        assert!(device.connack().session_present);
        publisher.publish(message("command", AtLeastOnce, "open")).await;
        assert_eq!(device.receive().await.payload, "open");
    }
}

#[tokio::test]
async fn another_user_neither_evicts_nor_ends_a_session_that_its_broker_has_not_seen_yet() {
    let (cluster, _relay) = with_lagging_learner().await;
    ctl_with(&cluster[0], "users add ann", "secret\n").await.done();

    for (id, stays) in [("connected", true), ("away", false)] {
        let login = Login { username: "ann".into(), password: "secret".into() };
        let ann = Options { login: Some(login), ..Options::durable(id) };
        let mut other = Client::open(cluster[3].mqtt).await;
        let mut owner = Some(ann.connect(&cluster[0]).await);
        if let Some(owner) = owner.take_if(|_| !stays) {
            owner.disconnect().await;
        }

        let refusal = other.try_handshake(&Options::transient(id)).await.unwrap();
        assert_eq!(refusal.code, ConnectReturnCode::NotAuthorized);
        if let Some(owner) = &mut owner {
            owner.ping().await;
        }
        assert!(ann.connect(&cluster[0]).await.connack().session_present);
    }
}
