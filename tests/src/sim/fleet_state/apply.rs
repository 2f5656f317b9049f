//! The faults that need to know the members of the cluster.

use tabularaft::internal::simulation::{self, NodeFault};
use tabularaft::{CopyMode, LocalData, Node, RemoveOptions, TableDef, TableName};

use super::FleetState;
use crate::sim::fault::Fault;
use crate::sim::network::Host;
use crate::sim::polled::polled;

/// Changes of how a node holds a table.
const COPIES: [(&str, CopyMode); 6] = [
    ("disc_word", CopyMode::DiscOnly),
    ("disc_word", CopyMode::Disc),
    ("disc_only_word", CopyMode::Disc),
    ("disc_only_word", CopyMode::DiscOnly),
    ("disc_count", CopyMode::DiscOnly),
    ("disc_event", CopyMode::DiscOnly),
];

impl FleetState {
    /// Applies a fault, if that is possible.
    pub(in crate::sim) fn apply(&mut self, fault: &Fault) {
        self.learn();
        self.note(&format!("{fault:?}"));
        if let Some(kind) = fault.kind() {
            self.tally.count(kind);
        }
        match fault {
            Fault::Restart(host) => self.restart(*host),
            Fault::Move(host) => self.move_away(*host),
            Fault::Misadvertise(host) => self.misadvertise(*host),
            Fault::Readvertise(host) => self.readvertise(*host),
            Fault::Depose => self.depose(),
            Fault::Starve(host) => self.inject_node_fault(NodeFault::Starved, *host),
            Fault::Feed => simulation::clear(NodeFault::Starved),
            Fault::Forget(host) => self.inject_node_fault(NodeFault::LosesRecords, *host),
            Fault::Remember => simulation::clear(NodeFault::LosesRecords),
            Fault::Join(host) => self.join(*host),
            Fault::Leave(host) => self.leave(*host),
            Fault::Remove(host) => self.remove(*host),
            Fault::Table(number) => self.change_table(*number),
            Fault::Copy(host, number) => self.change_copy(*host, *number),
            Fault::Blackout => self.blackout(),
            Fault::BlackoutOfVoters => self.blackout_of_voters(),
            // The run applies it to its clients.
            Fault::RamWritesOnly => {}
            Fault::CopyData(host) => self.copy_data(*host),
            Fault::PutDataBack(host) => self.put_data_back(*host),
            Fault::CloneData { of, on } => self.clone_data(*of, *on),
            Fault::EndClone(on) => self.end_clone(*on),
            Fault::LoseIdentity(host) => self.lose_identity(*host),
            Fault::LoseFile(host, lost) => self.lose_file(*host, *lost),
            Fault::DamagePage(host) => self.damage_page(*host),
            Fault::ReplaceDamagedDisk(host) => self.replace_damaged_disk(*host),
            Fault::KillAll => self.kill_all(),
            Fault::HangReads(host) => self.hang_reads(*host),
            Fault::EndHungReads => self.end_hung_reads(),
            Fault::EndSequencer(host) => self.inject_node_fault(NodeFault::SequencerEnds, *host),
            _ => self.world.apply_untraced(fault),
        }
        self.count_ram_copies();
    }

    pub(in crate::sim) fn restart(&mut self, host: Host) {
        let others = || self.known.members.iter().copied().filter(|peer| *peer != host);
        // The only member gets no peer: it would give up its cluster for that of the peer.
        let peer = others().find(|peer| self.is_there(*peer)).or_else(|| others().next());
        let machine = self.world.machine(host);
        machine.disk.keep_power();
        machine.power_up();
        if !machine.has_process() {
            self.world.start(host, peer);
        }
    }

    fn inject_node_fault(&self, fault: NodeFault, host: Host) {
        if let Some(standing) = self.node(host).and_then(Node::standing) {
            simulation::inject(fault, standing.node);
        }
    }

    pub(super) fn join(&mut self, host: Host) {
        // Other nodes may be waiting for a table copy on this very machine, so that none is healthy: then any
        // member will do.
        let peer =
            self.sound().or_else(|| self.situation().members.into_iter().find(|peer| self.is_there(*peer)));
        let Some(peer) = peer.filter(|peer| *peer != host) else { return };
        if !self.world.machine(host).has_process() {
            return self.world.start(host, Some(peer));
        }
        let (address, polls) = (self.world.machine(peer).address.to_string(), self.patience());
        let joining = self.world.machine(host).spawn(move |node| async move {
            polled(node.join_with(&address, LocalData::Discard), polls).await
        });
        drop(joining);
    }

