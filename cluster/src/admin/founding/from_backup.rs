//! The steps of a founding from a backup.
//!
//! ```text
//! ask the peers -> choose the backup -> set the marker -> download -> restore -> adopt the data -> serve
//! \________ nothing changed _______/    \__ a failure or a crash: wait for the command __/
//! ```

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures::future::BoxFuture;
use tabularaft_engine::base::runtime;
use tabularaft_engine::replica::Replica;
use tabularaft_store::{BackupHeader, BackupReader};

use super::staged_node::StagedNode;
use crate::admin::backup::feed::blocking;
use crate::admin::backup::scheduled::{BackupLocation, ChosenBackup};
use crate::admin::backup::{BackupFailure, RestoreOptions, RestoreOutcome, RestoreSettings};
use crate::admin::protocol::{AdminRequest, ControlRequest, FoundingOptions, Outcome};
use crate::admin::{AdminClient, AdminError};
use crate::membership::changes::incarnation::start_with_retries;
use crate::membership::formation::autocluster::{check_founder, check_no_peer_has_cluster};
use crate::membership::formation::restraint::FoundingRestore;
use crate::node::handle::Node;
use crate::node::readiness;
use crate::node::reason::Reason;
use crate::node::running::on_disk;
use crate::node::shared::NodeShared;

const STOPPED: &str = "this node was stopped";
/// The founder alone has the ram tables until a peer has joined.
const RAM_TABLES_WAY_OUT: &str = "a founder that restarts after its restore and before a peer has joined has empty ram tables; \
    `store-admin restore LOCATION --table TABLE --skip-ids 0` fills such a table from the backup";

/// # Forming a cluster from a backup
impl Node {
    /// Forms a cluster that has the tables of a backup from its first moment on. Until the restore has ended, this node
    /// is not ready, serves no client, admits no member and runs no job. The restore migrates and indexes the tables of
    /// the linked modules.
    ///
    /// The node must wait for a cluster: start it with [`Form::Never`](crate::discovery::Form::Never), or with the
    /// [schedule](crate::NodeBuilder::backups) that has written the backups.
    ///
    /// # Errors
    ///
    /// Refused if this node or one of its peers is or was in a cluster. After a restore that has failed, or whose
    /// process has ended, the node forms no cluster by itself: call this again, or [`Node::form_cluster`]. If the process
    /// ends after the restore and before a peer has joined, the ram tables are empty; [`Node::restore`] fills them.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the founding continues.
    pub async fn form_cluster_from(&self, options: FoundingOptions) -> Result<RestoreOutcome, BackupFailure> {
        form(Arc::clone(&self.inner), options).await
    }
}

impl AdminClient {
    /// Lets the node form a cluster from a backup; see [`Node::form_cluster_from`]. The node reads the location, with
    /// its own files and credentials.
    ///
    /// # Errors
    ///
    /// As [`Node::form_cluster_from`].
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the founding continues at the node.
    pub async fn form_cluster_from(&self, options: FoundingOptions) -> Result<RestoreOutcome, AdminError> {
        match self.operate(&AdminRequest::Control(ControlRequest::FormClusterFrom(options)), |_| {}).await? {
            Outcome::Restored(json) => serde_json::from_str(&json).map_err(AdminError::internal),
            _ => Err(AdminError::internal("the node has not reported its restore")),
        }
    }
}

/// Runs in a task of its own, so that it completes without its caller.
pub(crate) fn form(
    node: Arc<NodeShared>,
    options: FoundingOptions,
) -> BoxFuture<'static, Result<RestoreOutcome, BackupFailure>> {
    let executor = node.executor();
    let founding: BoxFuture<'static, _> = Box::pin(Founding { node, options }.run());
    let task = executor.spawn(founding);

    Box::pin(async { task.await.unwrap_or(Err(BackupFailure::Panicked)) })
}

async fn read_header(file: &Path) -> Result<BackupHeader, BackupFailure> {
    let path = file.to_owned();
    Ok(blocking(move || BackupReader::open(&path).map(|reader| reader.header().clone())).await??)
}

/// The backup that is restored.
enum Source {
    File(PathBuf),
    Scheduled(BackupLocation, Box<ChosenBackup>),
}

struct Founding {
    node: Arc<NodeShared>,
    options: FoundingOptions,
}

impl Founding {
    async fn run(self) -> Result<RestoreOutcome, BackupFailure> {
        let node = &self.node;
        let formation = &node.membership.formation;
        let _suspended = formation.suspend().await;
        // From here on this node does not answer "no cluster". So of two founders, at least one notices the other.
        let Ok(_cycle) = node.cycle.try_lock() else {
            return Err(AdminError::refused("this node is forming or joining a cluster already").into());
        };

        let source = self.unless_stopped(self.prepare()).await?;
        on_disk(node, |node| node.storage.begin_staging()).await.map_err(AdminError::internal)?;

        formation.restraint.set_restore(Some(FoundingRestore::Running));
        let restored = self.restore(source).await;
        if restored.is_err() {
            formation.restraint.set_restore(Some(FoundingRestore::Interrupted));
        }

        let (outcome, former) = restored?;
        self.serve(former).await?;
        Ok(outcome)
    }

