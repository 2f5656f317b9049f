//! A leader raises a cluster that was stored at a low feature level, before it decides any work. Each start of a node is
//! announced through the sequencer, so no node becomes ready below that level.

use tabularaft_store::{Effect, MemberChange};

use super::sequencer::Sequencer;
use super::session::{OpenEntry, Session, SessionOver};
use crate::base::runtime;

const RETRY_PAUSE_MS: u64 = 50;

impl Sequencer {
    pub(super) fn due_raise(&self) -> Option<MemberChange> {
        self.store.view().system().raise_to_oldest_served(&[])
    }

    pub(super) async fn propose_raise(
        &mut self,
        session: &mut Session<'_>,
        raise: MemberChange,
    ) -> Result<(), SessionOver> {
        let mut entry = OpenEntry { needs_sync: true, ..session.open_entry(self.store.view()) };
        entry.payload.effects.push(Effect::Member(raise));
        self.propose(session, entry).await?;

        #[cfg(feature = "test-hooks")]
        if std::env::var_os("TABULARAFT_DIE_IN_RAISE").is_some() {
            std::process::exit(86);
        }
        Ok(())
    }

    /// Raft refuses a proposal at once while the leader hears no quorum, and a raise waits for no work. Without the pause
    /// such a leader would spin.
    pub(super) async fn pause_after_lost_raise(&self) {
        if self.due_raise().is_some() {
            runtime::sleep(runtime::ms(RETRY_PAUSE_MS)).await;
        }
    }
}
