//! Who holds a client id, and the session under it.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::{
    Node, ReadError, Rejection, Table, Transacted, TransactionError, TransactionOptions, Tx, TxError,
    WriteError,
};

use super::messages::{Write, apply, fence};
use super::retained::{self, Broadcast};
use super::tables::{Channel, InFlight, Session, Subscription};
use crate::mqtt::message::Message;

/// An update waits out the loss of a quorum. If its outcome were unknown, nobody would send the will that it takes to the
/// subscribers without a queue.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(86_400);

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
        let timeless = |will: &Message| Message { expires_at_ms: None, ..will.clone() };
        let is_queued = queues && self.expected.as_deref().map(timeless) == Some(timeless(&message));
        self.copies.iter().filter(|_| is_queued).try_for_each(|copy| apply(tx, copy))?;
        let replaced = if retains && message.retain {
            retained::put(tx, &message, self.broadcast.as_ref())?
        } else {
            None
        };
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
    /// Returns the session's id, and the will that `change` has taken out. That is retained and queued at the same index.
    pub(crate) async fn update(
        &self,
        (client, holder): (&str, Option<u64>),
        releases: bool,
        change: impl Fn(&mut Option<Session>) -> Option<Arc<Message>>,
        plan: &WillPlan,
    ) -> Result<Transacted<(Option<u64>, Option<TakenWill>)>, TransactionError> {
        let update = |tx: &Tx, (retains, queues)| {
            fence(tx, client, holder)?;
            if releases {
                tx.open(&self.channels)?.delete(client)?;
            }
            let sessions = tx.open(&self.stored)?;
            let mut session = sessions.get(client)?;
            let (existed, will) = (session.is_some(), change(&mut session));
            match &session {
                Some(session) => sessions.insert(session)?,
                None if existed => sessions.delete(client)?,
                None => {}
            }
            let will = will.map(|will| plan.write(tx, will, retains, queues)).transpose()?;
            Ok((session.map(|session| session.id), will))
        };
        let options = TransactionOptions { timeout: Some(UPDATE_TIMEOUT), ..TransactionOptions::default() };
        let run = |parts| self.node.transaction_with(options, move |tx| update(tx, parts));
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
