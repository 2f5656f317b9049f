//! Sends the clients away before the node drains, joins, leaves or stops, and takes them again afterwards.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tabularaft::{NodeBuilder, Reason as Change};

use crate::broker::Broker;
use crate::clients::registry;
use crate::config::PartitionPolicy;
use crate::mqtt::reason::Reason;
use crate::routing::forwarder::LOAN_POLL_INTERVAL;
use crate::status::{Quorum, Status};

/// Below the store's deadline for a hook. What is left then goes with the incarnation.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(9);

pub(super) fn attach(
    builder: NodeBuilder,
    status: &Arc<Status>,
    running: &Arc<OnceLock<Arc<Broker>>>,
) -> NodeBuilder {
    let has_left = Arc::new(AtomicBool::new(false));
    let [stopping, starting] =
        [(); 2].map(|()| (Arc::clone(status), Arc::clone(running), Arc::clone(&has_left)));
    // The store runs its prepare hooks for each of these changes, while it can still write.
    builder
        .prepare("mqtt_clients", move |change| {
            let (status, running, has_left) = stopping.clone();
            has_left.fetch_or(change == Change::Leave, Ordering::Relaxed);
            Box::pin(suspend(status, running.get().cloned(), change))
        })
        .rebooted("mqtt_clients", move |_| {
            let (status, running, has_left) = &starting;
            // A node that has left is an empty cluster, also after an undrain or a failed join. Clients would find no
            // session there, and reach nobody.
            let is_alone = running.get().is_some_and(|broker| broker.node.members().len() <= 1);
            if has_left.fetch_and(is_alone, Ordering::Relaxed) && is_alone {
                tracing::warn!(
                    "this broker has left its cluster, and takes no clients until it joins or restarts"
                );
                status.suspend(Reason::Moved);
            } else {
                status.resume();
            }
            Box::pin(async {})
        })
}

async fn suspend(status: Arc<Status>, broker: Option<Arc<Broker>>, change: Change) -> Result<(), String> {
    let reason = match change {
        Change::Down if status.policy == PartitionPolicy::ServeLocal => return Ok(()),
        Change::Down => Reason::Unavailable,
        Change::Drain | Change::Leave => Reason::Moved,
        _ => Reason::ShuttingDown,
    };
    status.suspend(reason);
    if let Some(broker) = broker {
        let close = async {
            let clients = broker.clients.all();
            registry::close(&clients, reason).await;
            if !clients.is_empty() && status.quorum() == Quorum::Present {
                let _ = broker.route_writer.sync().await;
                broker.orphans.until_none().await;
                // Other brokers ask which jobs are done or passed on. They would repeat the rest when this one has gone.
                tokio::time::sleep(2 * LOAN_POLL_INTERVAL).await;
            }
        };
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, close).await;
    }
    Ok(())
}
