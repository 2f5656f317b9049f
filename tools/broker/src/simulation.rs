//! A broker on a simulated machine: all of `broker run` apart from its files, its signals and HTTP.

use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};

use futures::future::BoxFuture;
use tabularaft::internal::{Accept, Network};
use tabularaft::{Node, NodeBuilder};
use tokio::task::JoinSet;

use crate::access::passwords::Passwords;
use crate::broker::Broker;
pub use crate::bugs::{BUG, Bug};
use crate::byte_stream::ByteStream;
use crate::config::Config;
use crate::listener::Listener;
use crate::listener::port::ListeningPort;
use crate::server::{self, hooks};
use crate::status::Status;
use crate::store::session_tables::SessionTables;

const CONNECTIONS_MAX: usize = 10_000;

/// A broker whose node has yet to start.
pub struct SimulatedBroker {
    config: Config,
    status: Arc<Status>,
    running: Arc<OnceLock<Arc<Broker>>>,
}

impl SimulatedBroker {
    /// Takes the text of a settings file. The machine overrides the section `[node]`.
    pub fn new(settings: &str) -> Result<Self, String> {
        let config = Config::parse(settings)?;
        let status = Arc::new(Status::new(config.partition.policy, &config.store));
        Ok(Self { config, status, running: Arc::default() })
    }

    /// Gives the node the broker's settings and hooks.
    pub fn prepare(&self, builder: NodeBuilder) -> NodeBuilder {
        hooks::attach(builder.config(self.config.store.clone()), &self.status, &self.running)
    }

    /// Serves clients at the first listener. Returns only if the broker has failed.
    pub async fn run(self, node: Node, network: Arc<dyn Network>) -> Result<(), Box<dyn Error>> {
        SessionTables::protect(&node);
        server::wait_for_tables(&node).await?;

        let settings = self.config.listeners.first().ok_or("there is no listener")?;
        let listener = Listener::new(settings, settings.address, CONNECTIONS_MAX)?;
        let passwords = Passwords::new(&self.config.auth)?;
        let broker = Arc::new(Broker::new(self.config, node, passwords, self.status)?);

        let _freed = FreedWithProcess(Arc::clone(&broker));
        let mut tasks = JoinSet::new();
        server::open(&broker, vec![Arc::clone(&listener)], &mut tasks).await;
        let socket = Box::new(SimulatedPort(network.listen(listener.address)?));
        tasks.spawn(listener.run(socket, Arc::clone(&broker)));
        let _ = self.running.set(broker);

        tasks.join_next().await;
        Ok(())
    }
}

struct SimulatedPort(Box<dyn Accept>);

impl ListeningPort for SimulatedPort {
    fn accept(&self) -> BoxFuture<'_, io::Result<(Box<dyn ByteStream>, SocketAddr)>> {
        Box::pin(async {
            let (stream, address) = self.0.accept().await?;
            Ok((Box::new(stream) as Box<dyn ByteStream>, address))
        })
    }
}

/// A simulation ends thousands of processes, and no operating system takes their memory back.
struct FreedWithProcess(Arc<Broker>);

impl Drop for FreedWithProcess {
    fn drop(&mut self) {
        self.0.registration.forget();
    }
}
