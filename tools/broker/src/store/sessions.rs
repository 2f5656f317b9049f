//! Who holds a client id, and the session under it.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::{Node, ReadError, Rejection, Table, TransactionError, TransactionOptions, Tx, WriteError};

use super::messages::{Write, apply, fence};
use super::tables::{Channel, InFlight, Session, Subscription};
use crate::mqtt::message::Message;

/// An update waits out the loss of a quorum. If its outcome were unknown, nobody would publish the will that it takes.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(86_400);

pub(crate) struct Sessions {
    node: Node,
    pub(crate) channels: Table<Channel>,
    pub(crate) stored: Table<Session>,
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
    /// Returns the session's id, and the will that `change` has taken out. That is retained at the same index.
    pub(crate) async fn update(
        &self,
        (client, holder): (&str, Option<u64>),
        releases: bool,
        change: impl Fn(&mut Option<Session>) -> Option<Arc<Message>>,
    ) -> Result<(Option<u64>, Option<Arc<Message>>), TransactionError> {
        let update = |tx: &Tx, retains: bool| {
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
            if let Some(will) = will.clone().filter(|will| will.retain && retains) {
                apply(tx, &Write::Retain(will))?;
            }
            Ok((session.map(|session| session.id), will))
        };
        let options = TransactionOptions { timeout: Some(UPDATE_TIMEOUT), ..TransactionOptions::default() };
        let run = |retains| self.node.transaction_with(options, move |tx| update(tx, retains));
        let committed = match run(true).await {
            Err(TransactionError::Write(WriteError::Rejected(Rejection::TableFull { .. }))) => {
                run(false).await
            }
            outcome => outcome,
        };
        Ok(committed?.value)
    }

    /// All that a connection needs to resume a session. No other node is asked.
    pub(crate) fn restore(&self, session: u64) -> Result<(Vec<Subscription>, Vec<InFlight>), ReadError> {
        let view = self.node.view()?;
        let subscriptions = view.table()?.index("session").value(session).records()?;
        Ok((subscriptions, view.table::<InFlight>()?.scan().leading(session..=session).records()?))
    }
}
