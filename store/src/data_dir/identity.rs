//! The identity of a node, which it needs when it restarts.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tabularaft_schema::NodeName;

use crate::data_dir::incarnation::Incarnation;
use crate::data_dir::{self, DataDir, IDENTITY, REBUILD};
use crate::os::atomic_file::{SmallFile, SmallFileError};
use crate::os::files::{FileSystem, OsFiles};
use crate::os::ownership::explain_denial;
use crate::replicated::feature_level;

const FILE: SmallFile =
    SmallFile { kind: "identity", version: feature_level::NEWEST as u32, way_out: REBUILD };
const UNKNOWN_BOOT_ID: &str = "unknown";

/// The identity of a node. Kept in the file `identity` of its data directory.
///
/// The order of a start is: [`load`](Self::load), [`machine_crashed`](Self::machine_crashed),
/// [`begin_incarnation`](Self::begin_incarnation); at the end of a clean stop, when everything else is closed,
/// [`end_incarnation`](Self::end_incarnation).
// Persistent: add fields (with a default), never change or reuse their names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The name of the cluster.
    pub cluster: String,
    /// The number of the cluster, drawn at random when it was founded.
    #[serde(with = "hex")]
    pub cluster_id: u128,
    /// The name of the node.
    pub node: NodeName,
    /// The node's id in the Raft group; a new one each time it joins.
    pub node_id: u64,
    /// The last start of the process under this identity, see [`Incarnation::start`]; 0: never started.
    pub start: u64,
    /// Which boot of the machine the node last started under.
    pub boot_id: String,
    /// Whether the last incarnation ended cleanly.
    pub clean_shutdown: bool,
    /// The machine crashed in some earlier incarnation, and the node has not recovered from that yet.
    pub crash_pending: bool,
    /// Set while this data is known to be an older copy of the node's data: the newest term of the member that
    /// detected it. The node may have voted in terms up to this one, and has lost those votes.
    pub outdated: Option<u64>,
    /// Set while the node creates its cluster: its next start continues with that.
    pub founding: bool,
    /// The node founded this cluster when it left another one. Its discovery does not offer it to new nodes.
    pub left: bool,
    /// The node founded this cluster without an operator's command, perhaps because it had lost its data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub founded_unasked: bool,
    /// The last incarnation synced all that it acknowledged, so a crash of the machine has lost none of that.
    pub all_synced: bool,
    /// Set when the node has learned that the cluster removed it.
    pub removed: Option<Removal>,
    /// The address that this node advertises to other nodes, if it was given one.
    pub advertise: Option<String>,
    /// Other nodes at addresses that the log may not have, to find the cluster again.
    pub peers: Vec<KnownPeer>,
    /// The feature level of the cluster. It is the file's format version, so a release that does not understand the
    /// level refuses the directory before it changes anything.
    #[serde(default = "first_level", skip_serializing_if = "is_first_level")]
    pub feature_level: u8,
}

fn first_level() -> u8 {
    feature_level::FIRST
}

fn is_first_level(level: &u8) -> bool {
    *level == feature_level::FIRST
}

/// When and why a node was removed from its cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Removal {
    /// When the node learned of it, in milliseconds since 1970.
    pub at_unix_ms: u64,
    /// Why, in words.
    pub reason: String,
}

/// Another node of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KnownPeer {
    /// Its number in the Raft group.
    pub node_id: u64,
    /// Its name.
    pub name: NodeName,
    /// Where it can be reached, best first.
    pub addresses: Vec<String>,
}

