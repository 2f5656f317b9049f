//! Describing a node and starting it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_discovery::{Discovery, Form, Lease};
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::runtime;
use tabularaft_engine::config::downing::DowningStrategy;
use tabularaft_engine::config::node::NodeConfig;
use tabularaft_engine::error::StartError;
use tabularaft_engine::transport::{Seats, Secret, SharedSecret, TransportConfig};
use tabularaft_schema::{NodeName, TableName};
use tracing::Instrument;

use crate::admin::backup::scheduled::BackupSchedule;
use crate::coordination::state::Coordination;
use crate::membership::changes::LocalData;
use crate::membership::changes::join_checks::JoinCheck;
use crate::membership::downing::resolver;
use crate::membership::formation::autocluster;
use crate::membership::formation::autocluster::AppReady;
use crate::node::discarded_data;
use crate::node::example::example;
use crate::node::handle::Node;
use crate::node::lifecycle::LifecycleHub;
use crate::node::reason::{Reason, StopCause};
use crate::node::shared::NodeShared;
use crate::node::shutdown_hooks::{ShutdownHook, ShutdownPlan};
use crate::node::storage::{NodeStorage, StorageSeams};
use crate::server::advertise;
use crate::server::overrides::Overrides;

/// A node that is being started. If it is dropped before it is up, it shuts the node down: a join under way holds
/// the data directory and the listener.
struct Starting(Option<Arc<NodeShared>>);

impl Drop for Starting {
    fn drop(&mut self) {
        if let Some(node) = self.0.take() {
            drop(node.begin_shutdown(StopCause::Shutdown));
        }
    }
}

/// Describes a node; [`NodeBuilder::start`] starts it.
#[must_use]
pub struct NodeBuilder {
    name: String,
    pub(super) data_dir: Option<PathBuf>,
    diskless: bool,
    pub(super) listen: String,
    pub(super) advertise: Option<String>,
    pub(super) config: NodeConfig,
    pub(super) join: Option<String>,
    pub(super) local_data: LocalData,
    pub(super) is_rebuild: bool,
    expected_modules: Vec<&'static str>,
    pub(super) lifecycle: LifecycleHub,
    pub(super) transport: TransportConfig,
    pub(super) seams: StorageSeams,
    pub(super) discovery: Option<Arc<dyn Discovery>>,
    pub(super) join_checks: Vec<JoinCheck>,
    pub(super) held_tables: Option<BTreeSet<TableName>>,
    overrides: Overrides,
    pub(super) lease: Option<Arc<dyn Lease>>,
    shutdown_hooks: Vec<ShutdownHook>,
    app_ready: Mutex<Option<AppReady>>,
    pub(super) worker_threads: Option<usize>,
    pub(super) waits_for_indexes: bool,
    pub(super) backups: Option<BackupSchedule>,
}

impl_debug!(NodeBuilder, name);

impl NodeBuilder {
    pub(crate) fn new(name: String) -> Self {
        Self {
            name,
            data_dir: None,
            diskless: false,
            listen: "127.0.0.1:7100".to_owned(),
            advertise: None,
            config: NodeConfig::default(),
            join: None,
            local_data: LocalData::Refuse,
            is_rebuild: false,
            expected_modules: Vec::new(),
            lifecycle: LifecycleHub::new(),
            transport: TransportConfig::default(),
            seams: StorageSeams::default(),
            discovery: None,
            join_checks: Vec::new(),
            held_tables: None,
            overrides: Overrides::default(),
            lease: None,
            shutdown_hooks: Vec::new(),
            app_ready: Mutex::default(),
            worker_threads: None,
            waits_for_indexes: true,
            backups: None,
        }
    }

    /// Takes backups by this schedule, as [`Node::schedule_backups`] does. With a schedule that is given here, a new node
    /// also [forms no empty cluster](BackupSchedule::guard_forming) beside the backups of a lost cluster.
    pub fn backups(mut self, schedule: BackupSchedule) -> Self {
        self.backups = Some(schedule);
        self
    }