    /// After how many polls the caller drops its request for a membership change.
    fn patience(&mut self) -> u64 {
        if !self.random.once_in(3) {
            return u64::MAX;
        }
        self.tally.count("change of the members whose caller went away");
        self.random.between(1, 12)
    }

    fn remove(&mut self, host: Host) {
        let Some(by) = self.sound().filter(|by| *by != host) else { return };
        self.copy_modes.forget(host);
        let (name, force, polls) = (self.name(host), self.random.once_in(2), self.patience());
        let options = RemoveOptions { live: true, force };
        let removing = self
            .world
            .machine(by)
            .spawn(move |node| async move { polled(node.remove(&name, options), polls).await });
        drop(removing);
    }

    fn change_table(&mut self, number: u64) {
        let Some(by) = self.sound() else { return };
        let name = format!("extra_{number}");
        let exists = self
            .node(by)
            .and_then(Node::store_view)
            .is_some_and(|view| view.tables().any(|copy| copy.def().name.as_str() == name));
        let changing = self.world.machine(by).spawn(move |node| async move {
            if exists {
                let name: TableName = name.parse().expect("it is a name");
                drop(node.drop_table(&name).await);
            } else {
                drop(node.create(extra_table(&name)).await);
            }
        });
        drop(changing);
    }

    fn change_copy(&mut self, host: Host, number: u64) {
        let Some(by) = self.sound() else { return };
        let Some((table, mode)) = COPIES.get(number as usize).copied() else { return };
        let (to, modes) = (self.name(host), self.copy_modes.clone());
        if self.world.machine(host).own_name() != to {
            // It runs on a copy of another node's data, under that one's name.
            return;
        }
        modes.begin(host, table);
        let changing = self.world.machine(by).spawn(move |node| async move {
            let name: TableName = table.parse().expect("it is a name");
            if node.copy_table(&name, &to, mode).await.is_ok() {
                modes.end(host, table, mode);
            }
        });
        drop(changing);
    }

    fn move_away(&mut self, host: Host) {
        self.world.machine(host).kill();
        self.world.machine(host).move_away();
    }

    fn misadvertise(&mut self, host: Host) {
        self.world.machine(host).kill();
        self.world.machine(host).misadvertise();
    }

    fn readvertise(&mut self, host: Host) {
        if self.world.machine(host).misadvertised.take().is_some() {
            self.world.machine(host).kill();
            self.restart(host);
        }
    }

    pub(super) fn leave(&mut self, host: Host) {
        self.copy_modes.forget(host);
        let polls = self.patience();
        let leaving =
            self.world.machine(host).spawn(move |node| async move { polled(node.leave(), polls).await });
        drop(leaving);
    }

    fn hang_reads(&mut self, host: Host) {
        self.hung_reads.insert(host);
        self.inject_node_fault(NodeFault::ReadsHang, host);
    }

    fn end_hung_reads(&mut self) {
        self.hung_reads.clear();
        simulation::clear(NodeFault::ReadsHang);
    }

    fn depose(&mut self) {
        if let Some(leader) = self.leader() {
            self.world.partition(&[leader]);
        }
    }

    fn blackout(&mut self) {
        for host in 0..self.world.machines().len() {
            self.world.machine(host).lose_power();
        }
        self.ledger.note_death_of_all();
    }

    fn blackout_of_voters(&mut self) {
        for host in 0..self.world.machines().len() {
            if !self.world.learners.contains(&host) {
                self.world.machine(host).lose_power();
            }
        }
        // The learners keep their copies of ram tables, with entries that the voters have lost.
        self.ledger.lose_ram();
    }

    fn kill_all(&mut self) {
        for host in 0..self.world.machines().len() {
            self.world.machine(host).kill();
        }
        self.ledger.note_death_of_all();
    }
}

fn extra_table(name: &str) -> TableDef {
    use tabularaft::schema::FieldType;
    let builder = TableDef::builder(name).expect("it is a name");
    builder.field("id", FieldType::U64).key("id").build().expect("a table with one field")
}
