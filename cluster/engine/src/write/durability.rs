//! Which log entries are synced before they are acknowledged; see decision 0042.

use std::pin::Pin;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tabularaft_schema::{Schema, TableId};
use tabularaft_store::Effect;
use tokio::time::Sleep;

use super::request::{Op, Request};
use crate::base::simulation::{self, Mutation};

/// How long after a [`Durability::Written`] write the leader has all logs synced.
const SYNC_AFTER: Duration = Duration::from_millis(200);

/// What a write to a table with a disc copy waits for. Writes to ram tables never wait for a sync, and those to tables with
/// local content always do.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Durability {
    /// A majority of the voters has synced it to disk. It survives a power loss of all nodes, and so does every write to a
    /// disc table before it.
    #[default]
    Synced,
    /// A majority of the voters has written it to its log file. It survives the loss of any minority of voters, and the crash of
    /// all processes. The leader has the logs synced 200 ms later: a power loss of a majority before that sync has ended can
    /// take the write, with all later ones. A transaction is lost as a whole or not at all.
    Written,
}

impl Request {
    #[must_use]
    pub fn with_durability(self, durability: Durability) -> Self {
        Self { durability, ..self }
    }
}

/// What the sequencer knows of writes to disc tables that no synced entry follows yet.
#[derive(Default)]
pub(super) struct Unsynced {
    /// Runs while there are any.
    due: Option<Pin<Box<Sleep>>>,
    /// Whether there were any in this term.
    were_any: bool,
}

impl Unsynced {
    /// Notes a request that has these effects. Returns whether its entry has to be synced.
    pub(super) fn note(
        &mut self,
        schema: &Schema,
        ops: &[Op],
        effects: &[Effect],
        durability: Durability,
    ) -> bool {
        let is_on_disk = |table| has_disc_copy(schema, table);
        let changes_disk = effects.iter().any(|effect| match effect.table() {
            Some(table) => is_on_disk(table),
            None => !matches!(effect, Effect::Barrier { .. } | Effect::Clock { .. }),
        });
        match durability {
            // A deletion has no effect if an unsynced one came before it, and has to last nevertheless.
            Durability::Synced => {
                changes_disk || self.due.is_some() && ops.iter().filter_map(Op::table).any(is_on_disk)
            }
            Durability::Written => {
                self.were_any |= changes_disk;
                if changes_disk && self.due.is_none() {
                    self.begin();
                }
                false
            }
        }
    }

    /// Resolves when a synced entry has to be proposed. Cancel-safe.
    pub(super) async fn due(&mut self) {
        match self.due.as_mut().filter(|_| !simulation::has(Mutation::WrittenNeverSynced)) {
            Some(due) => due.await,
            None => std::future::pending().await,
        }
    }

    /// A synced entry was proposed.
    pub(super) fn end(&mut self) {
        self.due = None;
    }

    /// An entry was lost, which may be the synced one.
    pub(super) fn doubt(&mut self) {
        if self.were_any && self.due.is_none() {
            self.begin();
        }
    }

    fn begin(&mut self) {
        self.due = Some(Box::pin(tokio::time::sleep(SYNC_AFTER)));
    }
}

/// Whether the table has a disc copy on any node.
fn has_disc_copy(schema: &Schema, table: TableId) -> bool {
    let Some(table) = schema.table_by_id(table) else { return false };
    table.def.copy.is_on_disk() || table.copies.values().flatten().any(|mode| mode.is_on_disk())
}
