//! Data directories that are restored from a copy, copied to another machine, or without their identity file.

use std::collections::BTreeMap;
use std::path::Path;

use super::disk::DiskCopy;
use super::fleet_state::FleetState;
use super::network::Host;

/// How long a node on copied data may take to find out that another one has its id.
const REFUSAL_MS: u64 = 3_000;
/// How long to wait for a moment in which all nodes have the same entries.
const QUIET_MS: u64 = 300;
const IDENTITY: &str = "/data/identity";
pub(super) const REFUSED: &str = "second node on the same data that was refused";

/// The backups of data directories.
#[derive(Debug, Default)]
pub(super) struct DataDirs {
    /// The last backup of each machine's files.
    copies: BTreeMap<Host, DiskCopy>,
}

impl FleetState {
    /// Takes a backup of the machine's files.
    pub(super) fn copy_data(&mut self, host: Host) {
        let copy = self.world.machine(host).disk.copy();
        self.data_dirs.copies.insert(host, copy);
    }

    /// Kills the process and restores the files of the last backup. This is only done while every other member has
    /// all entries that this one has acknowledged: no node could detect an entry that a majority has lost.
    pub(super) fn put_data_back(&mut self, host: Host) {
        let Some(copy) = self.data_dirs.copies.remove(&host) else { return };
        let deadline = self.world.now_ms() + QUIET_MS;
        while !self.others_have_all_of(host) {
            if self.world.now_ms() > deadline {
                return;
            }
            self.world.tick();
        }
        self.tally.count("data directory put back");
        let machine = self.world.machine(host);
        machine.kill();
        machine.disk.put_back(&copy);
    }

    fn others_have_all_of(&self, host: Host) -> bool {
        let situation = self.situation();
        let last =
            |host: Host| self.world.machines().get(host)?.node()?.standing().map(|standing| standing.last);
        let Some(own) = last(host) else { return false };
        situation.sound == situation.members
            && situation.members.iter().all(|other| last(*other) >= Some(own))
    }

    /// Another machine, which is no member, starts on a copy of a running node's data. It must be refused by name.
    pub(super) fn clone_data(&mut self, of: Host, on: Host) {
        let name = self.name(of);
        let copy = self.world.machine(of).disk.copy();
        // Two nodes with the same vote are unsafe until a member detects them, so all links are restored.
        self.world.network.wires().heal();
        self.world.network.wires().disturb(0, 0);
        let machine = self.world.machine(on);
        machine.kill();
        machine.disk.put_back(&copy);
        machine.name = name;
        let refused = counted(REFUSED);
        self.world.start(on, None);
        self.world.wait(REFUSAL_MS, |_| counted(REFUSED) > refused);
    }

    /// Deletes the copy, and gives its machine its own name again.
    pub(super) fn end_clone(&mut self, on: Host) {
        let machine = self.world.machine(on);
        machine.kill();
        machine.disk.wipe();
        machine.name = machine.own_name();
    }

    /// Kills the process and deletes its identity file: the member with its id never returns. This is not done to
    /// one of two voters, where only `recover` would help.
    pub(super) fn lose_identity(&mut self, host: Host) {
        if self.voters().len() < 3 {
            return;
        }
        let machine = self.world.machine(host);
        machine.kill();
        machine.disk.lose(Path::new(IDENTITY));
    }

    /// Acts as an operator who reads why a node does not start, and has it rebuilt from its peers.
    pub(super) fn rebuild_without_identity(&mut self, host: Host, why: &str) {
        if why.contains("`identity` is missing") {
            self.tally.count("start refused without an identity");
            self.world.machine(host).disk.wipe();
        }
    }
}

/// How often the nodes have counted this event.
pub(super) fn counted(what: &str) -> u64 {
    super::marks::counted().get(what).copied().unwrap_or(0)
}
