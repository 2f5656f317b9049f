//! What ties a connection to the store: the claim on its client id, and its session.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::FutureExt;
use tabularaft::calls::Target;

use super::session_rules;
use crate::broker::Broker;
use crate::clients::client::Client;
use crate::clock;
use crate::config::PartitionPolicy;
use crate::mqtt::message::{Will, from_field};
use crate::mqtt::reason::Reason;
use crate::publish::dispatch;
use crate::publish::wills::{Updated, update_session};
use crate::routing::service::{Parcel, Peer, Recipients, SERVICE};
use crate::status::Quorum;
use crate::store::messages::Write;
use crate::store::sessions::WillPlan;
use crate::store::tables::{Channel, Session};

/// How long a take-over waits for the connection before it. That one is fenced by the claim in any case.
const EVICT_TIMEOUT: Duration = Duration::from_secs(1);
const CLAIM_ATTEMPTS_MAX: usize = 16;
const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(super) struct Attachment<'a> {
    pub(super) broker: &'a Broker,
    pub(super) client: Arc<Client>,
    pub(super) channel: Channel,
    /// As it is to be stored when the connection ends. A DISCONNECT changes its will and its expiry.
    pub(super) session: Session,
    /// The id of the session, if its subscriptions and packets are in the store.
    pub(super) durable: Option<u64>,
    /// `None` while the connection is served without a quorum.
    pub(super) epoch: Option<u64>,
    pub(super) is_bridge: bool,
    /// A claim was sent, so the store may have it.
    has_claimed: bool,
    is_open: bool,
}

impl<'a> Attachment<'a> {
    pub(super) fn new(broker: &'a Broker, client: Arc<Client>, session: Session, is_bridge: bool) -> Self {
        let channel = Channel {
            client: session.client.clone(),
            node: broker.node.name().clone(),
            connection: client.connection,
        };
        Self {
            broker,
            client,
            channel,
            session,
            durable: None,
            epoch: None,
            is_bridge,
            has_claimed: false,
            is_open: false,
        }
    }

    /// Takes the client id from any connection that has it. Returns whether a session is resumed.
    /// It gives up its place in the line when the connection is `abandoned`.
    pub(super) async fn open(
        &mut self,
        clean_start: bool,
        abandoned: impl Future<Output = Reason>,
    ) -> Result<bool, Reason> {
        let broker = self.broker;
        let can_write = broker.status.can_write().await?;
        self.check(can_write)?;
        broker.clients.insert(&self.client).await;
        // A drain that begins after this check finds the client in the registry.
        broker.status.suspension().map_or(Ok(()), Err)?;
        let is_resumed = if can_write {
            let slot = match broker.opening.try_acquire() {
                Ok(slot) => Ok(slot),
                Err(_) => tokio::select! {
                    slot = broker.opening.acquire() => slot,
                    reason = abandoned => return Err(reason),
                },
            };
            broker.status.unless_lost(self.take_over()).await?;
            let (is_resumed, updated) = self.store_session(Some(clean_start)).await?;
            drop(slot);
            if let Some(updated) = updated {
                broker.status.unless_lost(updated.publish_will().map(Ok::<_, Reason>)).await?;
            }
            is_resumed
        } else {
            broker.pending_wills.cancel(&self.client.id)?;
            false
        };
        self.durable = (is_resumed || self.session.expiry_s > 0).then_some(self.session.id);
        self.durable.inspect(|session| broker.clients.attach(*session, &self.client));
        self.is_open = true;
        Ok(is_resumed)
    }

    fn check(&self, can_write: bool) -> Result<(), Reason> {
        let Broker { sessions, config, .. } = self.broker;
        let has_all_bytes = sessions.stored.bytes()? >= config.limits.sessions_bytes_max;
        let is_full = has_all_bytes || sessions.stored.count()? >= config.limits.sessions_max.into();
        let will_bytes = |session: &Session| session.will.as_ref().map_or(0, |will| will.len());
        match sessions.stored.get(&self.channel.client)? {
            // It would end the session, with the messages that were acknowledged for it.
            Some(old) if old.expiry_s > 0 && old.user.is_some() && old.user != self.session.user => {
                Err(Reason::NotAuthorized)
            }
            Some(old) if old.expiry_s > 0 && !can_write => Err(Reason::Unavailable),
            _ if self.session.expiry_s > 0 && !can_write => Err(Reason::Unavailable),
            Some(old) if has_all_bytes && will_bytes(&self.session) > will_bytes(&old) => {
                Err(Reason::SessionLimit)
            }
            None if is_full && session_rules::needs_record(&self.session) => Err(Reason::SessionLimit),
            _ => Ok(()),
        }
    }

    async fn take_over(&mut self) -> Result<(), Reason> {
        for _ in 0..CLAIM_ATTEMPTS_MAX {
            if let Some(reason) = self.client.mailbox.take_signals().close {
                return Err(if reason == Reason::TakenOver { Reason::Busy } else { reason });
            }
            let expected = match self.broker.sessions.channels.get_versioned(&self.channel.client)? {
                Some(holder) if !self.evict(&holder.record).await => holder.version,
                _ => 0,
            };
            if self.acquire(expected).await? {
                return Ok(());
            }
            self.broker.routes.catch_up().await?;
        }
        Err(Reason::Busy)
    }

