//! Moves a running machine into the network of another world, without its connections.

use super::{Host, Listener, SimNetwork, Stage};

impl SimNetwork {
    /// The network in which a process dials and listens now.
    pub(in crate::sim) fn current(&self) -> &Self {
        self.successor.get().unwrap_or(self)
    }

    /// Lets the machine listen and dial in the other network. Its open connections stay here, where nothing is delivered.
    pub(in crate::sim) fn move_into(&self, other: &Self, host: Host) {
        assert!(self.successor.set(other.clone()).is_ok(), "only one machine of a world is moved");

        let mut wires = self.wires();
        for (address, listener) in std::mem::take(&mut wires.listeners) {
            if wires.addresses.get(&address) == Some(&host) {
                other.wires().listeners.insert(address, Listener::default());
                listener.waker.into_iter().for_each(std::task::Waker::wake);
            }
        }
    }

    /// Breaks the connections that a moved machine has left here.
    pub(in crate::sim) fn break_all(&self) {
        for end in self.wires().connections.values_mut().flatten() {
            end.become_and_wake(Stage::Broken);
        }
    }
}
