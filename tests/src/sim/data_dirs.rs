//! Data directories that are restored from a copy, copied to another machine, damaged, or without one of their files.

use std::collections::BTreeMap;
use std::path::Path;

use super::disk::{DiskCopy, Harm, SimDisk};
use super::fleet_state::FleetState;
use super::network::Host;

/// How long a node on copied data may take to find out that another one has its id.
const REFUSAL_MS: u64 = 3_000;
/// How long to wait for a moment in which all nodes have the same entries.
const QUIET_MS: u64 = 300;
const IDENTITY: &str = "/data/identity";
pub(super) const LOG: &str = "/data/log";
const CHECKPOINT: &str = "/data/tables.redb";
const RETIREMENT: &str = "/data/retirement";
pub(super) const REFUSED: &str = "second node on the same data that was refused";

/// What a data directory may lose, besides its identity file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Losable {
    LogFolder,
    ContentOfLogFolder,
    NewestSegment,
    NewestSegmentAndEnd,
    End,
    Checkpoint,
}

pub(super) const LOSABLE: [Losable; 6] = [
    Losable::LogFolder,
    Losable::ContentOfLogFolder,
    Losable::NewestSegment,
    Losable::NewestSegmentAndEnd,
    Losable::End,
    Losable::Checkpoint,
];

impl Losable {
    pub(super) fn remove_from(self, disk: &SimDisk) {
        let in_log = disk.paths_in(Path::new(LOG));
        let newest =
            in_log.iter().rfind(|path| path.extension().is_some_and(|ending| ending == "log")).cloned();
        let end = Path::new(LOG).join("end");
        let lost = match self {
            Self::LogFolder => vec![LOG.into()],
            Self::ContentOfLogFolder => in_log,
            Self::NewestSegment => Vec::from_iter(newest),
            Self::NewestSegmentAndEnd => newest.into_iter().chain([end]).collect(),
            Self::End => vec![end],
            Self::Checkpoint => vec![CHECKPOINT.into()],
        };
        lost.iter().for_each(|path| disk.lose(path));
    }
}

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
    /// all entries that this one has acknowledged: no node could detect an entry that a majority has lost
    /// (rare-failures.md, "When old files of one node go unnoticed").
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
    /// one of two voters, where only `recover` would help (failures.md, "A majority of the voters is lost").
    pub(super) fn lose_identity(&mut self, host: Host) {
        if self.voters().len() < 3 {
            return;
        }
        let machine = self.world.machine(host);
        machine.kill();
        machine.disk.lose(Path::new(IDENTITY));
    }

    /// Kills the process and deletes a part of its data directory.
    pub(super) fn lose_file(&mut self, host: Host, lost: Losable) {
        if self.can_be_rebuilt(host) {
            let machine = self.world.machine(host);
            machine.kill();
            lost.remove_from(&machine.disk);
        }
    }

    pub(super) fn damage_page(&mut self, host: Host) {
        if self.can_be_rebuilt(host) {
            self.world.machine(host).disk.damage_page(Path::new(CHECKPOINT));
        }
    }

    /// The other voters must be a majority (rare-failures.md, "If the peers have no quorum").
    /// A node that joins or leaves would start on its retired data instead.
    fn can_be_rebuilt(&mut self, host: Host) -> bool {
        self.voters().len() >= 3 && !self.world.machine(host).disk.has(Path::new(RETIREMENT))
    }

    /// Damage that no read has met may strike at any later time, together with that of another node.
    pub(super) fn replace_damaged_disk(&mut self, host: Host) {
        let machine = self.world.machine(host);
        if machine.disk.harm() == Some(Harm::DamagedPage) {
            machine.kill();
            machine.disk.wipe();
            self.restart(host);
        }
    }

    /// No node may run on a directory that has lost a file: it might vote without what it has acknowledged.
    pub(super) fn check_no_node_lacks_a_file(&self) -> Result<(), String> {
        let mut running = self.world.machines().iter().filter(|machine| machine.node().is_some());
        match running.find(|machine| machine.disk.harm() == Some(Harm::LostFile)) {
            Some(machine) => Err(format!("{} has started although a file is missing", machine.name)),
            None => Ok(()),
        }
    }

    /// Acts as an operator who reads why a node does not start, and has it rebuilt from its peers. A refusal that no
    /// fault explains is left alone, so that it fails the run.
    pub(super) fn rebuild_refused_node(&mut self, host: Host, why: &str) {
        let machine = self.world.machine(host);
        let refusal = match machine.start_error().and(machine.disk.harm()) {
            Some(Harm::LostFile) if why.contains("`identity` is missing") => {
                "start refused without an identity"
            }
            Some(Harm::LostFile) if why.contains("is missing") => "start refused for a missing file",
            Some(Harm::DamagedPage) if why.contains("is damaged") => "start refused for a damaged page",
            _ => return,
        };
        machine.disk.wipe();
        self.tally.count(refusal);
    }
}

/// How often the nodes have counted this event.
pub(super) fn counted(what: &str) -> u64 {
    super::marks::counted().get(what).copied().unwrap_or(0)
}
