//! The tasks that learn from the log that this broker's subscribers have missed messages, and that tell other brokers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tabularaft::services::Availability;
use tabularaft::{ChangeKind, Lifecycle, SubscribeError};
use tokio::sync::broadcast::error::RecvError;
use tokio::time::sleep;

use super::monitor::POLL_INTERVAL;
use crate::broker::Broker;
use crate::routing::registration::keeps_messages_for;
use crate::routing::service::SERVICE;
use crate::runtime;
use crate::status::Quorum;

/// A backlog counts as lost when its broker has been unreachable for so many seconds.
const SENDER_SILENCE_S_MAX: u32 = 10;

/// When the leader has taken this node for dead, messages have passed its subscribers by.
pub(super) async fn follow_lifecycle(broker: Arc<Broker>) {
    let mut events = broker.node.lifecycle();
    loop {
        match events.recv().await {
            Ok(Lifecycle::Running { .. }) => {
                broker.order.clear();
                broker.own_changes.clear();
                broker.route_writer.invalidate();
            }
            Ok(Lifecycle::OwnedRecordsDeleted { .. }) => repair_purge(&broker),
            Ok(_) => {}
            // The node has stopped, and the process is about to end.
            Err(RecvError::Closed) => return std::future::pending().await,
            // Both events may be among those that this task has missed.
            Err(RecvError::Lagged(_)) => {
                broker.order.clear();
                broker.own_changes.clear();
                repair_purge(&broker);
            }
        }
    }
}

fn repair_purge(broker: &Broker) {
    // This comes first, so the SUBACK of a client that returns waits for the routes.
    broker.route_writer.invalidate();

    for client in broker.clients.all().iter().filter(|client| !client.is_served_locally()) {
        client.mailbox.report_gap();
    }
}

/// Takes brokers out of this broker's registration when they have got their backlogs.
pub(super) async fn announce_backlogs(broker: Arc<Broker>) {
    loop {
        broker.registration.announce_backlogs(&broker.node, &broker.forwarder).await;
        sleep(runtime::until_multiple_of(POLL_INTERVAL)).await;
    }
}

/// The registration of a dead broker ends only after the grace period. Subscribers do not wait that long for its backlog.
pub(super) async fn follow_silent_senders(broker: Arc<Broker>) {
    let mut silent_s = BTreeMap::new();
    loop {
        sleep(Duration::from_secs(1)).await;
        // Without a quorum, this broker may be the one that is cut off.
        broker.status.until(Quorum::Present).await;

        let Some(own) = broker.node.incarnation() else { continue };
        let mut senders = broker.node.providers(SERVICE).unwrap_or_default();
        senders.retain(|peer| {
            peer.state == Availability::Unreachable && keeps_messages_for(&peer.metadata, own)
        });
        silent_s = senders
            .iter()
            .map(|peer| (peer.incarnation, silent_s.get(&peer.incarnation).unwrap_or(&0) + 1))
            .collect();

        if silent_s.values().any(|seconds| *seconds == SENDER_SILENCE_S_MAX) {
            broker.report_gap("a broker with a backlog for this broker stays unreachable");
        }
    }
}

/// Disconnects the subscribers when another broker has ended with a backlog for this broker.
pub(super) async fn follow_senders(broker: Arc<Broker>) {
    let mut known = BTreeSet::new();
    loop {
        let ended = watch_senders(&broker, &mut known).await;
        tracing::debug!(?ended, "the registrations of the brokers are followed again");
        sleep(POLL_INTERVAL).await;
    }
}

/// `known` has the registrations whose end has not been seen.
async fn watch_senders(broker: &Broker, known: &mut BTreeSet<u64>) -> Result<(), SubscribeError> {
    let (records, mut changes) = broker.node.watch_service(SERVICE).await?;
    let present = records.map(|record| record.map(|record| record.registration)).collect::<Result<_, _>>()?;
    if !known.is_subset(&present) {
        broker.report_gap("another broker has ended while this broker could not follow the log");
    }
    *known = present;

    while let Some(change) = changes.next().await?.filter(|change| change.kind != ChangeKind::CopyLoaded) {
        let successor = change.new.map(|record| record.registration);
        known.extend(successor);

        if let Some(ended) = change.old.filter(|record| Some(record.registration) != successor) {
            known.remove(&ended.registration);
            if broker.node.incarnation().is_some_and(|own| keeps_messages_for(&ended.metadata, own)) {
                broker.report_gap("another broker has ended with a backlog for this broker");
            }
        }
    }
    Ok(())
}
