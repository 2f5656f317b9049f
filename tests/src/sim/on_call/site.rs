//! The machines of a run.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft::admin::ClusterStatus;
use tabularaft::internal::wire::{AdminReply, AdminRequest};
use tabularaft::{Node, NodeConfig, NodeName, Secret};

use super::clients::Clients;
use super::faults::LastingFault;
use crate::sim::discovering::trials::Figures;
use crate::sim::driver::{Simulation, WorldDriver};
use crate::sim::network::Host;
use crate::sim::random::Random;
use crate::tables::{DiscWord, RamWord};

pub(super) struct Site {
    pub(super) world: WorldDriver,
    pub(super) random: Random,
    secret: Secret,
    pub(super) clients: Clients,
    /// The machines that the operator has not given up.
    pub(super) members: BTreeSet<Host>,
    pub(super) faults: BTreeMap<Host, LastingFault>,
    /// The full disks that had refused no write when the operator last read the status.
    pub(super) unnoticed_full_disks: BTreeSet<Host>,
    pub(super) figures: Figures,
    /// The operator's backups are here.
    pub(super) folder: tempfile::TempDir,
}

impl Simulation for Site {
    const PATIENCE_MS: u64 = 120_000;

    fn driver(&mut self) -> &mut WorldDriver {
        &mut self.world
    }

    fn after_tick(&mut self) -> Result<(), String> {
        self.clients.tick(&self.world);
        Ok(())
    }
}

impl Site {
    /// Of four machines, the last is a learner.
    pub(super) fn new(seed: u64) -> Self {
        let mut random = Random::new(seed, "on call");
        let machines = random.between(3, 5) as usize;
        Self::with_machines(seed, machines, random)
    }

    pub(super) fn with_machines(seed: u64, machines: usize, random: Random) -> Self {
        let mut world = WorldDriver::new(seed, machines, NodeConfig::default());
        world.compare_every_ms = 5_000;
        world.machines().iter().for_each(|machine| machine.disk.make_sparse());

        Self {
            world,
            random,
            secret: new_secret(),
            clients: Clients::new(seed),
            members: (0..machines).collect(),
            faults: BTreeMap::new(),
            unnoticed_full_disks: BTreeSet::new(),
            figures: Figures::new(),
            folder: tempfile::tempdir().expect("there is a folder for temporary files"),
        }
    }

    pub(super) fn form(&mut self) -> Result<(), String> {
        for host in self.members.clone() {
            self.start(host, (host > 0).then_some(0))?;
        }
        self.must(0, "creating the tables", |node| async move {
            node.create_table::<DiscWord>().await?;
            Ok(node.create_table::<RamWord>().await?)
        })?;

        self.clients.are_writing = true;
        self.pass(3_000)
    }

    /// The log is scaled down with the tables.
    pub(super) fn start(&mut self, host: Host, peer: Option<Host>) -> Result<(), String> {
        let config =
            NodeConfig { checkpoint_bytes: 256 << 10, log_keep_bytes: 64 << 10, ..NodeConfig::default() };
        let is_wrong = self.faults.get(&host) == Some(&LastingFault::WrongSecret);
        let secret = if is_wrong { new_secret() } else { self.secret.clone() };
        let peer = peer.map(|peer| self.world.machine(peer).address.to_string());

        let machine = self.world.machine(host);
        machine.kill();
        machine.power_up();
        machine.start(u64::MAX, |builder| {
            peer.into_iter().fold(builder.config(config).secret(secret), |builder, peer| builder.join(peer))
        });

        self.wait("a start ends", |site| site.world.machines().iter().all(|machine| !machine.is_starting()))?;
        self.world
            .machine(host)
            .start_error()
            .map_or(Ok(()), |why| Err(format!("machine {host} does not start: {why}")))
    }

    pub(super) fn must<T: Send + 'static, F>(
        &mut self,
        host: Host,
        what: &str,
        task: impl FnOnce(Node) -> F,
    ) -> Result<T, String>
    where
        F: Future<Output = Result<T, tabularaft::Error>> + Send + 'static,
    {
        self.run(host, what, task)?.map_err(|error| format!("{what} fails at machine {host}: {error}"))
    }

    pub(super) fn status(&mut self, host: Host) -> Result<ClusterStatus, String> {
        match self.run(
            host,
            "the status",
            |node| async move { node.administer(&AdminRequest::Status).await },
        )? {
            Ok(AdminReply::Status(status)) => Ok(*status),
            other => Err(format!("machine {host} gives no status: {other:?}")),
        }
    }

    pub(super) fn any_sound_member(&mut self) -> Host {
        let sound: Vec<Host> =
            self.members.iter().copied().filter(|host| !self.faults.contains_key(host)).collect();
        self.random.pick(&sound).copied().unwrap_or(0)
    }

    pub(super) fn host_named(&self, name: &NodeName) -> Host {
        self.world
            .machines()
            .iter()
            .position(|machine| machine.name == *name)
            .expect("each member has a machine")
    }

    pub(super) fn is_ready(&self, host: Host) -> bool {
        self.world.machines().get(host).and_then(|machine| machine.with_node(Node::is_ready)) == Some(true)
    }

    pub(super) fn are_all_ready(&self) -> bool {
        self.members.iter().all(|host| self.is_ready(*host))
    }

    pub(super) fn count(&mut self, what: &'static str) {
        *self.figures.entry(what).or_default() += 1;
    }
}

/// Its bytes change nothing in a run.
fn new_secret() -> Secret {
    Secret::generate().expect("the system has randomness")
}
