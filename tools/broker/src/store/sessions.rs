//! Who holds a client id, and the session under it.

use std::sync::Arc;

use tabularaft::{Node, ReadError, Rejection, Table, Transacted, TransactionError, Tx, TxError, WriteError};

use super::messages::{UNTIL_OUTCOME, Write, apply, fence};
use super::retained::{self, Broadcast};
use super::tables::{Channel, InFlight, Session, Subscription};
use crate::mqtt::message::Message;

pub(crate) struct Sessions {
    node: Node,
    pub(crate) channels: Table<Channel>,
    pub(crate) stored: Table<Session>,
}

/// What is written in the transaction that takes a will.
#[derive(Default)]
pub(crate) struct WillPlan {
    /// The will for which the copies are.
    pub(crate) expected: Option<Arc<Message>>,
    /// For the queues of durable sessions.
    pub(crate) copies: Vec<Write>,
    pub(crate) broadcast: Option<Broadcast>,
}

pub(crate) struct SessionUpdate {
    /// As it is stored now.
    pub(crate) session: Option<Session>,
    pub(crate) is_changed: bool,
    pub(crate) will: Option<TakenWill>,
}

/// A will that has left its session.
pub(crate) struct TakenWill {
    pub(crate) message: Arc<Message>,
    /// The copies of the plan are committed.
    pub(crate) is_queued: bool,
    /// The broadcast of the retained message that it has replaced.
    pub(crate) replaced: Option<Broadcast>,
}

impl WillPlan {
    fn write(
        &self,
        tx: &Tx,
        message: Arc<Message>,
        retains: bool,
        queues: bool,
    ) -> Result<TakenWill, TxError> {
        let replaced = if retains && message.retain {
            retained::put(tx, &message, self.broadcast.as_ref())?
        } else {
            None
        };

        let timeless = |will: &Message| Message { expires_at_ms: None, ..will.clone() };
        let is_queued = queues && self.expected.as_deref().map(timeless) == Some(timeless(&message));
        self.copies.iter().filter(|_| is_queued).try_for_each(|copy| apply(tx, copy))?;
        Ok(TakenWill { message, is_queued, replaced })
    }
}

impl Sessions {
    pub(crate) fn open(node: &Node) -> Result<Self, ReadError> {
        Ok(Self { node: node.clone(), channels: node.table()?, stored: node.table()? })
    }

    /// Claims a client id whose epoch is `expected` (0: it is free). Returns the new epoch, unless another claim won.
    pub(crate) async fn acquire(&self, channel: &Channel, expected: u64) -> Result<Option<u64>, WriteError> {
        match self.channels.compare_and_swap(expected, channel).await {
            Err(WriteError::Rejected(Rejection::VersionDiffers { .. })) => Ok(None),
            outcome => outcome.map(Some),
        }
    }

    /// Changes a session while `holder` (`None`: nobody) has its client id, and `releases` the id with it.
    /// The will that `change` takes out is retained and queued at the same index.
    pub(crate) async fn update(
        &self,
        (client, holder): (&str, Option<u64>),
        releases: bool,
        change: impl Fn(&mut Option<Session>) -> Option<Arc<Message>>,
        plan: &WillPlan,
    ) -> Result<Transacted<SessionUpdate>, TransactionError> {
        let update = |tx: &Tx, (retains, queues)| {
            fence(tx, client, holder)?;
            if releases {
                tx.open(&self.channels)?.delete(client)?;
            }
            let sessions = tx.open(&self.stored)?;
            let before = sessions.get(client)?;
            let mut session = before.clone();
            let will = change(&mut session);
            let is_changed = session != before;
            match &session {
                _ if !is_changed => {}
                Some(session) => sessions.insert(session)?,
                None => sessions.delete(client)?,
            }
            let will = will.map(|will| plan.write(tx, will, retains, queues)).transpose()?;
            Ok(SessionUpdate { session, is_changed, will })
        };
        let run = |parts| self.node.transaction_with(UNTIL_OUTCOME, move |tx| update(tx, parts));
        let mut committed = run((true, true)).await;
        // A full table must not keep the session from ending.
        for parts in [(false, true), (true, false), (false, false)] {
            if let Err(TransactionError::Write(WriteError::Rejected(Rejection::TableFull { .. }))) = committed
            {
                committed = run(parts).await;
            }
        }
        committed
    }

    pub(crate) fn has_subscriptions(&self, session: u64) -> Result<bool, ReadError> {
        Ok(self.node.view()?.table::<Subscription>()?.index("session").value(session).first()?.is_some())
    }

    /// All that a connection needs to resume a session. No other node is asked.
    pub(crate) fn restore(&self, session: u64) -> Result<(Vec<Subscription>, Vec<InFlight>), ReadError> {
        let view = self.node.view()?;
        let subscriptions = view.table()?.index("session").value(session).records()?;
        Ok((subscriptions, view.table::<InFlight>()?.scan().leading(session..=session).records()?))
    }
}
