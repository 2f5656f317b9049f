//! What ties a connection to the store: the claim on its client id, and its session.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::Versioned;
use tabularaft::calls::Target;
use tokio::sync::SemaphorePermit;
use tokio::time::Instant;

use super::session_rules;
use super::unfinished::UnfinishedCommit;
use super::wire::Wire;
use crate::broker::Broker;
use crate::clients::client::Client;
use crate::mqtt::packet::Connect;
use crate::mqtt::reason::Reason;
use crate::publish::unconfirmed::UnconfirmedMessages;
use crate::publish::wills::update_session;
use crate::routing::service::{Peer, SERVICE};
use crate::stalls::{Moment, STALL_MIN};
use crate::store::messages::Write;
use crate::store::session_tables::SessionTables;
use crate::store::tables::{Channel, Session};

/// How long a take-over waits for the connection before it. That one is fenced by the claim in any case.
const EVICT_TIMEOUT: Duration = Duration::from_secs(1);
const CLAIM_ATTEMPTS_MAX: usize = 16;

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
    /// The earliest moment at which the connection may have begun.
    pub(super) arrived: Moment,
    pub(super) is_bridge: bool,
    /// The CONNECT had an empty client id.
    pub(super) has_assigned_id: bool,
    /// A claim was sent, so the store may have it.
    pub(super) has_claimed: bool,
    /// The store has got its session, if that needs a record.
    pub(super) is_stored: bool,
    pub(super) is_open: bool,
    pub(super) unfinished: UnfinishedCommit<'a>,
    pub(super) unconfirmed: UnconfirmedMessages,
}

