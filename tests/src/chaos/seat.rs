//! A node of the fleet, and its address.

use super::process::Process;
use crate::network::namespaces::Machines;
use crate::network::reserved_port::ReservedPort;

/// A node, running or not.
pub(super) struct Seat {
    pub(super) name: String,
    pub(super) address: String,
    pub(super) process: Option<Process>,
    pub(super) is_member: bool,
    pub(super) is_paused: bool,
    /// Reserves the ports of a node without a network namespace of its own.
    ports: Vec<ReservedPort>,
}

impl Seat {
    pub(super) fn new(number: usize, on_machines: bool) -> Result<Self, String> {
        let (name, address) =
            (format!("n{}@chaos", number + 1), format!("{}:7100", Machines::address(number as u8)));
        let mut seat =
            Self { name, address, process: None, is_member: false, is_paused: false, ports: Vec::new() };
        if !on_machines {
            seat.move_away(on_machines)?;
        }
        Ok(seat)
    }

    /// Moves the node to another port from its next start on.
    pub(super) fn move_away(&mut self, on_machines: bool) -> Result<(), String> {
        if on_machines {
            let (host, port) = self.address.rsplit_once(':').ok_or("the address has no port")?;
            let port: u16 = port.parse().map_err(|_| "the address has no port")?;
            self.address = format!("{host}:{}", port + 1);
        } else {
            let port = ReservedPort::take().map_err(|error| error.to_string())?;
            self.address = port.address().to_string();
            self.ports.push(port);
        }
        Ok(())
    }
}
