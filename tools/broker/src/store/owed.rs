//! Which messages are still to be sent after their commit: all while the publisher has its claim, and in any case a message that is
//! still the stored one. Any other message could follow a newer message of its client.
//!
//! The stored message could follow a newer message too. A mailbox drops such a message, but a queue outlives the connection that knows
//! of the newer message. So a copy without a claim is queued as a replay.

use tabularaft::{Node, ReadError, ReadTable, ReadView, TransactionError};

use super::messages::{UNTIL_OUTCOME, Write, apply};
use super::retained::{self, Broadcast};
use super::session_tables::SessionTables;
use super::tables::{Channel, Retained};
use crate::bugs::Bug;
use crate::mqtt::message::Message;

/// What a publisher needs of the table `channel`.
#[derive(Clone, Copy)]
pub(crate) enum Claim {
    /// This connection has the client id.
    HeldBy(u64),
    /// For a will: no other connection has the client id.
    Uncontested(Option<u64>),
    /// For a connection that `serve-local` has kept without a claim.
    Waived,
    /// The commit has failed or has outlasted its connection, so only the table `retained` shows what is owed.
    Lost,
}

pub(crate) struct OwedMessages<'a> {
    pub(crate) client: &'a str,
    pub(crate) claim: Claim,
    pub(crate) broadcast: Option<&'a Broadcast>,
    /// Set for a publisher with a durable session.
    pub(crate) session_tables: Option<SessionTables>,
}

impl OwedMessages<'_> {
    pub(crate) fn contains(&self, view: &ReadView, message: &Message) -> Result<bool, ReadError> {
        Ok(self.has_claim(&view.table()?)? || self.is_stored(&view.table()?, message)?)
    }

    /// Queues the copies that are owed. If the publisher has lost its claim, returns how many copies are left out.
    pub(crate) async fn commit_copies(
        &self,
        node: &Node,
        writes: &[Write],
    ) -> Result<Option<usize>, TransactionError> {
        let committed = node.transaction_with(UNTIL_OUTCOME, |tx| {
            self.session_tables.map_or(Ok(()), |tables| tables.fence(tx))?;
            let has_claim = self.has_claim(&*tx.table()?)?;
            let mut left_out = 0;
            for write in writes {
                if has_claim {
                    apply(tx, write)?;
                } else if let Some(replay) = self.replay_without_claim(&*tx.table()?, write)? {
                    apply(tx, &replay)?;
                } else if matches!(write, Write::Enqueue { .. }) {
                    left_out += 1;
                }
            }
            Ok((!has_claim).then_some(left_out))
        });
        Ok(committed.await?.value)
    }

    fn has_claim(&self, channels: &ReadTable<'_, Channel>) -> Result<bool, ReadError> {
        let holder = channels.get(self.client)?.map(|channel| channel.connection);
        Ok(match self.claim {
            Claim::HeldBy(connection) => holder == Some(connection),
            Claim::Uncontested(connection) => holder.is_none() || holder == connection,
            Claim::Waived => true,
            Claim::Lost => false,
        })
    }

    /// The copy with the retain flag of a replay, if the copy is still owed.
    fn replay_without_claim(
        &self,
        table: &ReadTable<'_, Retained>,
        write: &Write,
    ) -> Result<Option<Write>, ReadError> {
        let &Write::Enqueue { session, serial, ref delivery, stamp } = write else { return Ok(None) };
        // A durable publisher repeats a message of QoS 2, and only a connection with the claim can store the message's packet id.
        let is_repeated = self.session_tables.is_some() && delivery.message.qos == 2;
        if is_repeated || !self.is_stored(table, &delivery.message)? {
            return Ok(None);
        }

        // Jobs have no order, and a shared subscription has no replays.
        let mut delivery = delivery.clone();
        delivery.terms.retain |= delivery.share.is_none() && !Bug::LateCopyQueuedAsNew.is_back();
        Ok(Some(Write::Enqueue { session, serial, delivery, stamp }))
    }

    fn is_stored(&self, table: &ReadTable<'_, Retained>, message: &Message) -> Result<bool, ReadError> {
        match self.broadcast {
            Some(broadcast) if message.retain && !Bug::StoredNotSent.is_back() => {
                retained::is_stored(table, message, broadcast)
            }
            _ => Ok(false),
        }
    }
}
