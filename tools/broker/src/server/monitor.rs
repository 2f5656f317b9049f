//! The tasks that keep this broker in step with the store.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::services::Provider;
use tabularaft::{ChangeKind, Node, SubscribeError};
use tokio::time::{Instant, sleep, timeout};

use crate::broker::Broker;
use crate::config::PartitionPolicy;
use crate::mqtt::message::Message;
use crate::mqtt::reason::Reason;
use crate::publish::{Publication, publish_own};
use crate::routing::service::SERVICE;
use crate::runtime;
use crate::status::{OBSERVATION_LIFETIME, Quorum};
use crate::store::session_tables::SessionTables;
use crate::store::tables::{Ban, Queued};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A broker that cannot keep up with the log stops acknowledging, since it may lack subscriptions.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(500);
const AUDIT_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn follow_quorum(broker: Arc<Broker>) {
    let Broker { node, status, .. } = &*broker;
    let patience = Duration::from_millis(broker.config.partition.after_ms.into());
    let lag_max = status.patience(OBSERVATION_LIFETIME);
    let mut caught_up_at = None::<Instant>;
    let mut missed_since = None;
    let mut catch_up_at = Instant::now();
    loop {
        let before = status.quorum();
        if caught_up_at.is_none() || Instant::now() >= catch_up_at {
            let asked_at = Instant::now();
            // All brokers ask at the same moments, so that the leader answers them with few rounds among the voters.
            catch_up_at = asked_at + runtime::until_multiple_of(CATCH_UP_INTERVAL);
            let has_caught_up =
                node.is_ready() && matches!(timeout(lag_max, broker.routes.catch_up()).await, Ok(Ok(())));
            caught_up_at = has_caught_up.then_some(asked_at);
        }
        let is_current = caught_up_at.is_some_and(|at| at.elapsed() < lag_max);
        let quorum = if is_current && is_registered(node) {
            missed_since = None;
            Quorum::Present
        } else if missed_since.get_or_insert_with(Instant::now).elapsed() < patience {
            Quorum::Awaited
        } else {
            Quorum::Lost
        };
        broker.forwarder.refresh();
        status.observe(quorum);
        if quorum != before {
            tracing::info!(?quorum, policy = ?status.policy, "the quorum has changed");
            broker.clients.wake_sessions();
        }
        if quorum == Quorum::Lost {
            apply_partition_policy(&broker);
        }
        sleep(runtime::until_multiple_of(POLL_INTERVAL)).await;
    }
}

fn apply_partition_policy(broker: &Broker) {
    let reason = broker.refusal().unwrap_or(Reason::Unavailable);
    for client in broker.clients.all() {
        match broker.status.policy {
            PartitionPolicy::Refuse => client.mailbox.close(reason),
            PartitionPolicy::ServeLocal => client.set_served_locally(true),
        }
    }
}

pub(super) async fn detect_stalls(broker: Arc<Broker>) {
    loop {
        broker.stalls.tick(|| broker.inbox.hold());
        sleep(runtime::until_multiple_of(POLL_INTERVAL)).await;
    }
}

/// Sends the clients away while this broker has an [`Obstacle`](crate::readiness::Obstacle).
pub(super) async fn follow_obstacles(broker: Arc<Broker>) {
    let mut logged = None;
    loop {
        let obstacle = broker.obstacle();
        if let Some(obstacle) = &obstacle {
            if logged.as_ref() != Some(obstacle) {
                tracing::warn!(why = obstacle.text(), "this broker takes no clients");
            }
            broker.clients.all().iter().for_each(|client| client.mailbox.close(obstacle.reason()));
        }
        logged = obstacle;
        sleep(runtime::until_multiple_of(POLL_INTERVAL)).await;
    }
}

/// After a join, a restart or a purge the node registers the broker again in the background. Until then other brokers
/// forward no messages to it, and their SUBACKs do not wait for it.
fn is_registered(node: &Node) -> bool {
    let is_own = |broker: &Provider| Some(broker.incarnation) == node.incarnation();
    node.providers(SERVICE).is_ok_and(|brokers| brokers.iter().any(is_own))
}

/// Wakes a connection when any broker has queued a message for its session, and notes how fast full queues move.
pub(super) async fn follow_queues(broker: Arc<Broker>) {
    let follow = async || -> Result<(), SubscribeError> {
        let (_, mut changes) = broker.node.table::<Queued>()?.subscribe()?;
        broker.clients.wake_sessions();
        while let Some(change) = changes.next().await?.filter(|change| change.kind != ChangeKind::CopyLoaded)
        {
            if let Some(row) = &change.old {
                broker.full_queues.pay(row.session, row.delivery.len());
            }
            if let Some(client) = change.new.and_then(|row| broker.clients.of_session(row.session)) {
                client.mailbox.signal(|signals| signals.has_queued = true);
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    };
    loop {
        let ended = follow().await;
        tracing::debug!(?ended, "the queues are followed again");
        sleep(POLL_INTERVAL).await;
    }
}

/// Disconnects the clients whose sessions a restore has replaced, so that they resume the restored ones or subscribe again.
pub(super) async fn follow_restores(broker: Arc<Broker>) {
    let mut known = None;
    loop {
        if let Ok(present) = broker.node.view().and_then(|view| SessionTables::of(&view))
            && known.replace(present) != Some(present)
        {
            for client in broker.clients.all() {
                if client.session_tables.get().is_some_and(|tables| tables.are_replaced(&broker.node)) {
                    client.mailbox.close(Reason::Restored);
                }
                tokio::task::coop::consume_budget().await;
            }
        }
        sleep(runtime::until_multiple_of(POLL_INTERVAL)).await;
    }
}

/// Finds the clients that were banned, or have lost their ids while no call reached this node.
pub(super) async fn audit_clients(broker: Arc<Broker>) {
    loop {
        sleep(AUDIT_INTERVAL).await;
        broker.status.until(Quorum::Present).await;
        let has_bans = broker.count::<Ban>() > 0;
        for client in broker.clients.all() {
            match broker.sessions.channels.get(&*client.id) {
                Ok(Some(holder)) if holder.connection == client.connection => {
                    client.set_served_locally(false)
                }
                Ok(_) => client.mailbox.signal(|signals| signals.is_unclaimed = true),
                Err(_) => {}
            }
            if has_bans && broker.is_banned(&client) == Ok(true) {
                client.mailbox.close(Reason::Banned);
            }
            tokio::task::coop::consume_budget().await;
        }
    }
}

/// Publishes each figure under `$SYS/broker/NODE/`.
pub(super) async fn publish_sys_topics(broker: Arc<Broker>) {
    let interval_ms = broker.config.metrics.sys_interval_ms;
    loop {
        sleep(if interval_ms == 0 { Duration::MAX } else { Duration::from_millis(interval_ms.into()) }).await;
        let message = |(name, value): (String, u64)| Message {
            topic: format!("$SYS/broker/{}/{name}", broker.node.name()),
            payload: value.to_string().into(),
            ..Message::default()
        };
        let messages = broker.snapshot().flattened().into_iter().map(message);
        publish_own(&broker, messages.map(|message| Publication::new(Arc::new(message), None)).collect())
            .await;
    }
}
