//! The step before a fan-out: the check of the publisher's claim, and the commit of the retained messages.

use std::sync::Arc;

use tabularaft::LogIndex;
use tokio::time::Instant;

use super::fan_out::Publication;
use super::unsent::UnsentRetained;
use crate::broker::Broker;
use crate::chunks::chunks;
use crate::mqtt::message::Message;
use crate::mqtt::reason::Reason;
use crate::routing::broadcasts::OwnBroadcast;
use crate::routing::service::Stamp;
use crate::stalls::STALL_MIN;
use crate::store::retained;
use crate::store::tables::Channel;

/// Returns whether the broker can write, and the broadcast that lasts until all subscribers have the retained messages.
/// `held_channel` is asked for the publisher's claim on its client id when this node has caught up.
pub(crate) async fn retain<'b, 'c>(
    broker: &'b Broker,
    batch: &mut [Publication],
    unsent: &UnsentRetained,
    held_channel: impl Fn() -> Result<Option<&'c Channel>, Reason>,
) -> Result<(bool, Option<OwnBroadcast<'b>>), Reason> {
    // QoS 0 waits too: a node that has not caught up cannot know whether the client has connected elsewhere.
    let can_write = broker.status.can_write().await?;
    // The index is read first, so it is below the claim of any later connection.
    let index = broker.node.applied();
    let holder = if can_write { held_channel()? } else { None };
    if can_write {
        stamp(batch, index, holder);
    }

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
    let committed = Box::pin(async move {
        let commit = RetainedCommit { broker, holder, messages, unsent };
        let began = Instant::now();
        let (mut index, mut own) = commit.run().await?;

        // Other brokers may have stopped waiting for this broker, so their subscribers may have newer messages. Nothing is
        // routed or acknowledged yet, so the messages can still be treated as if they had arrived now.
        if began.elapsed() >= STALL_MIN && broker.status.can_write().await? {
            held_channel()?;
            if commit.is_replaced_in_store(&own) {
                // The newer message may be waiting for this broadcast, and the second commit waits for that message.
                drop(own);
                (index, own) = commit.run().await?;
            }
        }

        stamp(batch, index, holder);
        unsent.note_fan_out();
        Ok((true, Some(own)))
    });
    committed.await
}

fn stamp(batch: &mut [Publication], index: LogIndex, holder: Option<&Channel>) {
    batch.iter_mut().for_each(|publication| publication.stamp = Some(Stamp::at(index, holder.is_some())));
}

struct RetainedCommit<'b, 'c> {
    broker: &'b Broker,
    holder: Option<&'c Channel>,
    messages: Vec<Arc<Message>>,
    unsent: &'c UnsentRetained,
}

impl<'b> RetainedCommit<'b, '_> {
    /// Commits, and waits for the broadcasts of the messages that are replaced.
    async fn run(&self) -> Result<(LogIndex, OwnBroadcast<'b>), Reason> {
        let Broker { node, status, broadcasts, forwarder, .. } = self.broker;
        let own = broadcasts.begin(node);
        // This comes first, since a commit may happen although it fails here.
        self.unsent.note_commit(&own.broadcast, &self.messages);

        let mut index = LogIndex(0);
        let mut replaced = Vec::new();
        for chunk in chunks(&self.messages, |message| message.bytes() + 2 * message.topic.len()) {
            let mut committed =
                status.unless_lost(retained::commit(node, self.holder, chunk, &own.broadcast)).await?;
            replaced.append(&mut committed.value);
            index = committed.index;
        }

        own.follow(replaced, node, forwarder).await;
        Ok((index, own))
    }

    fn is_replaced_in_store(&self, own: &OwnBroadcast<'_>) -> bool {
        let node = &self.broker.node;
        self.messages
            .iter()
            .any(|message| retained::is_current(node, &message.topic, &own.broadcast) == Ok(false))
    }
}
