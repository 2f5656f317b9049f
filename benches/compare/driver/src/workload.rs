//! What is measured, in words that all peers understand.

use compare_lines::Line;

use crate::peers::{Peer, Store};

/// Some workloads on the same nodes and tables.
#[derive(Debug, Clone)]
pub struct Scene {
    /// What it is about, without the copy mode.
    pub subject: &'static str,
    /// `ram` or `disc`: how the peers keep their tables and their log, as far as they can be set so.
    pub copy: &'static str,
    /// Which word of `--only` chooses it.
    pub group: Group,
    /// How many nodes each peer has.
    pub nodes: usize,
    /// Tables that are created and filled first.
    pub tables: Vec<Table>,
    /// Which nodes have callers.
    pub callers_on: CallersOn,
    /// What is then run, in turns.
    pub workloads: Vec<Workload>,
}

impl Scene {
    /// The heading of its table.
    pub fn title(&self) -> String {
        format!("{}, {}", self.subject, self.copy)
    }

    /// Gives each of Tabularaft's contenders a twin on the other build, which need not have the commands for checkpoints.
    pub fn add_other_build(&mut self) {
        if self.group == Group::Checkpoints {
            return;
        }
        for workload in &mut self.workloads {
            let ours = workload.contenders.iter().filter(|contender| contender.peer.is_ours());
            let twins: Vec<_> = ours.map(|own| own.on_other_build()).collect();
            workload.contenders.extend(twins);
        }
    }
}

/// What a part of the comparison is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Group {
    /// Reads of a node's own copy.
    Reads,
    /// Single writes, and read-modify-write, on three nodes.
    Writes,
    /// The p99.9 of synced writes at a fixed rate, while checkpoints run.
    Checkpoints,
    /// Callers in a process of their own.
    Clients,
    /// The bank.
    Tpcb,
    /// The register of subscribers.
    Telecom,
    /// Copies, restarts and memory of a large table.
    Load,
}

/// Where callers are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallersOn {
    /// On the leader, where the peer has one.
    Leader,
    /// On one node that is not the leader.
    Follower,
    /// As many on each node.
    EveryNode,
}

/// A table of some peers.
#[derive(Debug, Clone)]
pub struct Table {
    /// Its name.
    pub name: &'static str,
    /// How many records it is filled with.
    pub records: u64,
    /// Further fields of the commands that are about it.
    pub fields: &'static [(&'static str, u64)],
    /// Who has it.
    pub peers: &'static [Peer],
}

/// One thing that is measured with every contender.
#[derive(Debug, Clone)]
pub struct Workload {
    /// How its row is called.
    pub title: String,
    /// What is compared.
    pub measure: Measure,
    /// Which nodes have callers, if not those of the scene.
    pub callers_on: Option<CallersOn>,
    /// The command without the contender's own fields.
    pub command: Line,
    /// Records that one call is about; rates are of records.
    pub records_per_call: f64,
    /// The systems that are measured.
    pub contenders: Vec<Contender>,
}

impl Workload {
    /// The command for one contender's run, whose callers have numbers from `first`.
    pub fn command_of(&self, contender: &Contender, seconds: f64, first: usize) -> Line {
        let command = self.command.clone().with("seconds", seconds).with("first", first);
        let command = command.with("table", contender.table);
        let mut command = command.with("syncs", contender.promise.is_synced());
        if !contender.peer.is_ours() {
            // A peer may need a millisecond for each caller until it has answered all of them once.
            command = command.with("warm-up-ms", self.command.text("callers").unwrap_or("0"));
        }
        if contender.form.is_empty() { command } else { command.with("form", contender.form) }
    }
}

/// What of the figures is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measure {
    /// Calls per second.
    Rate,
    /// The median time of a call.
    Latency,
    /// The time within which 999 of 1,000 calls end, in the place of the median.
    Tail,
    /// Seconds of something that is done once.
    Seconds,
    /// Bytes of memory.
    Bytes,
}

/// What a call has done when it returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Promise {
    /// The row is about no call.
    Nothing,
    /// It has read one consistent state of its node.
    View,
    /// It has read each record as it was at that moment.
    Dirty,
    /// The write is in the memory of its node, and sent to the others.
    Sent,
    /// The write is in the memory of a majority.
    InMemory,
    /// The write is handed to its node's log, which writes it later, and sent to the others.
    Buffered,
    /// The write is in the log files of a majority.
    Written,
    /// The write is synced on its node, and sent to the others.
    SyncedHere,
    /// The write is synced on a majority.
    Synced,
}

impl Promise {
    /// Whether the call has waited for a disk.
    pub fn is_synced(self) -> bool {
        matches!(self, Self::Synced | Self::SyncedHere)
    }

    /// How it is called in the tables.
    pub fn text(self) -> &'static str {
        match self {
            Self::Nothing => "",
            Self::View => "one consistent view",
            Self::Dirty => "no view",
            Self::Sent => "in its own memory",
            Self::InMemory => "in a majority's memory",
            Self::Buffered => "in its own log's buffer",
            Self::Written => "in a majority's log files",
            Self::SyncedHere => "synced on its own disk",
            Self::Synced => "synced on a majority",
        }
    }
}

/// A peer, and how it goes about the workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Contender {
    /// The peer.
    pub peer: Peer,
    /// The table it uses.
    pub table: &'static str,
    /// Which of its ways it is, where it has several; empty otherwise.
    pub form: &'static str,
    /// What a call of it promises.
    pub promise: Promise,
    /// What to know about the figure, in a few words.
    pub remark: &'static str,
    /// Whether it runs on the program of `--against`.
    pub is_other_build: bool,
    /// Whether the summary leaves it out.
    pub is_detail: bool,
}

impl Contender {
    /// This peer on this table.
    pub const fn new(peer: Peer, table: &'static str, promise: Promise) -> Self {
        Self { peer, table, form: "", promise, remark: "", is_other_build: false, is_detail: false }
    }

    /// In this way.
    pub const fn form(self, form: &'static str) -> Self {
        Self { form, ..self }
    }

    /// With this to know about it.
    pub const fn remark(self, remark: &'static str) -> Self {
        Self { remark, ..self }
    }

    /// Left out of the summary, if so.
    pub const fn detail_if(self, is_detail: bool) -> Self {
        Self { is_detail, ..self }
    }

    /// The same on the program of `--against`.
    pub const fn on_other_build(self) -> Self {
        Self { is_other_build: true, ..self }
    }

    /// The store whose cluster it runs on.
    pub fn store(&self) -> Store {
        Store { peer: self.peer, is_other_build: self.is_other_build }
    }

    /// Whether it is Tabularaft as this tree builds it.
    pub fn is_this_build(&self) -> bool {
        self.peer.is_ours() && !self.is_other_build
    }

    /// Whether the summary has a row for it.
    pub fn has_summary_row(&self) -> bool {
        self.is_this_build() && !self.is_detail
    }

    /// How it is called in the tables.
    pub fn label(&self) -> String {
        let store = self.store();
        if self.remark.is_empty() { store.to_string() } else { format!("{store}: {}", self.remark) }
    }
}
