//! A broker with a row in each table that outlives a restart.

use std::path::PathBuf;

use crate::commands::shell::{ctl, ctl_with};
use crate::harness::packets::Login;
use crate::harness::{Broker, Options, QoS, message, retained};

/// The session of the user `ann`, which never expires.
pub(super) fn phone(password: &str) -> Options {
    Options { login: Some(Login::new("ann", password)), ..Options::durable("phone").expiry_s(u32::MAX) }
}

pub(super) async fn filled_broker(program: PathBuf) -> Broker {
    let mut broker = Broker::new(1, None);
    broker.program = program;
    broker.restart().await;
    ctl_with(&broker, "users add ann", "hunter2\n").await.done();
    ctl(&broker, "ban add client intruder").await.done();
    let (mut away, mut publisher) =
        (phone("hunter2").connect(&broker).await, broker.client("publisher").await);
    away.subscribe("news/#", QoS::ExactlyOnce).await;
    publisher.publish(message("news/1", QoS::AtLeastOnce, "in flight")).await;
    away.receive_unacknowledged().await;
    away.disconnect().await;
    broker.until_metric("cluster_connections", 1).await;
    publisher.publish(message("news/2", QoS::ExactlyOnce, "queued")).await;
    publisher.publish(retained("state", "retained")).await;
    publisher.disconnect().await;
    broker
}