impl<'a> Attachment<'a> {
    pub(super) fn new(
        broker: &'a Broker,
        client: Arc<Client>,
        session: Session,
        arrived: Moment,
        connect: &Connect,
    ) -> Self {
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
            arrived,
            is_bridge: connect.is_bridge,
            has_assigned_id: connect.client.is_empty(),
            has_claimed: false,
            is_stored: false,
            is_open: false,
            unfinished: UnfinishedCommit::default(),
            unconfirmed: UnconfirmedMessages::default(),
        }
    }

    /// Takes the client id from any connection that has it. Returns whether a session is resumed.
    /// The client may give up during each wait, so each step that affects another connection looks at the socket first.
    pub(super) async fn open(&mut self, clean_start: bool, wire: &mut Wire<'_>) -> Result<bool, Reason> {
        let broker = self.broker;
        let can_write = broker.status.can_write().await?;
        if let Err(reason) = self.check(can_write) {
            if !can_write {
                return Err(reason);
            }
            // The session that is in the way may have ended on another node.
            broker.status.unless_lost(broker.routes.catch_up()).await?;
            self.check(can_write)?;
        }

        self.register(wire).await?;
        // A drain that begins after this check finds the client in the registry.
        broker.status.suspension().map_or(Ok(()), Err)?;
        let is_resumed = if can_write {
            let slot = match broker.opening.try_acquire() {
                Ok(slot) => Ok(slot),
                Err(_) => tokio::select! {
                    slot = broker.opening.acquire() => slot,
                    _ = wire.abandoned() => return Err(Reason::Abandoned),
                },
            };
            broker.status.unless_lost(self.take_over(wire)).await?;
            self.client.claimed_at.get_or_init(|| broker.node.applied().0);
            self.check_abandoned(wire)?;
            self.store_session(Some(clean_start), slot.ok()).await?
        } else {
            broker.pending_wills.cancel(&self.client.id)?;
            self.client.set_served_locally(true);
            false
        };
        self.durable = (is_resumed || self.session.expiry_s > 0).then_some(self.session.id);
        self.durable.inspect(|session| broker.clients.attach(*session, &self.client));
        // Publishers find this node in their own copy of the claim, and a client that resumes awaits no SUBACK. The
        // session is attached first, since messages arrive as soon as one broker has the claim.
        if is_resumed && broker.sessions.has_subscriptions(self.session.id)? {
            broker.route_writer.sync_after_commit().await?;
        }
        self.is_open = true;
        Ok(is_resumed)
    }

    fn check(&self, can_write: bool) -> Result<(), Reason> {
        let Broker { sessions, config, .. } = self.broker;
        let has_all_bytes = sessions.stored.bytes()? >= config.limits.sessions_bytes_max;
        let is_full = has_all_bytes || sessions.stored.count()? >= config.limits.sessions_max.into();
        let will_bytes = |session: &Session| session.will.as_ref().map_or(0, |will| will.len());
        match sessions.stored.get(&self.channel.client)? {
            Some(old) if session_rules::is_of_another_user(&old, &self.session) => Err(Reason::NotAuthorized),
            Some(old) if old.expiry_s > 0 && !can_write => Err(Reason::Unavailable),
            _ if self.session.expiry_s > 0 && !can_write => Err(Reason::Unavailable),
            Some(old) if has_all_bytes && will_bytes(&self.session) > will_bytes(&old) => {
                Err(Reason::SessionLimit)
            }
            None if is_full && session_rules::needs_record(&self.session) => Err(Reason::SessionLimit),
            _ => Ok(()),
        }
    }

    /// Repeats the checks that keep a client from another one's connection and session, on a copy that has caught up.
    fn check_again(&self) -> Result<(), Reason> {
        if self.broker.is_banned(&self.client)? {
            return Err(Reason::Banned);
        }
        match self.broker.sessions.stored.get(&self.channel.client)? {
            Some(old) if session_rules::is_of_another_user(&old, &self.session) => Err(Reason::NotAuthorized),
            _ => Ok(()),
        }
    }

    async fn take_over(&mut self, wire: &mut Wire<'_>) -> Result<(), Reason> {
        let mut has_caught_up = false;
        for _ in 0..CLAIM_ATTEMPTS_MAX {
            let holder = self.claim_to_evict(wire).await?;
            self.check_abandoned(wire)?;
            match self.client.mailbox.take_signals().close {
                Some(Reason::TakenOver) => return Err(Reason::Busy),
                Some(reason) => return Err(reason),
                None => {}
            }

            // A copy that lags may have the holder, and not yet the session that forbids its eviction.
            if (has_caught_up || holder.is_none()) && self.replace(holder).await? {
                // The claim is applied here, and no other connection changes the session from now on.
                return self.check_again();
            }
            self.broker.routes.catch_up().await?;
            has_caught_up = true;
            self.check_again()?;
        }
        Err(Reason::Busy)
    }

    /// Evicts the holder, and claims the client id. False if another claim has won.
    async fn replace(&mut self, holder: Option<Versioned<Channel>>) -> Result<bool, Reason> {
        let Some(holder) = holder else { return self.acquire(0).await };
        if !self.evict(&holder.record).await {
            return self.acquire(holder.version).await;
        }

        let released_at = Instant::now();
        let is_claimed = self.acquire(0).await?;
        // During a stall, a further connection may have come and gone.
        if let Some(epoch) = self.epoch.filter(|_| is_claimed && released_at.elapsed() < STALL_MIN) {
            self.broker.own_changes.note_eviction(&self.client.id, epoch);
        }
        Ok(is_claimed)
    }

    /// Whether the holder has ended in order.
    async fn evict(&self, holder: &Channel) -> bool {
        let peer = || {
            Peer(
                self.broker
                    .node
                    .proxy(Target::at(holder.node.as_str(), SERVICE))
                    .fail_fast()
                    .timeout(self.broker.status.patience(EVICT_TIMEOUT)),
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
        permit: Option<SemaphorePermit<'a>>,
    ) -> Result<bool, Reason> {
        let broker = self.broker;
        // The claim is applied here, and it fences all others, so this local read is up to date.
        if !session_rules::needs_record(&self.session)
            && !broker.sessions.stored.contains(&self.channel.client)?
        {
            self.is_stored = true;
            return Ok(false);
        }

        // Read before the update, so that a restore in between is noticed.
        let tables = SessionTables::of(&broker.node.view()?)?;
        let opening =
            open_session(broker, self.session.clone(), self.channel.connection, clean_start, permit);
        let stored = self.unfinished.run(&broker.status, Box::pin(opening)).await?;
        if stored.is_some() {
            self.remember(tables);
        }

        let resumed = stored.filter(|id| *id != self.session.id);
        self.session.id = resumed.unwrap_or(self.session.id);
        self.is_stored = true;
        Ok(resumed.is_some())
    }

    /// From now on the monitor closes the connection when a restore replaces these tables. An earlier restore is found here.
    fn remember(&self, tables: SessionTables) {
        if self.client.session_tables.get_or_init(|| tables).are_replaced(&self.broker.node) {
            self.client.mailbox.close(Reason::Restored);
        }
    }

    /// Commits this connection's writes while it has its client id; those of a durable session only until a restore.
    pub(super) async fn commit(&self, writes: &mut Vec<Write>) -> Result<(), Reason> {
        let holder = self.needs_claim().then_some(&self.channel);
        let writes = std::mem::take(writes);
        let committed = self.broker.commit(holder, self.durable_tables(), &writes).await;

        committed.map_err(|reason| self.explain_by_restore(reason)).inspect_err(|reason| {
            let copies = writes.iter().filter(|write| matches!(write, Write::Enqueue { .. }));
            self.broker.counters.messages_dropped.add(*reason, copies.count());
        })
    }

    pub(super) fn durable_tables(&self) -> Option<SessionTables> {
        self.durable.and(self.client.session_tables.get().copied())
    }

    /// For a transaction of the session that has failed.
    pub(super) fn explain_by_restore(&self, reason: Reason) -> Reason {
        let is_restored = self.durable_tables().is_some_and(|tables| tables.are_replaced(&self.broker.node));
        if is_restored { Reason::Restored } else { reason }
    }

    /// Fails if the client id is lost: a message that has waited on a hung node must not follow those of a newer
    /// connection. `None`: the connection has yet to claim its id after a partition.
    pub(super) fn held_channel(&self) -> Result<Option<&Channel>, Reason> {
        if !self.is_open {
            return Ok(None);
        }

        match self.broker.sessions.channels.get(&self.channel.client)? {
            Some(holder) if holder.connection == self.channel.connection => Ok(Some(&self.channel)),
            Some(holder) if holder.node != self.channel.node => Err(Reason::TakenOver),
            // Another connection may have come and gone meanwhile.
            _ if self.needs_claim() || self.has_lost_will()? => Err(Reason::Unavailable),
            _ => Ok(None),
        }
    }

    /// A transaction fails alike if the claim was purged or taken. Some clients do not reconnect after a take-over.
    pub(super) fn explain(&self, reason: Reason) -> Reason {
        match reason {
            Reason::TakenOver if self.needs_claim() => self.held_channel().err().unwrap_or(reason),
            other => other,
        }
    }

    /// Whether the connection ends when it has lost its claim.
    fn needs_claim(&self) -> bool {
        self.durable.is_some() || (self.is_open && !self.client.is_served_locally())
    }

    /// Whether its will was published while this node was cut off. For subscribers the connection has ended then.
    fn has_lost_will(&self) -> Result<bool, Reason> {
        let stored = || self.broker.sessions.stored.get(&self.channel.client);
        Ok(self.is_stored
            && self.session.will.is_some()
            && stored()?.is_none_or(|stored| stored.id != self.session.id))
    }

    /// Fails if the claim is lost. A connection that was served without a quorum claims the client id again if the id is
    /// free, so a connection on the side of the quorum wins.
    pub(super) async fn reassert(&mut self) -> Result<(), Reason> {
        let (broker, _slot) = (self.broker, self.broker.opening.acquire().await);
        let holder = broker.sessions.channels.get_versioned(&self.channel.client)?;
        let expected = holder.map_or(0, |holder| holder.version);
        let is_held = self.held_channel()?.is_some();
        if (is_held && self.is_stored) || (!is_held && !self.acquire(expected).await?) {
            return Ok(());
        }
        if self.has_lost_will()? {
            return Err(Reason::Unavailable);
        }
        if broker.sessions.stored.get(&self.channel.client)?.is_some_and(|other| other.expiry_s > 0) {
            return Err(Reason::TakenOver);
        }
        self.store_session(None, None).await.map(drop)
    }

    pub(super) fn holder(&self) -> (&str, Option<u64>) {
        (&self.channel.client, Some(self.channel.connection))
    }
}

/// Stores the `new` session, and publishes the will of the connection before. Returns the id of the stored session.
async fn open_session(
    broker: &Broker,
    new: Session,
    connection: u64,
    clean_start: Option<bool>,
    permit: Option<SemaphorePermit<'_>>,
) -> Result<Option<u64>, Reason> {
    let updated = update_session(broker, (&new.client, Some(connection)), false, |slot| {
        slot.take_if(|old| old.id == new.id || clean_start.is_none());
        session_rules::open(slot, &new, clean_start.unwrap_or(true), broker.clock.now())
    })
    .await?;
    drop(permit);

    let stored = updated.session;
    updated.publish_will().await;
    Ok(stored)
}
