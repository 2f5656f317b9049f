//! The replica's part in each handshake between members; see `rollback/mod.rs`.

use std::io;
use std::sync::atomic::Ordering;

use tabularaft_schema::NodeName;
use tabularaft_store::Incarnation;

use super::Replica;
use crate::base::runtime;
use crate::raft::{Leadership, truncate_log};
use crate::rollback::recollection::{OwnKnowledge, Recollection, Sender};
use crate::rollback::{Proof, Rollback, RollbackWitness};
use crate::transport::{PeerIdentity, RolledBack, Witness};

impl Witness for Replica {
    fn recollect(&self, address: &str, name: Option<&NodeName>) -> Vec<u8> {
        let sender = Sender {
            incarnation: self.incarnation,
            term: self.term(),
            view: &self.store.view(),
            log: self.log.bounds(),
            exchanges: &self.findings.exchanges,
        };

        // The log of a node that is no member may belong to a history that an operator has given up.
        let recollection =
            Recollection::of_member_at(address, name, &sender).filter(|_| self.removal().is_none());
        recollection.and_then(|known| postcard::to_stdvec(&known).ok()).unwrap_or_default()
    }

    fn hear(&self, peer: &PeerIdentity, recollection: &[u8]) -> Result<(), RolledBack> {
        // The node may be joining by now, while something still holds its former replica.
        if self.is_pausing.load(Ordering::Acquire) {
            return Ok(());
        }

        if let Ok(theirs) = postcard::from_bytes(recollection)
            && let Some(rollback) = self.rollback_proved_by(peer, &theirs)
        {
            // The peer may belong to a drill with the addresses of this cluster. If not, the peer's next handshake decides.
            if rollback.proof == Proof::LaterStart && self.hears_other_start_of(theirs.sender) {
                return Err(RolledBack);
            }
            self.findings.note_rollback(rollback);
        }

        if self.findings.is_rolled_back() { Err(RolledBack) } else { Ok(()) }
    }
}

impl Replica {
    fn rollback_proved_by(&self, peer: &PeerIdentity, theirs: &Recollection) -> Option<Rollback> {
        if self.peers.cluster_id() != Some(theirs.cluster_id) {
            return None;
        }

        let led_term = match *self.leadership.borrow() {
            Leadership::Leading { term } => Some(term),
            Leadership::Following { .. } => None,
        };
        let proof = theirs.proof_against(&OwnKnowledge {
            name: &self.name,
            incarnation: self.incarnation,
            exchanges: &self.findings.exchanges,
            led_term,
            is_sole_voter: self.is_sole_voter(),
        })?;

        let witness = RollbackWitness {
            name: peer.name.clone()?,
            address: peer.advertise.clone(),
            applied_index: theirs.applied_index,
        };
        Some(Rollback { proof, term: theirs.term, witness: Some(witness) })
    }

    /// Whether another incarnation of the same member has answered this leader lately.
    fn hears_other_start_of(&self, peer: Incarnation) -> bool {
        let is_other =
            self.store.read().system().members.get(&peer.node).is_some_and(|it| it.start != peer.start);
        let answered_at =
            self.raft().and_then(|raft| raft.last_contacts().get(&peer.node).copied().flatten());

        is_other && answered_at.is_some_and(|at| runtime::now() < at + runtime::ms(self.config.election_ms))
    }

    /// Whether this node is the only voter now.
    pub fn is_sole_voter(&self) -> bool {
        self.voters().is_only(self.node())
    }

    /// Looks for requests of the lost future among the applied entries.
    pub fn check_request_numbers(&self) {
        self.findings.check_request_numbers(&self.store.read(), self.incarnation);
    }

    /// Removes the uncommitted entries that this node has written as a leader. After a rollback, other nodes may have different
    /// entries at the same positions. The replica must be paused, and its node must count as crashed.
    pub async fn drop_own_uncommitted_entries(&self) -> io::Result<()> {
        let Some(last) = self.log.bounds().last else { return Ok(()) };
        let Some(committed) = self.store.view().applied().max(self.log.committed()) else { return Ok(()) };

        let has_led = self.findings.exchanges.last_sent().is_some_and(|sent| sent.term == last.term);
        if has_led && last.index > committed.index {
            truncate_log(&self.log, committed.index).await?;
        }
        Ok(())
    }
}
