//! The fan-out after the commit of retained messages, or of a will. It always runs to its end, and waits for a quorum if it must.

use super::fan_out::{Publication, fan_out};
use super::unconfirmed::UnconfirmedMessages;
use crate::broker::Broker;
use crate::chunks::transactions;
use crate::mqtt::reason::Reason;
use crate::status::Quorum;
use crate::store::owed::OwedMessages;

/// Sends and queues the messages that are owed. After an error the publisher must get no acknowledgement.
pub(super) async fn fan_out_committed(
    broker: &Broker,
    mut batch: &mut [Publication],
    owed: &OwedMessages<'_>,
    unconfirmed: Option<&UnconfirmedMessages>,
) -> Result<(), Reason> {
    let mut outcome = Ok(());
    while !batch.is_empty() {
        // Only a node that has caught up knows what is owed.
        broker.status.until(Quorum::Present).await;
        let count = fan_out(broker, batch, true, unconfirmed, Some(owed)).await;
        let count = count.inspect_err(|reason| broker.counters.messages_dropped.add(*reason, batch.len()))?;

        let (routed, rest) = batch.split_at_mut(count);
        outcome = outcome.and(queue_copies(broker, routed, owed).await);
        batch = rest;
    }
    outcome
}

async fn queue_copies(
    broker: &Broker,
    routed: &mut [Publication],
    owed: &OwedMessages<'_>,
) -> Result<(), Reason> {
    let skipped = routed.iter().filter(|publication| publication.refusal == Some(Reason::TakenOver)).count();
    broker.counters.messages_dropped.add(Reason::TakenOver, skipped);

    let with_copies = routed.iter_mut().filter(|publication| !publication.writes.is_empty());
    let writes: Vec<_> = with_copies.flat_map(Publication::take_writes).collect();

    let mut has_claim = skipped == 0;
    for chunk in transactions(&writes) {
        let committed = owed.commit_copies(&broker.node, chunk).await.map_err(Reason::from);
        let left_out =
            committed.inspect_err(|reason| broker.counters.messages_dropped.add(*reason, routed.len()))?;
        broker.counters.messages_dropped.add(Reason::TakenOver, left_out.unwrap_or(0));
        has_claim &= left_out.is_none();
    }
    if has_claim { Ok(()) } else { Err(Reason::TakenOver) }
}
