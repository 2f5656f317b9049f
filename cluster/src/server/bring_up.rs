//! What a node does at its start: it continues in its cluster, forms or joins a cluster, or waits.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::backups;
use super::builder::NodeBuilder;
use super::stored_role::{is_alone, refuse_voter_that_must_not_vote};
use crate::base::simulation::{self, Mutation};
use crate::data::ddl::boot_tables;
use crate::engine::error::{JoinError, StartError};
use crate::membership::changes;
use crate::membership::changes::incarnation::{bootstrap, start_replica};
use crate::node::readiness;
use crate::node::reason::Reason;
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
                bootstrap(inner, None).await?;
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
                match join {
                    Some(peer) if !removed && is_alone(inner) && is_recovered(inner) => {
                        // The survivor of a recovery starts with its former flags, and has the only copy of the data.
                        // Its peer is lost, or has been replaced by an empty node, whose tables must not replace that copy.
                        tracing::warn!(
                            peer,
                            "this node was recovered, so it joins no peer at its start; `store-admin cluster join` joins \
                             another cluster on purpose"
                        );
                        Ok(())
                    }
                    Some(peer) if removed || is_alone(inner) => self.join_now(inner, peer).await,
                    _ => Ok(()),
                }
            }
        }
    }

    async fn join_now(&self, inner: &Arc<NodeShared>, peer: &str) -> Result<(), StartError> {
        match changes::join(inner, peer, self.local_data, Reason::Join).await {
            Ok(_) | Err(JoinError::AlreadyInCluster { .. }) => Ok(()),
            Err(source) => Err(StartError::Join { peer: peer.to_owned(), source: Box::new(source) }),
        }
    }
}

/// For a new node without a discovery. A node that is restrained waits for an operator.
async fn form_unless_restrained(node: &Arc<NodeShared>) -> Result<(), StartError> {
    let formation = &node.membership.formation;
    let Err(why) = formation.restraint.check().await else { return bootstrap(node, None).await };

    formation.has_served.store(false, Ordering::Relaxed);
    formation.status.send_modify(|status| status.waiting_for = Some(why));
    Ok(())
}

fn is_recovered(node: &NodeShared) -> bool {
    node.replica().is_some_and(|replica| !replica.store.view().system().recoveries.is_empty())
}
