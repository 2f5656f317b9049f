//! Where a node keeps its data and its identity: in the data directory, or only in memory.

mod identity_notes;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::simulation::{self, Mutation};
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::StartError;
use tabularaft_engine::replica::{Opened, Replica};
use tabularaft_schema::{NodeId, NodeName};
use tabularaft_store::log::{LogOptions, RaftLog};
use tabularaft_store::os::files::{FileSystem, Opening, OsFiles};
use tabularaft_store::os::threads::{OsThreads, Threads};
use tabularaft_store::{
    DataDir, DataDirError, Identity, IdentityError, Incarnation, LogIndex, RetainedTables, Retired, Store,
    StoreOptions, feature_level,
};
use tokio::sync::{oneshot, watch};

use super::identity_cell::IdentityCell;
use super::reason::{FoundingCause, Reason};

/// The file that tests whether the disk is writable.
const PROBE: &str = "probe";
const PROBE_BYTES: u64 = 512 << 10;

/// A node's data directory, and its identity.
pub(crate) struct NodeStorage {
    pub(super) name: NodeName,
    pub(super) config: NodeConfig,
    diskless: bool,
    /// Released when the node stops, so that another process or node can open the directory.
    dir: ArcSwapOption<DataDir>,
    pub(crate) seams: StorageSeams,
    boot_id: String,
    /// As of the last sweep; see `discarded_data`.
    pub(crate) discarded_folders: watch::Sender<Vec<PathBuf>>,
    pub(super) identity: IdentityCell,
    /// What the last stopped replica held only in memory, for the next one on the same data.
    retained: Mutex<Option<RetainedTables>>,
    /// Set if the next incarnation is to compact the database; gets the outcome of its first attempt to begin.
    pub(crate) compaction: Mutex<Option<oneshot::Sender<Result<(), String>>>>,
}

/// The operating system's interfaces, as a node uses them. Tests and simulations replace them.
#[derive(Clone)]
pub(crate) struct StorageSeams {
    pub(crate) disk: Arc<dyn FileSystem>,
    pub(crate) threads: Arc<dyn Threads>,
    /// `None`: the kernel's.
    pub(crate) boot_id: Option<String>,
    /// Lets a node vote after a crash of its machine, only for the test that shows the loss that follows.
    #[cfg(any(test, feature = "test-hooks"))]
    pub(crate) forget_crashes: bool,
}

impl Default for StorageSeams {
    fn default() -> Self {
        Self {
            disk: Arc::new(OsFiles),
            threads: Arc::new(OsThreads),
            boot_id: None,
            #[cfg(any(test, feature = "test-hooks"))]
            forget_crashes: false,
        }
    }
}

impl NodeStorage {
    /// Locks the directory (`None`: no disk) and reads its identity.
    pub(crate) fn open(
        name: NodeName,
        config: NodeConfig,
        dir: Option<&Path>,
        seams: StorageSeams,
    ) -> Result<Self, StartError> {
        let dir = dir.map(|dir| DataDir::open_on(dir, Arc::clone(&seams.disk))).transpose()?;
        // Only these files keep the directory's owner.
        let seams =
            StorageSeams { disk: dir.as_ref().map_or(seams.disk, |dir| Arc::clone(dir.files())), ..seams };

        dir.iter().for_each(|dir| super::ballast::adjust(dir, &config));
        if let Some(dir) = &dir
            && let Some(retired) = dir.pending_retirement()?
        {
            tracing::warn!(
                reason = retired.reason,
                "a membership change was interrupted, the former data is restored"
            );
            dir.restore(&retired)?;
        }
        let identity = dir.as_ref().map(Identity::load_held).transpose()?.flatten();
        if let (Some(identity), Some(dir)) = (&identity, &dir) {
            identity.check_owner(dir.path(), &name, &config.cluster_name)?;
        }
        let boot_id = seams.boot_id.clone().unwrap_or_else(tabularaft_store::current_boot_id);
        let diskless = dir.is_none();
        let dir = ArcSwapOption::from(dir.map(Arc::new));
        let (identity, retained) = (IdentityCell::new(identity), Mutex::default());
        Ok(Self {
            name,
            config,
            diskless,
            dir,
            seams,
            boot_id,
            identity,
            retained,
            compaction: Mutex::default(),
            discarded_folders: watch::Sender::default(),
        })
    }