/// Why an identity could not be used.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum IdentityError {
    /// There is a node's data, and no identity.
    #[error(
        "{dir} holds the data of a node, but its file `identity` is missing, so the node that owns the data \
         is unknown. Nothing was touched: put the file back, or let `store-admin recover --data-dir {dir} \
         --name NAME --listen IP:PORT --from-cluster HOST:PORT` retire the data and rebuild the node from \
         its peers. A node without peers has to start in an empty data directory, where `store-admin restore` \
         loads a backup",
        dir = path.display()
    )]
    Missing {
        /// The data directory.
        path: PathBuf,
    },
    /// The data belongs to another node.
    #[error("the data in {} belongs to node {found}, not to {wanted}: start {found}, or use another data directory; a node gets another name by leaving its cluster (`store-admin cluster leave`) and joining it again under that name, with a data directory of its own", path.display())]
    OtherNode {
        /// Who it belongs to.
        found: NodeName,
        /// Who wanted to use it.
        wanted: NodeName,
        /// The identity file.
        path: PathBuf,
    },
    /// The data belongs to another cluster.
    #[error("the data in {} belongs to cluster {found:?}, not to {wanted:?}: correct the cluster name, or use another data directory", path.display())]
    OtherCluster {
        /// Which cluster it belongs to.
        found: String,
        /// Which cluster was wanted.
        wanted: String,
        /// The identity file.
        path: PathBuf,
    },
    /// The identity file cannot be read or written.
    #[error(transparent)]
    File(#[from] SmallFileError),
}

impl Identity {
    /// The identity of a node that has never run.
    #[must_use]
    pub fn new(cluster: impl Into<String>, cluster_id: u128, node: NodeName, node_id: u64) -> Self {
        Self {
            cluster: cluster.into(),
            cluster_id,
            node,
            node_id,
            start: 0,
            boot_id: String::new(),
            clean_shutdown: true,
            crash_pending: false,
            outdated: None,
            founding: false,
            left: false,
            founded_unasked: false,
            all_synced: false,
            removed: None,
            advertise: None,
            peers: Vec::new(),
            feature_level: feature_level::FIRST,
        }
    }

    /// Reads the identity in a data directory; `None` if it holds no data of a node. Needs no lock, so tools may
    /// inspect a running node.
    ///
    /// # Errors
    /// [`IdentityError::Missing`], [`IdentityError::File`].
    pub fn load(data_dir: &Path) -> Result<Option<Self>, IdentityError> {
        Self::load_from(data_dir, &OsFiles).map_err(|error| match error {
            IdentityError::File(SmallFileError::Io { path, doing, source }) => {
                let source = explain_denial(source, &path, data_dir);
                SmallFileError::Io { path, doing, source }.into()
            }
            other => other,
        })
    }

