//! The private node in which a founder restores a backup.
//!
//! That node has no listener, no hooks and no jobs, and the program has no handle on it. So no client, peer or task of
//! the program can read or write before the restore has ended, and none of their paths needs a check for that.

use std::path::Path;
use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::StartError;
use tabularaft_engine::replica::Replica;

use crate::admin::AdminError;
use crate::admin::backup::{BackupFailure, RestoreOutcome, RestoreSettings, restore_file};
use crate::coordination::state::Coordination;
use crate::data::ddl::boot_tables;
use crate::membership::changes::incarnation::found;
use crate::membership::changes::join_checks::JoinChecks;
use crate::membership::formation::state::Formation;
use crate::membership::state::MembershipState;
use crate::node::reason::FoundingCause;
use crate::node::running::on_disk;
use crate::node::shared::{NodeParts, NodeShared};

pub(super) struct StagedNode(Arc<NodeShared>);

impl StagedNode {
    /// A node with the founder's name, address, settings and record types, on a storage inside the founder's.
    pub(super) async fn open(founder: &Arc<NodeShared>) -> Result<Self, StartError> {
        let storage = on_disk(founder, |founder| founder.storage.open_staged()).await?;
        let config = NodeConfig { discovery: Default::default(), ..founder.config.clone() };
        let transport = founder.transport.clone();
        let formation =
            Formation::new(&founder.name, &config, None, false).map_err(StartError::Configuration)?;
        let join_checks = JoinChecks::new(&config, &transport, &[]).map_err(StartError::Configuration)?;

        let parts = NodeParts {
            name: founder.name.clone(),
            listen_address: founder.listen_address,
            advertise: founder.advertise(),
            wiring: founder.wiring,
            membership: MembershipState::new(formation, join_checks, None),
            coordination: Coordination::new(&founder.name, &config, &transport),
            storage,
            config,
            transport,
        };
        let record_types = Arc::clone(&founder.record_types);
        Ok(Self(Arc::new(NodeShared { record_types, ..NodeShared::new(parts) })))
    }

    /// Founds a cluster of one node, and restores the backup there.
    pub(super) async fn restore(
        &self,
        file: &Path,
        settings: &RestoreSettings,
    ) -> Result<RestoreOutcome, BackupFailure> {
        // The record types come first, so that the restore migrates for them. Their tables come last: a table that
        // exists would count as a live definition, and override the backup's expiry.
        boot_tables::wanted(&self.0).map_err(AdminError::refused)?;
        found(&self.0, FoundingCause::Command).await.map_err(AdminError::internal)?;
        let outcome = restore_file(&self.0, file, settings).await?;
        boot_tables::create_tables(&self.0).await.map_err(AdminError::refused)?;

        Ok(outcome)
    }

    /// Returns the replica of a diskless node, which alone has the data.
    pub(super) async fn stop(&self) -> Option<Arc<Replica>> {
        self.0.stopping.send_replace(true);
        // A task that restarts the replica, as after a failed disk, holds this lock.
        let _cycle = self.0.cycle.lock().await;
        self.0.suspend_replica().await
    }

    /// Deletes the data of this stopped node. The marker of the unfinished founding stays.
    pub(super) async fn discard(self, founder: &Arc<NodeShared>) {
        self.0.storage.close();
        if let Err(error) = on_disk(founder, |founder| founder.storage.begin_staging()).await {
            tracing::warn!(%error, "the data of a failed restore was not deleted");
        }
    }

    /// Makes the data of this stopped node the founder's. Returns false if the founder is stopped before that.
    ///
    /// A failed attempt is repeated, since it may have moved some files: no other founding and no join may begin on those.
    pub(super) async fn hand_over(self, founder: &Arc<NodeShared>) -> bool {
        let adopt = || -> BoxFuture<'_, _> {
            let staged = Arc::clone(&self.0);
            Box::pin(on_disk(founder, move |founder| founder.storage.adopt(&staged.storage)))
        };
        founder.persist("taking over the restored data", adopt).await
    }
}
