//! The tasks that learn from the log that this broker's subscribers have missed messages, and that tell other brokers.

use std::collections::BTreeSet;
use std::sync::Arc;

use tabularaft::{ChangeKind, Lifecycle, SubscribeError};
use tokio::time::sleep;

use super::monitor::POLL_INTERVAL;
use crate::broker::Broker;
use crate::clock;
use crate::routing::registration::keeps_messages_for;
use crate::routing::service::SERVICE;

/// When the leader has taken this node for dead, messages have passed its subscribers by.
pub(super) async fn follow_lifecycle(broker: Arc<Broker>) {
    let mut events = broker.node.lifecycle();
    loop {
        match events.recv().await {
            Ok(Lifecycle::Running { .. }) => {
                broker.order.clear();
                broker.route_writer.invalidate();
            }
            Ok(Lifecycle::OwnedRecordsDeleted { .. }) => repair_purge(&broker),
            Ok(_) => {}
            // Both events may be among those that this task has missed.
            Err(_) => {
                broker.order.clear();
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
        sleep(clock::until_multiple_of(POLL_INTERVAL)).await;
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
            if broker.node.incarnation().is_some_and(|own| keeps_messages_for(&ended, own)) {
                broker.report_gap("another broker has ended with a backlog for this broker");
            }
        }
    }
    Ok(())
}
