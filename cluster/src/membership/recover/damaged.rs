//! A node whose data is damaged: the data is moved away, and the node copies everything from its peers again.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use tabularaft_engine::base::debug::impl_debug;
use tabularaft_schema::NodeName;
use tabularaft_store::{DataDir, DataDirError, Identity, Retired};

use super::RecoverError;

/// The data directory of a stopped node whose data cannot be used any more.
pub struct DamagedNode {
    dir: DataDir,
    name: NodeName,
    identity: Option<Identity>,
}

impl_debug!(DamagedNode, name);

impl DamagedNode {
    /// Opens and locks the directory. The identity file names the node, unless it is damaged itself.
    ///
    /// # Errors
    /// [`RecoverError`] if the node runs, or its name is not known.
    pub fn open(data_dir: &Path, name: Option<NodeName>) -> Result<Self, RecoverError> {
        // If the directory is lost as a whole, only the folder above still shows whose node this was.
        DataDir::create_like(data_dir, Path::new(".").join(data_dir).parent().unwrap_or(data_dir))?;
        let dir = DataDir::open(data_dir)?;
        settle_interrupted_change(&dir)?;
        let identity = Identity::load(data_dir).unwrap_or_else(|error| {
            tracing::warn!(%error, "the identity file cannot be read");
            None
        });
        let known = identity.as_ref().map(|identity| identity.node.clone());
        let name = name.or(known).ok_or_else(|| RecoverError::NoName { path: data_dir.to_owned() })?;
        Ok(Self { dir, name, identity })
    }

    /// The node's name, under which it rejoins.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// The name of its cluster, if the identity file says so.
    #[must_use]
    pub fn cluster(&self) -> Option<&str> {
        self.identity.as_ref().map(|identity| identity.cluster.as_str())
    }

    /// Where its peers reached it, if the identity file says so.
    #[must_use]
    pub fn advertise(&self) -> Option<&str> {
        self.identity.as_ref()?.advertise.as_deref()
    }

    /// The address that the node was told to advertise, as far as that is known.
    #[doc(hidden)]
    #[must_use]
    pub fn explicit_advertise(&self) -> Option<String> {
        // Without being told, a node advertises only an IP address, or the host in its name.
        let is_chosen = |address: &&str| {
            address.parse::<SocketAddr>().is_err()
                && address.rsplit_once(':').is_some_and(|(host, _)| host != self.name.host())
        };
        self.dir.noted_advertise().or_else(|| self.advertise().filter(is_chosen).map(str::to_owned))
    }

    /// Moves log, checkpoint and identity away, but not the tables with local content, which no other node has,
    /// and releases the directory. A node that is started there and joins the cluster copies everything again.
    /// Returns where the data is; it is kept until an operator deletes it.
    ///
    /// # Errors
    /// [`RecoverError::DataDir`]; nothing has moved then.
    pub fn retire(self) -> Result<RetiredData, RecoverError> {
        let retired = self.dir.retire_but_local_tables("damaged, to be rebuilt from the cluster")?;
        self.dir.keep_retired(&retired)?;
        Ok(RetiredData { data_dir: self.dir.path().to_owned(), retired })
    }
}

/// Restores the data from before an interrupted join or leave, as a start would. If some of that data is missing, the
/// rest stays where it is: the node is about to be rebuilt anyway.
fn settle_interrupted_change(dir: &DataDir) -> Result<(), DataDirError> {
    let Some(retired) = dir.pending_retirement()? else { return Ok(()) };
    match dir.restore(&retired) {
        Err(DataDirError::Missing { .. }) => dir.keep_retired(&retired),
        restored => restored,
    }
}

/// Damaged data that was moved away.
pub struct RetiredData {
    data_dir: PathBuf,
    retired: Retired,
}

impl_debug!(RetiredData);

impl RetiredData {
    /// Where it is.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.retired.path
    }

    /// Restores the data as it was, if the node could not be rebuilt. The node must be stopped.
    ///
    /// # Errors
    /// [`RecoverError::DataDir`]; the data is then still where it was moved.
    pub fn restore(self) -> Result<(), RecoverError> {
        let dir = DataDir::open(&self.data_dir)?;
        Ok(dir.restore(&self.retired)?)
    }
}