    pub(crate) fn identity(&self) -> Option<Identity> {
        self.identity.get()
    }

    /// The folder for exports. `None` on a diskless node: records must not go to a directory that others share.
    pub(crate) fn exports_dir(&self) -> Option<PathBuf> {
        self.dir().map(|dir| dir.exports_dir())
    }

    pub(crate) fn is_diskless(&self) -> bool {
        self.diskless
    }

    /// Releases the data directory.
    pub(crate) fn close(&self) {
        self.dir.store(None);
    }

    pub(crate) fn dir(&self) -> Option<Arc<DataDir>> {
        self.dir.load_full()
    }

    /// Rejects a directory whose data was moved away to rebuild a member, or is lost but for the local tables: a node
    /// that founded a cluster there would run beside its own cluster, under the same name.
    pub(crate) fn check_nothing_retired(&self) -> Result<(), StartError> {
        let Some(dir) = self.dir() else { return Ok(()) };
        match dir.retired()?.pop() {
            Some(Retired { path: retired, .. }) => {
                Err(DataDirError::OnlyRetired { path: dir.path().to_owned(), retired }.into())
            }
            None => Ok(dir.check_no_local_tables()?),
        }
    }

    /// Whether the node has never been in a cluster.
    pub(crate) fn is_new(&self) -> bool {
        self.identity().is_none() && self.check_nothing_retired().is_ok()
    }

    /// Notes that this incarnation has synced its log, and syncs every further entry.
    pub(crate) fn note_all_synced(&self, incarnation: Incarnation) -> Result<(), IdentityError> {
        self.try_change(|identity| identity.all_synced = identity.incarnation() == incarnation)
    }

    /// The identity that this node would have under an id in a cluster.
    pub(crate) fn new_identity(&self, cluster_id: u128, node: NodeId, advertise: String) -> Identity {
        let identity = Identity::new(&self.config.cluster_name, cluster_id, self.name.clone(), node);
        Identity { advertise: Some(advertise), boot_id: self.boot_id.clone(), ..identity }
    }

    /// Makes it the node's identity, on disk first.
    pub(crate) fn assign_identity(&self, identity: Identity) -> Result<(), StartError> {
        if let Some(dir) = self.dir() {
            identity.save(&dir)?;
        }
        self.identity.set(Some(identity));
        Ok(())
    }

    /// Makes the identity of a node that founds a cluster, unless an earlier start did. Returns the cluster's id.
    pub(crate) fn begin_founding(
        &self,
        node: NodeId,
        advertise: String,
        cause: FoundingCause,
        feature_level: u8,
    ) -> Result<u128, StartError> {
        if let Some(begun) = self.identity().filter(|identity| identity.founding) {
            return Ok(begun.cluster_id);
        }
        let cluster_id = runtime::random_u128();
        let identity = self.new_identity(cluster_id, node, advertise);
        let (left, founded_unasked) =
            (matches!(cause, FoundingCause::Leave { .. }), cause == FoundingCause::Unasked);
        self.assign_identity(Identity { founding: true, left, founded_unasked, feature_level, ..identity })?;
        Ok(cluster_id)
    }

    /// The feature level that the identity records.
    pub(crate) fn feature_level(&self) -> u8 {
        self.identity().map_or(feature_level::FIRST, |identity| identity.feature_level)
    }

    /// Notes the level of the cluster of this incarnation, unless the node has begun another one.
    pub(crate) fn note_level(&self, of: Incarnation, level: u8) -> Result<(), StartError> {
        let noted = self.try_change(|identity| {
            if identity.incarnation() == of {
                identity.feature_level = level;
            }
        });
        Ok(noted?)
    }

    /// Notes that the cluster is founded. Nothing was acknowledged before, so a crash meanwhile has lost nothing.
    pub(crate) fn end_founding(&self) -> Result<(), StartError> {
        let ended = self.try_change(|identity| {
            identity.founding = false;
            identity.crash_pending = false;
        });
        Ok(ended?)
    }

