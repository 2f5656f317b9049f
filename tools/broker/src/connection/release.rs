//! The end of a connection in the store: its will, its session, and its client id.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::attachment::Attachment;
use super::session_rules;
use crate::config::PartitionPolicy;
use crate::mqtt::message::{Will, from_field};
use crate::mqtt::reason::Reason;
use crate::publish::dispatch;
use crate::publish::wills::update_session;
use crate::routing::service::{Parcel, Recipients};
use crate::status::Quorum;
use crate::store::sessions::WillPlan;
use crate::store::tables::Session;

const RETRY_PAUSE: Duration = Duration::from_millis(500);

impl Attachment<'_> {
    /// Releases the client id, and publishes the will if it is due. Without a quorum it waits for one, and a new
    /// connection of the client does not wait for it.
    pub(super) async fn close(&mut self) {
        // First, since the will and the next connection follow the messages of this connection.
        self.unconfirmed.until_confirmed().await;
        self.give_up_client_id().await;
    }

    async fn give_up_client_id(&mut self) {
        let (broker, client, durable) = (self.broker, Arc::clone(&self.client), self.durable);
        self.session.will.take_if(|_| !self.is_open);
        // No other node knows a connection that began without a quorum, so none would send its will to subscribers here.
        let is_served_here = !self.has_claimed;
        if let Some(will) = self.session.will.as_deref().and_then(from_field::<Will>) {
            broker.pending_wills.add(&client);
            if is_served_here {
                dispatch(
                    broker,
                    Parcel::new(&will.into_message(broker.clock.now()), Recipients::Subscribers),
                    None,
                );
            }
        }
        let mut release = std::pin::pin!(async {
            // The will follows these messages too.
            self.unfinished.finish().await;

            let (began, grace) = (Instant::now(), Duration::from_millis(broker.config.store.owner_grace_ms));
            while self.release(is_served_here).await.is_err_and(|reason| reason != Reason::TakenOver) {
                tokio::time::sleep(RETRY_PAUSE).await;
                if self.has_claimed {
                    broker.status.until(Quorum::Present).await;
                } else if began.elapsed() > grace {
                    // Any number of such connections can begin and end while a partition lasts.
                    broker.counters.messages_dropped.add(Reason::Unavailable, 1);
                    break;
                }
            }
            broker.pending_wills.remove(&client);
        });
        // The release is not given up: it might still commit, and take the will with it.
        let is_released = tokio::select! {
            biased;
            () = &mut release => true,
            () = broker.status.until(Quorum::Lost) => false,
        };
        broker.clients.remove(&client, durable);
        if !is_released {
            release.await;
        }
    }

    async fn release(&mut self, is_served_here: bool) -> Result<(), Reason> {
        let broker = self.broker;
        if self.session.will.is_some() && broker.status.policy == PartitionPolicy::ServeLocal {
            Box::pin(self.confirm_will()).await?;
        }
        if !self.has_claimed {
            return Ok(());
        }
        let close = |slot: &mut Option<Session>| {
            // An attempt whose outcome was unknown may have done this.
            if let Some(stored) = slot
                .as_mut()
                .filter(|stored| stored.id == self.session.id && stored.offline_since_ms.is_none())
            {
                stored.clone_from(&self.session);
            }
            session_rules::advance(slot, broker.clock.now())
        };
        // The client id is held until all have the will, so the next connection waits for that.
        let holds_on = self.session.will.is_some();
        let slot = broker.closing.acquire().await;
        let updated = Box::pin(update_session(broker, self.holder(), !holds_on, close)).await?;
        drop(slot);
        Box::pin(updated.served_here(is_served_here).publish_will()).await;
        if holds_on {
            let _slot = broker.closing.acquire().await;
            Box::pin(broker.sessions.update(self.holder(), true, |_| None, &WillPlan::default())).await?;
        }
        Ok(())
    }

    /// Under `serve-local` the client may come back without a quorum, which cancels its will. That is impossible once the
    /// transaction is sent, so it is sent only after a leader has answered.
    async fn confirm_will(&mut self) -> Result<(), Reason> {
        let broker = self.broker;
        if broker.pending_wills.contains(&self.client) {
            broker.status.unless_lost(broker.routes.catch_up()).await?;
        }
        let is_back = || {
            broker
                .clients
                .get(&self.client.id)
                .is_some_and(|other| other.connection != self.client.connection)
        };
        if !broker.pending_wills.begin_taking(&self.client) || (!self.is_stored && is_back()) {
            self.session.will = None;
        } else if !self.is_stored {
            // The store has yet to learn of this connection, and of its will.
            match self.reassert().await {
                Err(Reason::TakenOver) => self.session.will = None,
                outcome => outcome?,
            }
        }
        Ok(())
    }
}
