//! A batch with retained messages: it is committed once, and then always handed to the subscribers.

use std::sync::Arc;

use tabularaft::{LogIndex, Transacted};
use tokio::time::Instant;

use super::committed::fan_out_committed;
use super::fan_out::Publication;
use super::unconfirmed::UnconfirmedMessages;
use crate::broker::Broker;
use crate::bugs::Bug;
use crate::chunks::chunk_length;
use crate::clients::client::Client;
use crate::mqtt::reason::Reason;
use crate::mqtt::stamp::Stamp;
use crate::routing::broadcasts::OwnBroadcast;
use crate::stalls::STALL_MIN;
use crate::status::Quorum;
use crate::store::owed::{Claim, OwedMessages};
use crate::store::retained;
use crate::store::session_tables::SessionTables;
use crate::store::tables::Channel;

/// It borrows nothing from its connection, which may end first.
pub(crate) struct RetainedBatch {
    pub(crate) publications: Vec<Publication>,
    pub(crate) client: Arc<Client>,
    pub(crate) channel: Channel,
    /// False for a connection that `serve-local` has kept without a claim.
    pub(crate) has_claim: bool,
    /// Set for a publisher with a durable session.
    pub(crate) session_tables: Option<SessionTables>,
    pub(crate) unconfirmed: UnconfirmedMessages,
}

impl RetainedBatch {
    /// Not cancel-safe: messages might be stored that no subscriber has got.
    pub(crate) async fn publish(mut self, broker: &Broker) -> Result<Self, Reason> {
        // A new subscriber reads a retained message from the store, and must not get an older message afterwards.
        self.unconfirmed.until_confirmed().await;

        // The commit comes before the look-up, so a client that subscribes meanwhile gets the message one way or the other.
        let own = broker.broadcasts.begin(&broker.node, &broker.clock);
        let began = Instant::now();
        let mut committed = self.commit(broker, &own).await;
        if Bug::CommittedTwice.is_back() && began.elapsed() >= STALL_MIN {
            committed = self.commit(broker, &own).await;
        }

        let (stamp, claim) = match committed {
            // The connection has ended without a quorum. Under `serve-local`, the client's next connection needs no claim.
            Ok(index) if self.client.ended.initialized() => (Stamp::at(index, self.has_claim), Claim::Lost),
            Ok(index) if self.has_claim => (Stamp::at(index, true), Claim::HeldBy(self.channel.connection)),
            Ok(index) => (Stamp::at(index, false), Claim::Waived),
            Err(_) => (Stamp::at(catch_up(broker).await, false), Claim::Lost),
        };
        self.publications.iter_mut().for_each(|publication| publication.stamp = Some(stamp));

        let owed = OwedMessages {
            client: &self.channel.client,
            claim,
            broadcast: Some(&own.broadcast),
            session_tables: self.session_tables,
        };
        let sent = fan_out_committed(broker, &mut self.publications, &owed, Some(&self.unconfirmed)).await;
        self.unconfirmed.until_confirmed().await;
        committed.and(sent).map(|()| self)
    }

    /// Commits, and waits for the broadcasts of the messages that are replaced. After an error the messages may be stored.
    async fn commit(&self, broker: &Broker, own: &OwnBroadcast<'_>) -> Result<LogIndex, Reason> {
        let to_retain = self.publications.iter().filter(|publication| publication.is_to_be_retained());
        let messages: Vec<_> = to_retain.map(|publication| Arc::clone(&publication.message)).collect();
        let holder = self.has_claim.then_some(&self.channel);

        let mut messages = messages.as_slice();
        while Bug::RetainedBatchSplit.is_back()
            && let length = chunk_length(messages.iter().map(|message| retained::commit_bytes(message)))
            && length < messages.len()
            && let Some(first) = messages.split_off(..length)
        {
            retained::commit(&broker.node, holder, first, &own.broadcast).await?;
        }

        // The messages share a stamp, so no commit of another client may come between them.
        let Transacted { value: replaced, index, .. } =
            retained::commit(&broker.node, holder, messages, &own.broadcast).await?;
        own.follow(replaced, &broker.node, &broker.forwarder).await;
        Ok(index)
    }
}

/// Returns an index that has each earlier commit of this node.
async fn catch_up(broker: &Broker) -> LogIndex {
    broker.status.until(Quorum::Present).await;
    let _ = broker.routes.catch_up().await;
    broker.node.applied()
}
