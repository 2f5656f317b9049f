//! Snapshots of a machine that include its memory.
//!
//! A process cannot be copied. But two worlds of one seed take the same course, so the machine of a world that has ended at some
//! moment is a snapshot of the same machine in a world that has continued.

use super::machine::Machine;
use super::network::{Host, SimNetwork};
use super::world::World;

/// A machine with its process and its disk, as of the end of its world.
pub struct MemorySnapshot(Machine);

/// The connections that a machine had at its snapshot. They carry nothing, and seem open until they are reset.
pub struct StaleConnections(SimNetwork);

impl World {
    /// Ends this world, and keeps one machine as it is.
    pub fn into_memory_snapshot(mut self, host: Host) -> MemorySnapshot {
        let placeholder = Machine::new(host, 0, &self.network);
        MemorySnapshot(std::mem::replace(self.machine(host), placeholder))
    }

    /// Cuts the power of the snapshot's machine, and lets the snapshot run in its place. This world must have had the same
    /// course up to the snapshot.
    pub fn return_to(&mut self, MemorySnapshot(mut snapshot): MemorySnapshot) -> StaleConnections {
        let host = snapshot.number;
        self.machine(host).lose_power();
        self.machine(host).power_up();

        let former = std::mem::replace(&mut snapshot.network, self.network.clone());
        former.move_into(&self.network, host);
        *self.machine(host) = snapshot;
        StaleConnections(former)
    }
}

impl StaleConnections {
    /// As the kernels of the peers do for connections that they have closed.
    pub fn reset(self) {
        self.0.break_all();
    }
}
