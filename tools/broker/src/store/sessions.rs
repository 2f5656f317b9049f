//! Who holds a client id, and the session under it.

use tabularaft::{Node, ReadError, Rejection, Table, TransactionError, Tx, TxError, WriteError};

use super::tables::{Channel, InFlight, Session, Subscription};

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
    pub(crate) async fn update<T>(
        &self,
        (client, holder): (&str, Option<u64>),
        releases: bool,
        change: impl Fn(&mut Option<Session>) -> T,
    ) -> Result<T, TransactionError> {
        self.node
            .transaction(|tx| {
                fence(tx, client, holder)?;
                if releases {
                    tx.open(&self.channels)?.delete(client)?;
                }
                let sessions = tx.open(&self.stored)?;
                let mut session = sessions.get(client)?;
                let (existed, value) = (session.is_some(), change(&mut session));
                match session {
                    Some(session) => sessions.insert(&session)?,
                    None if existed => sessions.delete(client)?,
                    None => {}
                }
                Ok(value)
            })
            .await
    }

    /// All that a connection needs to resume a session. No other node is asked.
    pub(crate) fn restore(&self, session: u64) -> Result<(Vec<Subscription>, Vec<InFlight>), ReadError> {
        let view = self.node.view()?;
        let subscriptions = view.table()?.index("session").value(session).records()?;
        Ok((subscriptions, view.table::<InFlight>()?.scan().leading(session..=session).records()?))
    }
}

/// The leader checks this read when it commits, so a connection of an older epoch can change nothing.
pub(super) fn fence(tx: &Tx, client: &str, holder: Option<u64>) -> Result<(), TxError> {
    let current = tx.table::<Channel>()?.get(client)?.map(|channel| channel.connection);
    if current == holder { Ok(()) } else { tx.abort("the client id has another holder") }
}
