//! One node of a test cluster: a data directory, a port, and most of the time a process, simulated by a runtime.

use std::sync::Arc;
use std::time::Duration;

use tabularaft::internal::store::log::SyncedMark;
use tabularaft::internal::store::os::faulty_disk::FaultyDisk;
use tabularaft::{Error, Node, NodeBuilder, NodeName};
use tokio::runtime::{Builder, Runtime};

use crate::in_process::node_dir::NodeDir;
use crate::network::reserved_port::ReservedPort;
use crate::wait::{PATIENCE, eventually};

/// How long blocking work of a dead node's runtime may take to end.
const SHUTDOWN: Duration = Duration::from_secs(20);

/// A node that can be killed and restarted.
pub struct TestNode {
    name: NodeName,
    place: NodeDir,
    port: ReservedPort,
    disc: Arc<FaultyDisk>,
    /// Counts the starts of the machine: the boot id changes with it.
    boots: u32,
    process: Option<Process>,
}

/// Everything that ends with the process: the node's tasks and sockets live on this runtime.
struct Process {
    node: Node,
    runtime: Runtime,
}

impl TestNode {
    pub(crate) fn new(name: NodeName, place: NodeDir) -> Self {
        let port = ReservedPort::take().expect("loopback has free ports");
        Self { name, place, port, disc: Arc::default(), boots: 1, process: None }
    }

    /// The node's name.
    pub fn name(&self) -> &NodeName {
        &self.name
    }

    /// Where it listens, or will.
    pub fn address(&self) -> String {
        self.port.address().to_string()
    }

    /// Where it keeps its data.
    pub fn node_dir(&self) -> &NodeDir {
        &self.place
    }

    /// The faults of its disk.
    pub fn disk(&self) -> &FaultyDisk {
        &self.disc
    }

    /// Whether its process runs.
    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// The running node.
    ///
    /// # Panics
    ///
    /// When its process does not run.
    pub fn node(&self) -> &Node {
        &self.process().node
    }

    fn process(&self) -> &Process {
        self.process.as_ref().unwrap_or_else(|| panic!("{} is not running", self.name))
    }

    /// Starts the process; `adapt` can override its options.
    pub(crate) async fn start(
        &mut self,
        adapt: impl FnOnce(NodeBuilder) -> NodeBuilder,
    ) -> Result<(), tabularaft::error::StartError> {
        assert!(self.process.is_none(), "{} runs already", self.name);
        let builder = Node::builder(self.name.to_string())
            .listen(self.address())
            .disk(Arc::clone(&self.disc) as _)
            .boot_id(format!("boot {} of {}", self.boots, self.name));
        let builder = match &self.place {
            NodeDir::Disk(dir) => builder.data_dir(dir.path()),
            NodeDir::Diskless => builder.diskless(),
        };
        let runtime = self.runtime();
        let started = runtime.spawn(adapt(builder).start()).await.expect("a start does not panic");
        match started {
            Ok(node) => {
                self.process = Some(Process { node, runtime });
                Ok(())
            }
            Err(error) => {
                end(runtime).await;
                Err(error)
            }
        }
    }

    fn runtime(&self) -> Runtime {
        let mut runtime = Builder::new_multi_thread();
        runtime.worker_threads(2).thread_name(self.name.to_string()).enable_all();
        runtime.build().expect("the system has threads")
    }

    /// Runs `act` on the node's own runtime: the tasks that it starts die with the node. Every change of this
    /// node's membership must be made in this way.
    ///
    /// # Errors
    ///
    /// Those of `act`.
    ///
    /// # Panics
    ///
    /// When `act` panics.
    pub async fn run<T, F>(&self, act: impl FnOnce(Node) -> F) -> T
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let process = self.process();
        let outcome = process.runtime.spawn(act(process.node.clone())).await;
        outcome.expect("neither the action panics nor does the node die meanwhile")
    }

    /// As [`TestNode::run`], without waiting for the end; there is no outcome if the node dies meanwhile.
    pub fn begin<T, F>(&self, act: impl FnOnce(Node) -> F) -> tokio::task::JoinHandle<T>
    where
        T: Send + 'static,
        F: Future<Output = T> + Send + 'static,
    {
        let process = self.process();
        process.runtime.spawn(act(process.node.clone()))
    }

    /// Kills the process at once: pending writes are lost, sockets close, and the lock of the directory is
    /// released. Returns up to where its log was synced.
    pub(crate) async fn kill(&mut self) -> Option<SyncedMark> {
        let Process { node, runtime } =
            self.process.take().unwrap_or_else(|| panic!("{} is dead already", self.name));
        let remains = tokio::task::spawn_blocking(move || node.die()).await.expect("dying does not panic");
        end(runtime).await;
        remains.bury();
        eventually("nothing holds the files of the killed node", PATIENCE, || remains.is_gone()).await;
        remains.synced
    }

    /// Kills the process and discards what no sync covered; the machine's next boot has another id.
    pub(crate) async fn crash_machine(&mut self) {
        let synced = self.kill().await;
        if let Some(synced) = synced {
            self.place.lose_power(synced);
        }
        self.boots += 1;
    }

    /// As when the machine is rebooted while the node's process is dead.
    pub(crate) fn reboot_machine(&mut self) {
        assert!(self.process.is_none(), "the machine of a running node does not reboot");
        self.boots += 1;
    }

    /// Shuts the process down cleanly.
    pub(crate) async fn stop(&mut self) -> Result<(), Error> {
        self.run(|node| async move { node.shutdown().await }).await;
        if let Some(Process { runtime, .. }) = self.process.take() {
            end(runtime).await;
        }
        Ok(())
    }
}

/// Ends a runtime from within another one.
async fn end(runtime: Runtime) {
    let ended = tokio::task::spawn_blocking(move || runtime.shutdown_timeout(SHUTDOWN));
    ended.await.expect("ending a runtime does not panic");
}

impl Drop for TestNode {
    fn drop(&mut self) {
        let Some(Process { node, runtime }) = self.process.take() else { return };
        // A runtime must not be ended on a thread of another one.
        let ending = std::thread::spawn(move || {
            let remains = node.die();
            runtime.shutdown_timeout(SHUTDOWN);
            remains.bury();
        });
        let _ = ending.join();
    }
}
