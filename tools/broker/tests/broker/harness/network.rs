//! Machines for the brokers of one cluster. The test reaches each of them, whatever is cut between them.

use std::net::Ipv4Addr;

use tabularaft::Secret;
use tabularaft_tests::network::namespaces::Machines;
use tabularaft_tests::network::reserved_port::ReservedPort;
use tabularaft_tests::skipped_without;
use tempfile::TempDir;

use super::process::Machine;

/// For three brokers, and one that joins.
const MACHINES: u8 = 4;

pub(super) struct Network {
    pub(super) machines: Machines,
    for_clients: Vec<Ipv4Addr>,
    dir: TempDir,
    /// Its number makes the addresses unique on this host.
    _port: ReservedPort,
}

impl Network {
    pub(super) fn start() -> Option<Self> {
        let machines = Machines::start(MACHINES)
            .map_err(|why| skipped_without(&format!("network namespaces ({why})")))
            .ok()?;
        let (port, dir) = (ReservedPort::take().unwrap(), TempDir::new().unwrap());
        let for_clients = machines.connect_host(port.address().port()).unwrap();
        Secret::generate().unwrap().save_new(dir.path().join("secret")).unwrap();
        Some(Self { machines, for_clients, dir, _port: port })
    }

    pub(super) fn machine(&self, number: u8) -> Machine {
        Machine {
            runner: self.machines.runner(number).unwrap(),
            for_clients: self.for_clients[usize::from(number)],
            for_nodes: Machines::address(number),
            secret_file: Some(self.dir.path().join("secret")),
        }
    }
}