    /// Begins an incarnation: opens the store and the log that the last one left.
    pub(crate) fn begin_incarnation(&self) -> Result<Opened, StartError> {
        let compaction = self.compaction.lock().take();
        // Before, for the space to start with; and after, since a compaction may have made room for the ballast.
        self.adjust_ballast();
        let opened = self.identity.change(|identity| {
            self.open_data(identity.as_mut().ok_or_else(no_identity)?, compaction.is_some())
        });
        self.adjust_ballast();
        if let Some(compaction) = compaction {
            let _ = compaction.send(match &opened {
                Ok(opened) => opened.store.compaction_failure().map_or(Ok(()), Err),
                Err(error) => Err(error.to_string()),
            });
        }
        opened
    }

    /// Gives the ballast up if the volume is full, and takes it if there is plenty of space.
    pub(crate) fn adjust_ballast(&self) {
        self.dir().iter().for_each(|dir| super::ballast::adjust(dir, &self.config));
    }

    fn open_data(&self, identity: &mut Identity, compacts: bool) -> Result<Opened, StartError> {
        let dir = self.dir();
        // First, since opening the log and the store creates what is missing.
        if let Some(dir) = dir.as_ref().filter(|_| !simulation::has(Mutation::MissingFilesCreated)) {
            dir.check_complete(identity)?;
        }
        dir.iter().try_for_each(|dir| dir.end_staging())?;
        let machine_crashed = dir.is_some() && identity.start > 0 && identity.machine_crashed(&self.boot_id);
        let lost_nothing = machine_crashed && identity.all_synced && !identity.crash_pending;
        match &dir {
            Some(dir) => identity.begin_incarnation(dir, &self.boot_id, runtime::nonce())?,
            None => count_start(identity),
        }
        let (changed, storage) = watch::channel(());
        let StorageSeams { disk, threads, .. } = self.seams.clone();
        let space = self.working_space();
        let options = LogOptions {
            segment_bytes: space.segment_bytes,
            machine_crashed,
            files: Arc::clone(&disk),
            threads: Arc::clone(&threads),
            ..LogOptions::default()
        };
        let log = match &dir {
            Some(dir) => {
                let (log, recovered) = RaftLog::open(&dir.log_dir(), options)?;
                tracing::info!(?recovered, "log opened");
                log
            }
            None => RaftLog::in_memory(options),
        };
        let failed = changed.clone();
        log.on_failure(move || failed.send_replace(()));
        let store = Store::open(StoreOptions {
            dir: dir.as_ref().map(|dir| dir.path().to_owned()),
            files: disk,
            threads,
            checkpoint_bytes: space.checkpoint_bytes as usize,
            history_bytes: usize::try_from(self.config.history_bytes).unwrap_or(usize::MAX),
            compacts,
            replayed_upto: log.bounds().last.map(|last| LogIndex(last.index)),
            purged_upto: log.bounds().purged.map(|purged| LogIndex(purged.index)),
            purge_limit: log.purge_limit(),
            retained: self.retained.lock().clone().filter(|_| !simulation::has(Mutation::MemoryDropped)),
            on_change: Some(Arc::new(move || changed.send_replace(()))),
            ..simulation::store_defaults(self.name.clone())
        })?;
        store.keep_free(space.bulk_reserve_bytes());
        if let Some(dir) = dir.filter(|_| lost_nothing) {
            identity.clear_crash(&dir)?;
        }
        let may_have_forgotten = machine_crashed && !identity.founding && !lost_nothing;
        #[cfg(any(test, feature = "test-hooks"))]
        let may_have_forgotten = may_have_forgotten && !self.seams.forget_crashes;
        let incarnation = identity.incarnation();
        Ok(Opened { store, log, storage, incarnation, machine_crashed: may_have_forgotten })
    }

    /// Begins an incarnation on the store and the log of a paused replica without a disk.
    pub(crate) fn continue_in_memory(&self, former: &Replica) -> Result<Opened, StartError> {
        let counted = self.identity.change(|identity| {
            identity.iter_mut().for_each(count_start);
            identity.clone()
        });
        let identity = counted.ok_or_else(no_identity)?;
        Ok(Opened {
            store: Arc::clone(&former.store),
            log: former.log.clone(),
            storage: former.storage.clone(),
            incarnation: identity.incarnation(),
            // Only after a rollback.
            machine_crashed: identity.crash_pending,
        })
    }