    /// Whether the holder has ended in order.
    async fn evict(&self, holder: &Channel) -> bool {
        let peer = || {
            Peer(
                self.broker
                    .node
                    .proxy(Target::at(holder.node.as_str(), SERVICE))
                    .fail_fast()
                    .timeout(EVICT_TIMEOUT),
            )
        };
        holder.node != self.channel.node && peer().evict(holder).await == Ok(true)
    }

    async fn acquire(&mut self, expected: u64) -> Result<bool, Reason> {
        self.has_claimed = true;
        let epoch = self.broker.sessions.acquire(&self.channel, expected).await?;
        self.epoch = epoch.or(self.epoch);
        Ok(epoch.is_some())
    }

    /// Returns whether a session is resumed. Without `clean_start` the connection has been served for a while: it begins
    /// a new session, and the will of the one before comes too late.
    async fn store_session(
        &mut self,
        clean_start: Option<bool>,
    ) -> Result<(bool, Option<Updated<'a>>), Reason> {
        let broker = self.broker;
        // The claim is applied here, and it fences all others, so this local read is up to date.
        if !session_rules::needs_record(&self.session)
            && !broker.sessions.stored.contains(&self.channel.client)?
        {
            return Ok((false, None));
        }
        let open = |slot: &mut Option<Session>| {
            slot.take_if(|old| old.id == self.session.id || clean_start.is_none());
            session_rules::open(slot, &self.session, clean_start.unwrap_or(true), clock::unix_ms())
        };
        let updated = broker.status.unless_lost(update_session(broker, self.holder(), false, open)).await?;
        let resumed = updated.session.filter(|id| *id != self.session.id);
        self.session.id = resumed.unwrap_or(self.session.id);
        Ok((resumed.is_some(), Some(updated)))
    }

    /// Commits this connection's writes; those of a durable session only while it has its client id.
    pub(super) async fn commit(&self, writes: &mut Vec<Write>) -> Result<(), Reason> {
        self.broker.commit(self.durable.and(Some(&self.channel)), &std::mem::take(writes)).await
    }

    /// Fails if the client id is lost: a message that has waited on a hung node must not follow those of a newer
    /// connection. `None`: the connection has yet to claim its id after a partition.
    pub(super) fn held_channel(&self) -> Result<Option<&Channel>, Reason> {
        match self.broker.sessions.channels.get(&self.channel.client)? {
            Some(holder) if holder.connection == self.channel.connection => Ok(Some(&self.channel)),
            Some(holder) if holder.node != self.channel.node => Err(Reason::TakenOver),
            // Another connection may have used the session meanwhile.
            _ if self.durable.is_some() => Err(Reason::Unavailable),
            _ => Ok(None),
        }
    }

    /// After a partition: claims the client id if it is free. A connection on the side of the quorum wins.
    pub(super) async fn reassert(&mut self) -> Result<(), Reason> {
        let (broker, _slot) = (self.broker, self.broker.opening.acquire().await);
        let holder = broker.sessions.channels.get_versioned(&self.channel.client)?;
        let expected = holder.map_or(0, |holder| holder.version);
        if self.held_channel()?.is_some() || !self.acquire(expected).await? {
            return Ok(());
        }
        if broker.sessions.stored.get(&self.channel.client)?.is_some_and(|other| other.expiry_s > 0) {
            return Err(Reason::TakenOver);
        }
        self.store_session(None).await.map(drop)
    }

    /// Releases the client id, and publishes the will if it is due. Without a quorum it waits for one, and a new
    /// connection of the client does not wait for it.
    pub(super) async fn close(&mut self) {
        let (broker, client, durable) = (self.broker, Arc::clone(&self.client), self.durable);
        self.session.will.take_if(|_| !self.is_open);
        let is_served_here = !self.has_claimed;
        if let Some(will) = self.session.will.as_deref().and_then(from_field::<Will>) {
            broker.pending_wills.add(&client);
            if is_served_here {
                dispatch(
                    broker,
                    Parcel::new(&will.into_message(clock::unix_ms()), Recipients::Subscribers),
                    None,
                );
            }
        }
        let mut release = std::pin::pin!(async {
            let (began, grace) =
                (Instant::now(), Duration::from_millis(broker.config.store.owner_grace_ms.into()));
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
            session_rules::advance(slot, clock::unix_ms())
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
        if !broker.pending_wills.begin_taking(&self.client) || (self.epoch.is_none() && is_back()) {
            self.session.will = None;
        } else if self.epoch.is_none() {
            // The store has yet to learn of this connection, and of its will.
            match self.reassert().await {
                Err(Reason::TakenOver) => self.session.will = None,
                outcome => outcome?,
            }
        }
        Ok(())
    }

    fn holder(&self) -> (&str, Option<u64>) {
        (&self.channel.client, Some(self.channel.connection))
    }
}