    async fn prepare(&self) -> Result<Source, BackupFailure> {
        // The caller may be repeating a command whose answer it has never got.
        check_founder(&self.node).map_err(|why| match self.node.storage.identity() {
            Some(_) => AdminError::refused(format!("{why}; {RAM_TABLES_WAY_OUT}")),
            None => AdminError::refused(why),
        })?;
        check_no_peer_has_cluster(&self.node).await.map_err(AdminError::refused)?;

        let FoundingOptions { location, cluster, until_unix_ms, instance_credentials, .. } = &self.options;
        if !self.is_remote() && self.is_file().await? {
            if cluster.is_some() || until_unix_ms.is_some() {
                let why =
                    format!("--cluster and --at choose among scheduled backups, and {location} is one file");
                return Err(BackupFailure::Setting(why));
            }
            // Before the marker is set: a file that is no backup must not keep the peers waiting.
            read_header(Path::new(location)).await?;
            return Ok(Source::File(location.into()));
        }

        if self.is_remote() && self.node.storage.is_diskless() {
            let why =
                "a diskless node cannot download a backup; form the cluster at a node with a data directory";
            return Err(AdminError::refused(why).into());
        }
        let opened = BackupLocation::open(location, *instance_credentials)?;
        let chosen = opened.choose(cluster.as_deref(), *until_unix_ms).await?;
        Ok(Source::Scheduled(opened, Box::new(chosen)))
    }

    /// Whether the location on this machine is a file, and no folder.
    async fn is_file(&self) -> Result<bool, BackupFailure> {
        let path = PathBuf::from(&self.options.location);
        let found = blocking(move || std::fs::metadata(path)).await?;

        found.map(|metadata| metadata.is_file()).map_err(|error| {
            BackupFailure::Location(format!(
                "{} cannot read {}: {error}; name a file or a folder on that node's machine, or s3://BUCKET/PREFIX",
                self.node.name, self.options.location
            ))
        })
    }

    fn is_remote(&self) -> bool {
        self.options.location.contains("://")
    }

    /// Returns the outcome, and the replica that has the data of a diskless node.
    async fn restore(&self, source: Source) -> Result<(RestoreOutcome, Option<Arc<Replica>>), BackupFailure> {
        let staged = StagedNode::open(&self.node).await.map_err(AdminError::internal)?;
        let restored = self.unless_stopped(self.restore_into(&staged, source)).await;
        let former = staged.stop().await;

        match restored {
            Ok(outcome) => match staged.hand_over(&self.node).await {
                true => Ok((outcome, former)),
                false => Err(AdminError::refused(STOPPED).into()),
            },
            Err(failure) => {
                staged.discard(&self.node).await;
                Err(failure)
            }
        }
    }

    async fn restore_into(
        &self,
        staged: &StagedNode,
        source: Source,
    ) -> Result<RestoreOutcome, BackupFailure> {
        let (location, chosen) = match source {
            Source::File(file) => {
                return self.restore_file(staged, &file, &BackupLocation::beside(&file), 0).await;
            }
            Source::Scheduled(location, chosen) => (location, chosen),
        };
        tracing::info!(name = chosen.backup.name, "this node forms a cluster from a backup");
        let file = match self.node.storage.download_dir().filter(|_| self.is_remote()) {
            Some(folder) => {
                location.fetch_on(&chosen.backup, &folder, self.node.storage.seams.disk.clone()).await?
            }
            None => Path::new(&self.options.location).join(&chosen.backup.name),
        };

        let restored = self.restore_file(staged, &file, &location, chosen.highest_epoch).await;
        let mut outcome = restored.map_err(|failure| match failure {
            BackupFailure::File(error) => {
                BackupFailure::Location(format!("{error}; --at chooses an earlier backup"))
            }
            other => other,
        })?;
        outcome.warnings.extend(chosen.warnings);
        Ok(outcome)
    }

    /// The file's cluster may have been recovered or restored later. So the epoch rises above that of each backup with the
    /// file's or this node's cluster name, in the location that the file is from and in the location of this node's schedule.
    async fn restore_file(
        &self,
        staged: &StagedNode,
        file: &Path,
        origin: &BackupLocation,
        known_epoch: u16,
    ) -> Result<RestoreOutcome, BackupFailure> {
        let header = read_header(file).await?;

        let mut settings = RestoreSettings::from(RestoreOptions::default());
        settings.skip_ids = self.options.skip_ids;
        settings.epoch = self.options.epoch;
        settings.no_expiry = self.options.no_expiry;
        settings.highest_backup_epoch = known_epoch;

        let schedule = self.node.admin.backup_schedule.get().filter(|it| it.to != self.options.location);
        let scheduled =
            schedule.map(|it| BackupLocation::open(&it.to, it.instance_credentials)).transpose()?;
        let cluster_names = BTreeSet::from([&header.cluster_name, &self.node.config.cluster_name]);
        let mut warnings = BTreeSet::new();
        for location in std::iter::once(origin).chain(&scheduled) {
            for cluster_name in &cluster_names {
                let found = location.highest_epoch_of(cluster_name).await;
                settings.highest_backup_epoch = settings.highest_backup_epoch.max(found.epoch);
                warnings.extend(found.warning);
            }
        }

        let mut outcome = staged.restore(file, &settings).await?;
        outcome.warnings.extend(warnings);
        Ok(outcome)
    }

    /// Starts the founder on the restored data.
    async fn serve(&self, former: Option<Arc<Replica>>) -> Result<(), BackupFailure> {
        let node = &self.node;
        if !start_with_retries(node, former.as_deref()).await {
            return Err(AdminError::refused(format!("{STOPPED}; {RAM_TABLES_WAY_OUT}")).into());
        }
        if let Some(replica) = node.replica() {
            readiness::settle_alone(node, &replica, true).await;
        }

        node.membership.formation.wake.notify_one();
        node.rebooted(Reason::Join).await;
        Ok(())
    }

    /// A stop of the node waits for the founding, so the long steps end at a stop.
    async fn unless_stopped<T>(
        &self,
        step: impl Future<Output = Result<T, BackupFailure>>,
    ) -> Result<T, BackupFailure> {
        runtime::unless(self.node.stopping(), step)
            .await
            .unwrap_or_else(|| Err(AdminError::refused(STOPPED).into()))
    }
}
