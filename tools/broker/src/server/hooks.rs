//! Sends the clients away before the node drains, joins, leaves or stops, and takes them again afterwards.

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

pub(crate) fn attach(
    builder: NodeBuilder,
    status: &Arc<Status>,
    running: &Arc<OnceLock<Arc<Broker>>>,
) -> NodeBuilder {
    let stopping = Arc::clone(status);
    let starting = Arc::clone(status);
    let running = Arc::downgrade(running);
    // The store runs its prepare hooks for each of these changes. Except after a removal, it can still write then.
    builder
        .prepare("mqtt_clients", move |change| {
            Box::pin(suspend(
                Arc::clone(&stopping),
                running.upgrade().and_then(|running| running.get().cloned()),
                change,
            ))
        })
        .rebooted("mqtt_clients", move |_| {
            starting.resume();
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
    // A removed node cannot release the client ids, so nothing is awaited. The monitor sends its clients away.
    if let Some(broker) = broker.filter(|broker| !broker.node.is_outside_cluster()) {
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