    /// Keeps what a stopped replica held only in memory, until the next one on the same data runs.
    pub(crate) fn retain(&self, tables: Option<RetainedTables>) {
        *self.retained.lock() = tables;
    }

    /// Takes what was [retained](Self::retain), because the data that it belongs to is about to be replaced.
    pub(crate) fn take_retained(&self) -> Option<RetainedTables> {
        self.retained.lock().take()
    }

    /// Marks a clean end: everything that was acknowledged is on disk.
    pub(crate) fn end_incarnation(&self) {
        self.change(|identity| identity.clean_shutdown = true);
    }

    /// Notes that the node may vote again after a crash of its machine.
    pub(crate) fn clear_crash(&self) {
        self.change(|identity| (identity.crash_pending, identity.outdated) = (false, None));
    }

    /// Notes that this node continues alone, as a new cluster. Entries that it may have lost no longer matter,
    /// since no other node knows them there.
    pub(crate) fn recovered(&self, cluster_id: u128) -> Result<(), StartError> {
        let recovered = self.try_change(|identity| {
            identity.cluster_id = cluster_id;
            identity.crash_pending = false;
            identity.clean_shutdown = true;
            identity.removed = None;
            identity.founded_unasked = false;
            identity.peers.clear();
        });
        Ok(recovered?)
    }

    /// Tests whether the disk takes what every start writes, and this much more.
    pub(crate) fn try_writing(&self, more_bytes: u64) -> std::io::Result<()> {
        let Some(dir) = self.dir() else { return Ok(()) };
        let (files, path) = (dir.files(), dir.path().join(PROBE));
        let file = files.open(&path, Opening::Emptied)?;
        let tried = file
            .reserve(PROBE_BYTES + more_bytes)
            .and_then(|()| file.write_all_at(&[1; 4096], 0))
            .and_then(|()| file.sync_data());
        drop(file);
        files.remove_file(&path)?;
        tried
    }

    /// Drops the cached databases: after a failed sync the page cache may hold data that the disk lacks.
    pub(crate) fn drop_caches(&self) -> std::io::Result<()> {
        self.dir().map_or(Ok(()), |dir| dir.drop_database_caches())
    }

    /// Notes that the disk may have lost acknowledged entries: the node must rejoin as after a machine crash.
    pub(crate) fn note_possible_loss(&self) -> std::io::Result<()> {
        self.try_change(|identity| identity.crash_pending = true).map_err(std::io::Error::other)
    }

    /// Moves the data away (see `Retired`); `None` without a disk. A rejoining node keeps tables with local data,
    /// and so does a node without an identity, which `recover` is rebuilding.
    pub(crate) fn retire(&self, reason: Reason) -> Result<Option<Retired>, StartError> {
        let retire = |dir: Arc<DataDir>| match reason {
            Reason::Rejoin => dir.retire_but_local_tables("rejoin"),
            Reason::Leave => dir.retire("leave"),
            _ if self.identity().is_none() => dir.retire_but_local_tables("join"),
            _ => dir.retire("join"),
        };
        let retired = self.dir().map(retire).transpose()?;
        self.identity.set(None);
        Ok(retired)
    }

    /// Restores the retired data, in place of the present data. May be called again after an error.
    pub(crate) fn restore_retired(&self, identity: Option<Identity>) -> Result<(), StartError> {
        if let Some(dir) = self.dir() {
            dir.undo_retirement()?;
        }
        self.identity.set(identity);
        Ok(())
    }

    /// Decides that the node continues with its new incarnation, and deletes the retired data. After an error that
    /// data is still complete.
    pub(crate) fn discard(&self, retired: Option<&Retired>) -> Result<(), StartError> {
        self.dir().zip(retired).map_or(Ok(()), |(dir, retired)| Ok(dir.discard(retired)?))
    }
}

fn no_identity() -> StartError {
    StartError::Configuration("the node has no identity yet".to_owned())
}

/// As [`Identity::begin_incarnation`], for a diskless node.
fn count_start(identity: &mut Identity) {
    identity.start = identity.incarnation().next(runtime::nonce()).start;
}
