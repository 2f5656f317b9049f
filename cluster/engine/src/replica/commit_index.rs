//! Writes the commit index to the log when no entry does so soon.
//!
//! The commit index is written along with entries. After the last entries before an idle period none would carry
//! it, and a node that is then killed and started alone would not know that they are committed: its local reads
//! would lack them.

use std::sync::Arc;

use tabularaft_store::Position;

use super::Replica;
use super::reconcile::{Next, Reconcile};
use crate::base::logging;

#[derive(Default)]
pub(crate) struct CommitIndex {
    written: Option<Position>,
}

impl Reconcile for CommitIndex {
    const PAUSE_MS: u64 = 20;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        // Raft records the commit index before it applies the entries, so the run after the last applied entry
        // sees the final value.
        let committed = replica.log.committed();
        if committed != self.written {
            if let Err(error) = replica.log.append(Vec::new(), Box::new(|_| {})) {
                logging::debug!(%error, "the committed position was not written");
            }
            self.written = committed;
        }
        Next::OnChange
    }
}
