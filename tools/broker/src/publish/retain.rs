//! The step before a fan-out: the check of the publisher's claim, and the commit of the retained messages.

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
    // QoS 0 waits too: a node that has not caught up cannot know whether the client has connected elsewhere.
    let can_write = broker.status.can_write().await?;
    // The index is read first, so it is below the claim of any later connection.
    let index = broker.node.applied();
    let holder = if can_write { held_channel()? } else { None };
    batch.iter_mut().for_each(|publication| publication.index = holder.and(Some(index)));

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
            let mut committed = broker.status.unless_lost(committed).await?;
            replaced.append(&mut committed.value);
            batch.iter_mut().for_each(|publication| publication.index = holder.and(Some(committed.index)));
        }
        own.follow(replaced, &broker.node, &broker.forwarder).await;
        Ok((true, Some(own)))
    });
    commit.await
}
