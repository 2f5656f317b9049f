//! What a node does at its start: it continues in its cluster, forms or joins a cluster, or waits.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::error::{JoinError, StartError};

use super::backups;
use super::builder::NodeBuilder;
use super::stored_role::{self, refuse_voter_that_must_not_vote};
use crate::data::ddl::boot_tables;
use crate::membership::changes::incarnation::{bootstrap, start_replica};
use crate::membership::changes::join_peer::JoinPeer;
use crate::membership::changes::{self, LocalData};
use crate::membership::formation::DiscoveryPhase;
use crate::membership::rules::starting::{JoinFlag, StartAction, StartFacts, StoredRole, start_action};
use crate::membership::standing::node_standing::NodeStanding;
use crate::node::readiness;
use crate::node::reason::{FoundingCause, Reason};
use crate::node::running::on_disk;
use crate::node::shared::NodeShared;

impl NodeBuilder {
    pub(super) async fn bring_up(&self, inner: &Arc<NodeShared>) -> Result<(), StartError> {
        let known = inner.storage.identity();
        if let Some(schedule) = self.backups.clone() {
            backups::schedule(inner, schedule)?;
        }

        let join = self.join.as_ref().filter(|_| !inner.membership.formation.has_discovery());
        match (&known, join) {
            (None, None) if !inner.membership.formation.forms_at_start() => {
                inner.membership.formation.has_served.store(false, Ordering::Relaxed);
                Ok(())
            }
            (None, None) if self.config.disposable => Err(StartError::Configuration(
                "a disposable node forms no cluster; give the node a discovery, or a member to join"
                    .to_owned(),
            )),
            (None, None) if !self.config.voter => Err(StartError::Configuration(
                "a node that founds a cluster is its first voter; `voter = false` is for nodes that join"
                    .to_owned(),
            )),
            (None, None) => {
                inner.storage.check_nothing_retired()?;
                form_unless_restrained(inner).await
            }
            (None, Some(peer)) => self.join_now(inner, peer).await,
            // The process ended while it founded its cluster.
            (Some(identity), join) if identity.founding && !simulation::has(Mutation::FoundingGivenUp) => {
                bootstrap(inner, FoundingCause::Unasked).await?;
                match join {
                    Some(peer) => self.join_now(inner, peer).await,
                    None => Ok(()),
                }
            }
            (Some(identity), join) => {
                let removed = identity.removed.is_some();
                let replica = start_replica(inner, None).await?;
                if !removed {
                    refuse_voter_that_must_not_vote(&self.config, &replica)?;
                    readiness::settle_alone(inner, &replica, self.waits_for_indexes).await;
                }
                let wanted = boot_tables::wanted(inner)?;
                boot_tables::check_tables(inner, &wanted).await?;
                boot_tables::update_tables(inner, wanted, false).await?;
                // A leftover `--join` does not say which of two histories an operator wants.
                match join.filter(|_| !NodeStanding::of(inner).is_stopped_for_old_files()) {
                    Some(peer) => self.consider_join(inner, stored_role::of(&replica), peer).await,
                    None => Ok(()),
                }
            }
        }
    }

    async fn consider_join(
        &self,
        node: &Arc<NodeShared>,
        role: StoredRole,
        peer: &str,
    ) -> Result<(), StartError> {
        let noted =
            on_disk(node, |node| Ok(node.storage.dir().and_then(|dir| dir.noted_join_peer()))).await?;
        let flag = match noted {
            Some(noted) if JoinPeer::of(&noted).address == JoinPeer::of(peer).address => JoinFlag::Unchanged,
            Some(_) => JoinFlag::Changed,
            None => JoinFlag::Unnoted,
        };
        let gives_up_records = self.local_data != LocalData::Refuse;
        let mut facts = StartFacts { role, flag, is_peer_stranger: false, gives_up_records };

        // The peer is dialed only if it matters, because a silent peer delays the start.
        if start_action(facts) != start_action(StartFacts { is_peer_stranger: true, ..facts }) {
            facts.is_peer_stranger = stored_role::is_stranger(node, peer).await;
        }

        match start_action(facts) {
            StartAction::Join => self.join_now(node, peer).await,
            StartAction::Resume => Ok(()),
            StartAction::ResumeWithWarning => {
                tracing::warn!(
                    peer,
                    "this node is the last member of its cluster, so it keeps its data and joins no peer"
                );
                node.membership.has_ignored_join.store(true, Ordering::Relaxed);
                Ok(())
            }
            StartAction::Refuse => Err(StartError::Configuration(format!(
                "this node was recovered, and may have the only copy of its tables, so it does not join {peer} at its \
                 start; start the node without --join, and run `store-admin cluster join {peer}` to join on purpose"
            ))),
        }
    }

    /// After a start that has succeeded. The addresses of a rebuild are not the node's own `--join` and `--advertise`.
    pub(super) async fn note_addresses(&self, node: &Arc<NodeShared>) {
        let Some(dir) = node.storage.dir().filter(|_| !self.is_rebuild) else { return };
        let (peer, advertise) = (self.join.clone().unwrap_or_default(), self.advertise.clone());

        let noted = on_disk(node, move |_| {
            dir.note_join_peer(&peer)?;
            Ok(dir.note_advertise(advertise.as_deref())?)
        });
        if let Err(error) = noted.await {
            tracing::warn!(%error, "the addresses of this start were not noted");
        }
    }

    async fn join_now(&self, inner: &Arc<NodeShared>, peer: &str) -> Result<(), StartError> {
        match changes::join(inner, peer, self.local_data, Reason::Join).await {
            Ok(_) | Err(JoinError::AlreadyInCluster { .. }) => Ok(()),
            Err(source) => Err(StartError::Join { peer: peer.to_owned(), source: Box::new(source) }),
        }
    }
}

/// For a new node without a discovery. A node that is restrained waits, and its discovery task asks again.
async fn form_unless_restrained(node: &Arc<NodeShared>) -> Result<(), StartError> {
    let formation = &node.membership.formation;
    let Err(wait) = formation.restraint.check().await else {
        return bootstrap(node, FoundingCause::Unasked).await;
    };

    formation.has_served.store(false, Ordering::Relaxed);
    formation.note_outcome(DiscoveryPhase::Off, Some(wait));
    Ok(())
}