    /// The same, in a data directory that is locked.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub fn load_held(data_dir: &DataDir) -> Result<Option<Self>, IdentityError> {
        Self::load_from(data_dir.path(), data_dir.files().as_ref())
    }

    /// The same, on any file system.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    #[doc(hidden)]
    pub fn load_from(data_dir: &Path, files: &dyn FileSystem) -> Result<Option<Self>, IdentityError> {
        let identity = FILE.read(&data_dir.join(IDENTITY), files)?;
        let failed = |source| SmallFileError::Io { path: data_dir.to_owned(), doing: "look into", source };
        if identity.is_none() && data_dir::holds_data(data_dir, files).map_err(failed)? {
            return Err(IdentityError::Missing { path: data_dir.to_owned() });
        }
        Ok(identity)
    }

    /// Refuses data that belongs to another node or cluster.
    ///
    /// # Errors
    /// [`IdentityError::OtherNode`], [`IdentityError::OtherCluster`].
    pub fn check_owner(&self, data_dir: &Path, node: &NodeName, cluster: &str) -> Result<(), IdentityError> {
        let path = data_dir.join(IDENTITY);
        if self.cluster != cluster {
            return Err(IdentityError::OtherCluster {
                found: self.cluster.clone(),
                wanted: cluster.to_owned(),
                path,
            });
        }
        if self.node != *node {
            return Err(IdentityError::OtherNode { found: self.node.clone(), wanted: node.clone(), path });
        }
        Ok(())
    }

    /// Writes the identity, replacing what was there.
    ///
    /// # Errors
    /// [`IdentityError::File`]; the previous identity is intact then.
    ///
    /// # Durability
    /// Durable when it returns.
    pub fn save(&self, data_dir: &DataDir) -> Result<(), IdentityError> {
        let file = SmallFile { version: self.feature_level.into(), ..FILE };
        let path = data_dir.identity_file();

        data_dir.unwatch(&path);
        file.write(&path, self, data_dir.files().as_ref())?;
        data_dir.watch_identity();
        Ok(())
    }

    /// Whether the machine, and not only the process, crashed in an incarnation from which the node has not
    /// recovered yet: entries acknowledged without a sync may be lost, so the node must not vote as before. Call
    /// this before [`begin_incarnation`](Self::begin_incarnation).
    #[must_use]
    pub fn machine_crashed(&self, current_boot_id: &str) -> bool {
        let other_boot = self.boot_id != current_boot_id || current_boot_id == UNKNOWN_BOOT_ID;
        self.crash_pending || (!self.clean_shutdown && other_boot)
    }

    /// Which start of which node this is.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        Incarnation { node: self.node_id, start: self.start }
    }

    /// Begins the next incarnation, durably, before the node does anything in it. A machine crash that is detected
    /// now stays recorded until [`clear_crash`](Self::clear_crash): otherwise a second start under the same boot
    /// would not know of it. The nonce must be random, see [`Incarnation`].
    ///
    /// # Errors
    /// [`IdentityError::File`]; the identity is unchanged then.
    pub fn begin_incarnation(
        &mut self,
        data_dir: &DataDir,
        current_boot_id: &str,
        nonce: u32,
    ) -> Result<(), IdentityError> {
        let crash_pending = self.machine_crashed(current_boot_id);
        self.change(data_dir, |identity| {
            identity.crash_pending = crash_pending;
            identity.start = identity.incarnation().next(nonce).start;
            identity.boot_id = current_boot_id.to_owned();
            identity.clean_shutdown = false;
            identity.all_synced = false;
        })
    }

    /// Records that this incarnation ended cleanly. The last thing a node writes.
    ///
    /// # Errors
    /// [`IdentityError::File`]; the identity is unchanged then.
    pub fn end_incarnation(&mut self, data_dir: &DataDir) -> Result<(), IdentityError> {
        self.change(data_dir, |identity| identity.clean_shutdown = true)
    }

    /// Records that the node has recovered from the machine's crash.
    ///
    /// # Errors
    /// [`IdentityError::File`]; the identity is unchanged then.
    pub fn clear_crash(&mut self, data_dir: &DataDir) -> Result<(), IdentityError> {
        self.change(data_dir, |identity| {
            identity.crash_pending = false;
            identity.outdated = None;
        })
    }

    /// Changes the identity, in memory only if that succeeded on disk.
    ///
    /// # Errors
    /// [`IdentityError::File`]; the identity is unchanged then.
    pub fn change(
        &mut self,
        data_dir: &DataDir,
        change: impl FnOnce(&mut Self),
    ) -> Result<(), IdentityError> {
        let mut changed = self.clone();
        change(&mut changed);
        changed.save(data_dir)?;
        *self = changed;
        Ok(())
    }
}

/// The id of this boot of the machine, from the kernel: the same for all processes, containers included, until the
/// kernel restarts. Where the kernel has none (on Windows) it is `"unknown"`, which
/// [`Identity::machine_crashed`] never takes for the same boot: such a node goes through the reboot cycle after
/// every unclean stop. That is slower, and safe.
#[must_use]
pub fn current_boot_id() -> String {
    let boot_id = crate::os::system::boot_id().unwrap_or_default();
    let boot_id = boot_id.trim();
    if boot_id.is_empty() {
        tracing::warn!(
            "this system has no boot id, so each unclean stop of a node counts as a power failure"
        );
        return UNKNOWN_BOOT_ID.to_owned();
    }
    boot_id.to_owned()
}

/// 128-bit numbers as 32 hexadecimal digits: JSON numbers do not reach that far.
mod hex {
    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(number: &u128, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&format_args!("{number:032x}"))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u128, D::Error> {
        let text = String::deserialize(deserializer)?;
        u128::from_str_radix(&text, 16).map_err(D::Error::custom)
    }
}