    /// Where the node keeps its log and disc tables. The directory belongs to this node alone.
    ///
    #[doc = example!(
        "# let dir = tempfile::tempdir()?;"
        r#"let builder = Node::builder("n2@localhost").listen("127.0.0.1:0");"#
        r#"let durable = builder.data_dir(dir.path().join("data")).start().await?;"#
        "# durable.shutdown().await;"
    )]
    pub fn data_dir(mut self, dir: impl Into<PathBuf>) -> Self {
        self.data_dir = Some(dir.into());
        self
    }

    /// Keeps nothing on disk: disc tables are held in memory here, and each start is a new node to the cluster. A
    /// builder that also has a [`data_dir`](Self::data_dir) is refused.
    pub fn diskless(mut self) -> Self {
        self.diskless = true;
        self
    }

    /// The node is a [`diskless`](Self::diskless) learner that may come and go, as the pods of a service that scales do. The node
    /// never votes, and forms no cluster. Once the node is down, the leader removes it. If the node still runs then, it joins
    /// again by itself.
    ///
    #[doc = example!(
        r#"let edge = Node::builder("edge@localhost").disposable().listen("127.0.0.1:0");"#
        "let edge = edge.join(node.listen_address().to_string()).start().await?;"
        "edge.shutdown().await;"
    )]
    pub fn disposable(mut self) -> Self {
        self.overrides.disposable = true;
        self
    }

    /// The address to listen on, `IP:PORT`; port 0 takes a free one. Default `127.0.0.1:7100`.
    pub fn listen(mut self, address: impl Into<String>) -> Self {
        self.listen = address.into();
        self
    }

    /// The address at which other nodes reach this one, `host:port`. Default: the listen address, or, if the node
    /// listens on every address of its machine, the host of its name.
    pub fn advertise(mut self, address: impl Into<String>) -> Self {
        self.advertise = Some(address.into());
        self
    }

    /// The cluster's secret. Without one, a node listens on loopback only, and admits the programs of its own user: those share
    /// the default secret in `~/.tabularaft.secret`.
    pub fn secret(mut self, secret: Secret) -> Self {
        self.transport.secret = SharedSecret::new(Some(secret));
        self
    }

    /// Settings other than the defaults. A method for a single setting, such as [`clients_max`](Self::clients_max), wins over
    /// these settings, whichever is called first.
    ///
    #[doc = example!(
        "let config = tabularaft::NodeConfig { write_timeout_ms: 2_000, ..Default::default() };"
        r#"let builder = Node::builder("n2@localhost").config(config);"#
    )]
    pub fn config(mut self, config: NodeConfig) -> Self {
        self.config = config;
        self
    }

    /// Joins the cluster of this peer, `host:port`, unless the node is a member of it already. Then the address is
    /// a hint where to find a member, if addresses have changed while this node was away. With a discovery it is one
    /// more address to probe. With `name@host:port`, a join through a node of another name is refused. The last member of
    /// a cluster ignores the peer of its former start; [`Node::join`](crate::Node::join) still joins.
    ///
    #[doc = example!(
        r#"let second = Node::builder("n2@localhost").diskless().listen("127.0.0.1:0");"#
        "let second = second.join(node.listen_address().to_string()).start().await?;"
        "assert_eq!(second.members().len(), 2);"
        "# second.shutdown().await;"
    )]
    pub fn join(mut self, peer: impl Into<String>) -> Self {
        let peer = peer.into();
        if let Some(former) = self.join.replace(peer.clone()).filter(|former| *former != peer) {
            tracing::warn!(
                former,
                peer,
                "a second `join` replaces the first; give several peers as a static discovery"
            );
        }
        self
    }

    /// The node is a learner that holds only these tables, those that a copy hook asks for, and those with local content. An example is
    /// `hold_only(["route".parse()?])`. [`Node::remote_table`] reads the others. A name that no table has causes a warning in the log and in the status.
    pub fn hold_only(mut self, tables: impl IntoIterator<Item = TableName>) -> Self {
        if self.held_tables.replace(tables.into_iter().collect()).is_some() {
            tracing::warn!("a second `hold_only` replaces the first; name all tables in one call");
        }
        self
    }

    /// How many connections of [clients](crate::remote::Client) and of service clients the node serves at once. Default 10,000.
    /// Members and administrative requests do not count.
    ///
    /// Each connection takes a file descriptor. The node also refuses clients before they use up the process's limit on open
    /// files, so raise that limit too.
    pub fn clients_max(mut self, clients: u32) -> Self {
        self.overrides.clients_max = Some(clients);
        self
    }

    /// What becomes of records that the node has when it joins. Default: the join is refused.
    pub fn on_local_data(mut self, local_data: LocalData) -> Self {
        self.local_data = local_data;
        self
    }

    /// For how many days the node keeps the files of records that a join has discarded. Default 7; with 0 the join deletes
    /// the files. `store-admin backup --data-dir` reads the files.
    pub fn keep_discarded_days(mut self, days: u32) -> Self {
        self.overrides.keep_discarded_days = Some(days);
        self
    }

    /// The node runs only until it has copied its tables, so it gets no vote.
    #[doc(hidden)]
    pub fn for_rebuild(mut self) -> Self {
        self.is_rebuild = true;
        self
    }

    /// Modules that must be linked: the start fails, naming them, if the linker has dropped one.
    pub fn expect_modules(mut self, modules: &[&'static str]) -> Self {
        self.expected_modules.extend_from_slice(modules);
        self
    }

    /// Adds a hook that runs before the replica stops for a membership change or shutdown; its error stops the change.
    pub fn prepare<F>(mut self, name: impl Into<String>, hook: F) -> Self
    where
        F: Fn(Reason) -> BoxFuture<'static, Result<(), String>> + Send + Sync + 'static,
    {
        self.lifecycle.prepare.push((name.into(), Arc::new(hook)));
        self
    }

    /// Adds a hook that runs when the application's services may start again: after a membership change, a drain, or
    /// being down. It does not run while the node still drains or is down.
    pub fn rebooted<F>(mut self, name: impl Into<String>, hook: F) -> Self
    where
        F: Fn(Reason) -> BoxFuture<'static, ()> + Send + Sync + 'static,
    {
        self.lifecycle.reboot.push((name.into(), Arc::new(hook)));
        self
    }

    /// Adds a hook for drain and shutdown.
    pub fn shutdown_hook(mut self, hook: ShutdownHook) -> Self {
        self.shutdown_hooks.push(hook);
        self
    }

    /// Adds a setting that each join compares.
    pub fn join_check(mut self, check: JoinCheck) -> Self {
        self.join_checks.push(check);
        self
    }

    /// The application's own discovery, in place of the strategy in [`NodeConfig::discovery`].
    pub fn discovery(mut self, discovery: impl Discovery) -> Self {
        if self.discovery.replace(Arc::new(discovery)).is_some() {
            tracing::warn!("a second `discovery` replaces the first; a node has one discovery");
        }
        self
    }

    /// When this node forms a cluster, in place of the rule in [`NodeConfig::discovery`].
    pub fn form(mut self, form: Form) -> Self {
        self.overrides.form = Some(form);
        self
    }

    /// A new node begins its discovery when `ready` has resolved, or after `app_ready_ms` of the discovery settings.
    pub fn discover_after(self, ready: impl Future<Output = ()> + Send + 'static) -> Self {
        *self.app_ready.lock() = Some(Box::pin(ready));
        self
    }

    /// The lease for [`DowningStrategy::LeaseMajority`], in place of one in etcd.
    pub fn lease(mut self, lease: impl Lease) -> Self {
        self.lease = Some(Arc::new(lease));
        self
    }

    /// How many threads of its own the node runs on, at most 256. Default: 2, or 3 if the application's runtime has more than 2.
    /// One more thread begins the writes of the application's callers.
    /// With 0 the node runs on the application's runtime, where code that blocks can cost it its leadership and its locks.
    pub fn worker_threads(mut self, threads: usize) -> Self {
        self.worker_threads = Some(threads);
        self
    }

    /// Whether the start of the only member of a cluster waits until its secondary indexes are built. Default: true.
    /// Pass false to answer a liveness probe during the build, and call [`Node::wait_for_tables`] before you read.
    pub fn wait_for_indexes(mut self, waits: bool) -> Self {
        self.waits_for_indexes = waits;
        self
    }

    /// Starts the node. A new node founds a cluster of one, unless it is to join another. A restarted node
    /// continues with its data, whether its peers are reachable or not: a start never waits for a majority.
    ///
    /// On the only member of a cluster every table is then readable and current. On other nodes a disc table may lack
    /// the newest writes, a ram table is still loading, and indexes are being built, until [`Node::wait_for_tables`] returns.
    ///
    /// With a discovery, or `form = never`, the start of a new node returns immediately, and the node has no
    /// tables until it is in a cluster: see [`Node::when_up`].
    ///
    /// Handlers, singletons and hooks run on the runtime that polls this future. If that runtime ends, so does the node, as
    /// if it were killed.
    ///
    /// # Errors
    ///
    /// [`StartError`]. A failed join leaves the former data in place.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future stops the node in the background. The data directory and the address are free once it
    /// has stopped. A membership change that was begun is undone, at the latest by the next start.
    pub async fn start(self) -> Result<Node, StartError> {
        self.start_boxed().await
    }

    /// The body of an `async fn` is compiled again in each crate that awaits it, and this one reaches the whole
    /// node. Behind a box it is compiled once; see decision 0030.
    fn start_boxed(mut self) -> BoxFuture<'static, Result<Node, StartError>> {
        self.overrides.apply_to(&mut self.config);
        self.config.voter &= self.held_tables.is_none() && !self.config.disposable;
        self.diskless |= self.config.disposable;
        self.transport.seats = Arc::new(Seats::new(self.config.clients_max));

        Box::pin(async move {
            let runtimes = self.start_runtimes().map_err(StartError::Configuration)?;
            let opening = Box::pin(self.open());
            let mut started = match runtimes.has_threads() {
                true => match runtimes.own.spawn_owned(opening.in_current_span()).await {
                    Ok(started) => started?,
                    Err(error) => match error.try_into_panic() {
                        Ok(panic) => std::panic::resume_unwind(panic),
                        Err(error) => return Err(StartError::Raft(error.to_string())),
                    },
                },
                false => opening.await?,
            };
            Ok(Node { inner: started.0.take().expect("only a drop takes the node") })
        })
    }

    async fn open(mut self) -> Result<Starting, StartError> {
        self.config.validate()?;

        if self.lease.is_none() && self.config.downing.strategy == DowningStrategy::LeaseMajority {
            let no_lease = |error| StartError::Configuration(format!("lease-majority needs etcd: {error}"));
            self.lease = Some(self.config.discovery.open_lease().map_err(no_lease)?);
        }
        let name: NodeName = self.name.parse()?;
        let coordination = Coordination::new(&name, &self.config, &self.transport);
        let hooks = self.shutdown_hooks.drain(..).chain(coordination.shutdown_hooks(&self.config)).collect();
        self.lifecycle.shutdown = ShutdownPlan::new(hooks).map_err(StartError::Configuration)?;
        if let Some(address) = &self.advertise {
            advertise::check(address)?;
        }
        // A disposable member may share its settings with the voters.
        if self.data_dir.is_some() && self.diskless && !self.config.disposable {
            return Err(StartError::Configuration(
                "a diskless node keeps nothing in a data directory; remove `diskless` to keep the disc tables there, \
                 or remove `data_dir`".to_owned(),
            ));
        }
        if self.data_dir.is_none() && !self.diskless {
            return Err(StartError::Configuration(
                "a node needs a data directory, or to be diskless".to_owned(),
            ));
        }
        tabularaft_schema::require_modules(&self.expected_modules)
            .map_err(|error| StartError::Configuration(error.to_string()))?;
        if let Some(name) = tabularaft_engine::write::functions::ambiguous() {
            let message = format!("two linked functions are named `{name}`; rename one of them");
            return Err(StartError::Configuration(message));
        }
        let dir = self.data_dir.clone().filter(|_| !self.diskless);
        let (owner, config, seams) = (name.clone(), self.config.clone(), self.seams.clone());
        let secret = self.transport.secret.clone();
        let opened = runtime::blocking(move || {
            // The default secret may have to be created, which blocks.
            drop(secret.get());
            let storage = NodeStorage::open(owner, config, dir.as_deref(), seams)?;
            // Before the log is opened, which may need the room.
            storage.sweep_discarded();
            Ok::<_, StartError>(storage)
        });
        let storage = opened.await.map_err(|error| StartError::Configuration(error.to_string()))??;
        let inner = crate::server::listen::listen(&self, name, storage, coordination).await?;
        let starting = Starting(Some(Arc::clone(&inner)));
        if let Err(error) = self.bring_up(&inner).await {
            inner.shutdown().await;
            return Err(error);
        }
        self.note_addresses(&inner).await;
        inner.owned_loss.note_started();
        self.spawn_tasks(&inner);
        Ok(starting)
    }

    /// Starts the tasks that outlive the incarnations.
    fn spawn_tasks(self, inner: &Arc<NodeShared>) {
        let (tasks, node) = (&inner.tasks, || Arc::downgrade(inner));
        tasks.spawn("node", Arc::clone(inner).stay_alive());
        tasks.spawn("discarded data", discarded_data::expire(node()));
        tasks.spawn("downing", resolver::run(node(), self.lease));
        tasks.spawn("discovery", autocluster::run(node(), self.local_data, self.app_ready.lock().take()));
        if let Some(ms) = self.config.discovery.give_up_ms {
            tasks.spawn("discovery deadline", autocluster::give_up(node(), runtime::ms(ms)));
        }
    }
}
