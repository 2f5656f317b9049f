//! Node processes with the tables `disc` and `ram`, and what can happen to their machines.

use std::fs;

use tabularaft::admin::{ClusterStatus, NodeRole};
use tabularaft::internal::store::{DataDir, Identity};
use tabularaft_processes::NodeProcess;

pub(super) struct Machine {
    pub(super) node: NodeProcess,
    pub(super) runs: bool,
    /// The member cannot return with its data.
    pub(super) is_lost: bool,
}

pub(super) struct Site {
    pub(super) machines: Vec<Machine>,
    pub(super) are_clients_stopped: bool,
    /// How many records each table should have.
    records: usize,
}

impl Machine {
    /// With the flags of its first start.
    pub(super) fn start(&mut self) {
        self.node.start();
        self.runs = true;
        if !self.is_lost {
            self.node.first_line();
        }
    }

    pub(super) fn stop(&mut self) {
        self.node.stop();
        self.runs = false;
    }

    fn kill(&mut self) {
        self.node.kill();
        self.runs = false;
    }

    /// The next start finds that the machine has booted since.
    fn cut_power(&mut self) {
        self.kill();
        let dir = DataDir::open(&self.node.data_dir).unwrap();
        let mut identity = Identity::load_held(&dir).unwrap().unwrap();
        identity.change(&dir, |identity| identity.boot_id = "an earlier boot".to_owned()).unwrap();
    }
}

impl Site {
    /// One letter for each node: `d` has a disk, `m` is diskless, `l` is a learner, and `h` holds only the table `disc`.
    pub(super) fn new(kinds: &str) -> Self {
        let mut site = Self { machines: Vec::new(), are_clients_stopped: false, records: 0 };
        kinds.chars().for_each(|kind| site.add(kind));

        // Only an operator gives diskless nodes a majority of the votes.
        if kinds == "dmm" {
            site.asked().await_text("cluster status", "add a node with a disk");
            site.asked().done("cluster promote n2@fleet");
        }
        let voters = if kinds == "dm" { 1 } else { kinds.matches(['d', 'm']).count() };
        site.asked().await_json("cluster status", |status: &ClusterStatus| {
            status.nodes.iter().filter(|node| node.role == NodeRole::Voter).count() == voters
        });
        for table in ["disc", "ram"] {
            site.asked().done(&format!("table create {table} --copy {table} --field id:u64 --key id"));
        }
        site.write();
        site
    }

    pub(super) fn add(&mut self, kind: char) {
        let mut node = NodeProcess::new(self.machines.len() + 1);
        node.config = format!("ram_grace_ms = 2000\nvoter = {}\n", kind != 'l');
        node.flags = match kind {
            'm' => vec!["--diskless".to_owned()],
            'h' => vec!["--hold-only=disc".to_owned()],
            _ => Vec::new(),
        };
        if !self.machines.is_empty() {
            node.flags.push(format!("--join={}", self.asked().address));
        }

        let mut machine = Machine { node, runs: false, is_lost: false };
        machine.start();
        self.machines.push(machine);
    }

    fn survivors(&self) -> impl Iterator<Item = &NodeProcess> {
        self.machines.iter().filter(|machine| machine.runs && !machine.is_lost).map(|machine| &machine.node)
    }

    pub(super) fn asked(&self) -> &NodeProcess {
        self.survivors().next().unwrap()
    }

    /// Adds a record to each table, and waits until all running nodes have applied both.
    pub(super) fn write(&mut self) {
        assert!(!self.are_clients_stopped, "the advice has left the clients stopped");

        self.records += 1;
        for table in ["ram", "disc"] {
            self.asked().until_done(&format!(r#"put {table} {{"id":{}}}"#, self.records));
        }
        self.survivors().for_each(|node| node.until_done(&format!("get disc {}", self.records)));
    }

    pub(super) fn assert_whole(&self, tables: &str) {
        for table in tables.split_whitespace() {
            assert_eq!(self.asked().done(&["dump", table]).lines().count(), self.records, "table {table}");
        }
    }

    /// An event is a verb and the numbers of its nodes.
    pub(super) fn suffer(&mut self, event: &str) {
        let Some((verb, numbers)) = event.split_once(' ') else { return self.write() };

        for number in numbers.split(' ') {
            let machine = &mut self.machines[number.parse::<usize>().unwrap() - 1];
            match verb {
                "start" => machine.start(),
                "stop" => machine.stop(),
                "kill" | "lose" | "wipe" => machine.kill(),
                "cut" => machine.cut_power(),
                "unlink" => fs::remove_file(machine.node.data_dir.join("log/00000001.log")).unwrap(),
                "ram" => drop(machine.node.done(&[
                    "copy-table",
                    "disc",
                    "--to",
                    &machine.node.name,
                    "--copy",
                    "ram",
                ])),
                _ => panic!("there is no event {verb}"),
            }
            if verb == "wipe" {
                machine.node.lose_disk();
            }
            machine.is_lost |= matches!(verb, "lose" | "wipe");
        }
    }
}
