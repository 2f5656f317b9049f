//! The step before a fan-out: the commit of the retained messages.

use std::sync::Arc;

use super::fan_out::Publication;
use crate::broker::Broker;
use crate::chunks::chunks;
use crate::mqtt::reason::Reason;
use crate::routing::broadcasts::OwnBroadcast;
use crate::store::retained;
use crate::store::tables::Channel;

/// Returns whether the broker can write, and the broadcast that lasts until all subscribers have the retained messages.
/// `held_channel` is asked for the publisher's claim on its client id when this node has caught up.
pub(crate) async fn retain<'b, 'c>(
    broker: &'b Broker,
    batch: &mut [Publication],
    held_channel: impl FnOnce() -> Result<Option<&'c Channel>, Reason>,
) -> Result<(bool, Option<OwnBroadcast<'b>>), Reason> {
    let makes_promises = batch.iter().any(|Publication { message, .. }| message.qos > 0 || message.retain);
    let can_write = makes_promises && broker.status.can_write().await?;
    let holder = if can_write { held_channel()? } else { None };
    // This comes before the look-up, so a client that subscribes meanwhile gets the message one way or the other.
    let mut messages = Vec::new();
    for Publication { message, refusal, .. } in
        batch.iter_mut().filter(|one| one.message.retain && one.refusal.is_none())
    {
        if can_write {
            messages.push(Arc::clone(message));
        } else {
            broker.counters.messages_dropped.add(Reason::Unavailable, 1);
            *refusal = (message.qos > 0).then_some(Reason::Unavailable);
        }
    }
    if messages.is_empty() {
        return Ok((can_write, None));
    }
    // Boxed, since each idle connection would otherwise carry the room for it.
    let commit = Box::pin(async move {
        let (own, mut replaced) = (broker.broadcasts.begin(&broker.node), Vec::new());
        for chunk in chunks(&messages, |message| message.bytes() + 2 * message.topic.len()) {
            let committed = retained::commit(&broker.node, holder, chunk, &own.broadcast);
            replaced.append(&mut broker.status.unless_lost(committed).await?);
        }
        own.follow(replaced, &broker.node, &broker.forwarder).await;
        Ok((true, Some(own)))
    });
    commit.await
}
