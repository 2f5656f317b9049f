//! The comparison: every scene with its workloads and contenders.

use compare_lines::Line;
use compare_lines::content::{BAG_RECORDS, GROUP_RECORDS, MANY_KEYS, RANGE_RECORDS};

use crate::checkpoints::RATE;
use crate::figures::count;
use crate::peers::Peer;
use crate::peers::Peer::{Diskless, Etcd, Hiqlite, HiqliteInMemory, Mnesia, Tabularaft};
use crate::workload::{CallersOn, Contender, Group, Measure, Promise, Scene, Table, Workload};

mod classics;

/// How large the tables are.
#[derive(Debug, Clone, Copy)]
pub struct Sizes {
    /// Records of the tables that are read.
    pub read: u64,
    /// Records of the tables that are written to.
    pub written: u64,
}

/// Keys of the read-modify-write workload.
const HOT_KEYS: u64 = 100;
const CALLERS: [usize; 3] = [1, 16, 64];
/// So many callers write too, but only beside Mnesia and etcd, and with the default durability.
const MANY_CALLERS: usize = 1_024;

/// Everything, in the order in which it is run.
pub fn scenes(sizes: Sizes) -> Vec<Scene> {
    let mut all =
        vec![reads(sizes), ram_writes(sizes), disc_writes(sizes), checkpoints(sizes), clients(sizes)];
    for copy in ["ram", "disc"] {
        all.extend(classics::tpcb(copy));
        all.extend(classics::telecom(copy));
    }
    all
}

fn reads(sizes: Sizes) -> Scene {
    let table = |name, records, peers| Table { name, records, fields: &[], peers };
    Scene {
        subject: "Reads and a bag, one node",
        group: Group::Reads,
        nodes: 1,
        copy: "ram",
        callers_on: CallersOn::Leader,
        tables: vec![
            table("item", sizes.read, &[Tabularaft, Mnesia, Hiqlite]),
            table("ordered_item", sizes.read, &[Tabularaft, Mnesia]),
            table("prefix_item", sizes.read, &[Mnesia]),
            table("bag_item", sizes.written, &[Tabularaft, Mnesia]),
            table("indexed_item", sizes.written, &[Tabularaft, Mnesia]),
            table("item", sizes.written, &[Etcd]),
            table("ordered_item", sizes.written, &[Etcd]),
        ],
        workloads: single_reads(sizes).into_iter().chain(reads_of_several(sizes)).collect(),
    }
}

fn single_reads(sizes: Sizes) -> Vec<Workload> {
    let (own, mnesia) = (reader("item"), dirty("item").remark("`dirty_read`"));
    let hiqlite = Contender::new(Hiqlite, "item", Promise::Dirty).remark("cache");
    let floor = Contender::new(Tabularaft, "item", Promise::Dirty)
        .form("std")
        .remark("a `HashMap` of std, as the floor");
    vec![
        workload(format!("one of {} records, 1 thread", count(sizes.read as f64)), "read", sizes.read, 1)
            .against([own, borrowed("item"), floor, mnesia, hiqlite]),
        workload("one record, 2 threads", "read", sizes.read, 2).against([own, mnesia, hiqlite]),
        workload("one record, 16 callers", "read", sizes.written, 16)
            .against([own, Contender::new(Etcd, "item", Promise::View).remark("serializable get")]),
        workload("p99.9 of a read beside a writer", "read-beside-writer", sizes.read, 1)
            .by(Measure::Tail)
            .against([own, mnesia]),
        workload(format!("`get_many` of {MANY_KEYS}"), "read-many", sizes.read, 1)
            .of_records(MANY_KEYS as u64)
            .against([own, mnesia]),
    ]
}

fn reads_of_several(sizes: Sizes) -> Vec<Workload> {
    let (ordered, indexed, bag) = ("ordered_item", "indexed_item", "bag_item");
    vec![
        workload("range of 1,000", "range", sizes.read, 1).of_records(RANGE_RECORDS).against([
            reader(ordered),
            borrowed(ordered),
            dirty(ordered).remark("`dirty_next`"),
            dirty("prefix_item").form("prefix").remark("`dirty_select`"),
        ]),
        workload("range of 1,000, 16 callers", "range", sizes.written, 16).of_records(RANGE_RECORDS).against(
            [reader(ordered), Contender::new(Etcd, ordered, Promise::View).remark("serializable get")],
        ),
        workload("index: 10 records of a value", "index-read", sizes.written, 1)
            .of_records(GROUP_RECORDS)
            .against([reader(indexed), dirty(indexed).remark("`dirty_index_read`")]),
        workload("bag: 10 records of a key", "bag-read", sizes.written, 1).of_records(BAG_RECORDS).against([
            reader(bag),
            borrowed(bag),
            dirty(bag).remark("`dirty_read`"),
        ]),
        workload("bag: insert, 16 callers", "bag-insert", sizes.written, 16)
            .against(ours(bag, "ram"))
            .against(theirs(bag, "ram")),
    ]
}

fn reader(table: &'static str) -> Contender {
    Contender::new(Tabularaft, table, Promise::View)
}

fn borrowed(table: &'static str) -> Contender {
    reader(table).form("borrowed").remark("borrowed")
}

fn dirty(table: &'static str) -> Contender {
    Contender::new(Mnesia, table, Promise::Dirty)
}

/// Tabularaft's writers of a table in this copy mode, the default first.
fn ours(table: &'static str, copy: &str) -> Vec<Contender> {
    let promises: &[_] =
        if copy == "ram" { &[Promise::Written] } else { &[Promise::Synced, Promise::Written] };
    promises.iter().map(|promise| Contender::new(Tabularaft, table, *promise)).collect()
}

/// The same of Mnesia.
fn theirs(table: &'static str, copy: &str) -> Vec<Contender> {
    let transaction = |promise| Contender::new(Mnesia, table, promise).remark("transaction");
    match copy {
        "ram" => vec![transaction(Promise::Sent)],
        _ => vec![
            transaction(Promise::Buffered),
            transaction(Promise::SyncedHere).remark("transaction and sync_log"),
        ],
    }
}

fn ram_writes(sizes: Sizes) -> Scene {
    let hiqlite = [(Hiqlite, Promise::Written), (HiqliteInMemory, Promise::InMemory)]
        .map(|(peer, promise)| Contender::new(peer, "item", promise).remark("cache put"));
    let diskless = Contender::new(Diskless, "item", Promise::InMemory).remark("diskless");
    let writes = CALLERS.map(|callers| write(sizes, "ram", callers).against([diskless]).against(hiqlite));
    let forwarded = at_follower(&writes);
    let peers = &[Tabularaft, Diskless, Mnesia, Hiqlite, HiqliteInMemory];
    Scene {
        subject: "Writes, three nodes",
        group: Group::Writes,
        nodes: 3,
        copy: "ram",
        callers_on: CallersOn::Leader,
        tables: vec![Table { name: "item", records: sizes.written, fields: &[], peers }],
        workloads: writes
            .into_iter()
            .chain([write(sizes, "ram", MANY_CALLERS)])
            .chain(forwarded)
            .chain(CALLERS.map(|callers| modify("ram", callers)))
            .collect(),
    }
}

fn disc_writes(sizes: Sizes) -> Scene {
    let synced = |peer, table, remark| Contender::new(peer, table, Promise::Synced).remark(remark);
    let puts = [
        synced(Etcd, "item", "put"),
        synced(Hiqlite, "item", "cache put"),
        synced(Hiqlite, "sql_item", "SQL upsert"),
    ];
    let updates = [synced(Etcd, "item", "compare and swap"), synced(Hiqlite, "sql_item", "SQL update")];
    let writes = CALLERS.map(|callers| write(sizes, "disc", callers).against(puts));
    let forwarded = at_follower(&writes);
    let mut many = write(sizes, "disc", MANY_CALLERS).against([synced(Etcd, "item", "put")]);
    many.contenders.retain(|contender| contender.promise.is_synced());
    let table = |name, records, peers| Table { name, records, fields: &[], peers };
    Scene {
        subject: "Writes, three nodes",
        group: Group::Writes,
        nodes: 3,
        copy: "disc",
        callers_on: CallersOn::Leader,
        tables: vec![
            table("item", sizes.written, &[Tabularaft, Mnesia, Etcd]),
            table("sql_item", sizes.written / 10, &[Hiqlite]),
        ],
        workloads: writes
            .into_iter()
            .chain([many])
            .chain(forwarded)
            .chain(CALLERS.map(|callers| modify("disc", callers).against(updates)))
            .collect(),
    }
}

fn checkpoints(sizes: Sizes) -> Scene {
    let mnesia = Contender::new(Mnesia, "item", Promise::SyncedHere);
    let title = format!("p99.9 at {RATE} writes a second, {} records", count(sizes.written as f64));
    let writes = workload(title, "write-at-rate", sizes.written, 0).with_field("rate", RATE.into());
    let peers = &[Tabularaft, Mnesia, Etcd];
    Scene {
        subject: "Writes while checkpoints run, three nodes",
        group: Group::Checkpoints,
        nodes: 3,
        copy: "disc",
        callers_on: CallersOn::Leader,
        tables: vec![Table { name: "item", records: sizes.written, fields: &[], peers }],
        workloads: vec![writes.by(Measure::Tail).against([
            Contender::new(Tabularaft, "item", Promise::Synced),
            mnesia.remark("dumps"),
            mnesia.form("rewrite").remark("with rewrites"),
            Contender::new(Etcd, "item", Promise::Synced),
        ])],
    }
}

fn clients(sizes: Sizes) -> Scene {
    let peers = &[Peer::Client, Etcd];
    let of = |title, verb, promise| {
        of_callers(title, verb, sizes.written, 64)
            .against(peers.map(|peer| Contender::new(peer, "item", promise)))
    };
    Scene {
        subject: "A client, three nodes",
        group: Group::Clients,
        nodes: 3,
        copy: "disc",
        callers_on: CallersOn::Leader,
        tables: vec![Table { name: "item", records: sizes.written, fields: &[], peers }],
        workloads: vec![of("get", "read", Promise::View), of("synced put", "write", Promise::Synced)],
    }
}

fn write(sizes: Sizes, copy: &str, callers: usize) -> Workload {
    of_callers("write", "write", sizes.written, callers)
        .against(ours("item", copy))
        .against(theirs("item", copy))
}

/// The writes of 1 and of 16 callers once more, with the callers at a follower.
fn at_follower([lone, several, _]: &[Workload; 3]) -> [Workload; 2] {
    [lone, several].map(|at_leader| Workload {
        title: format!("{} at a follower", at_leader.title),
        callers_on: Some(CallersOn::Follower),
        ..at_leader.clone()
    })
}

/// Read-modify-write of random ones of few records, with each side's default durability.
fn modify(copy: &str, callers: usize) -> Workload {
    let forms = |own: Contender| {
        [
            own.form("for-update").remark("transaction, get_for_update").detail_if(callers == 16),
            own.form("swap").remark("compare and swap").detail_if(true),
        ]
    };
    of_callers("update", "rmw", HOT_KEYS, callers)
        .against(ours("item", copy).into_iter().take(1).flat_map(forms))
        .against(theirs("item", copy).into_iter().take(1))
}

/// A single caller is compared by its latency.
fn of_callers(title: &str, verb: &str, records: u64, callers: usize) -> Workload {
    match callers {
        1 => workload(format!("{title}, 1 caller"), verb, records, 1).by(Measure::Latency),
        MANY_CALLERS => workload(format!("{title}, 1,024 callers"), verb, records, callers),
        _ => workload(format!("{title}, {callers} callers"), verb, records, callers),
    }
}

pub(super) fn workload(title: impl Into<String>, verb: &str, records: u64, callers: usize) -> Workload {
    Workload {
        title: title.into(),
        measure: Measure::Rate,
        command: Line::new(verb).with("records", records).with("callers", callers),
        callers_on: None,
        records_per_call: 1.0,
        contenders: Vec::new(),
    }
}

impl Workload {
    pub(super) fn against(mut self, contenders: impl IntoIterator<Item = Contender>) -> Self {
        self.contenders.extend(contenders);
        self
    }

    fn by(self, measure: Measure) -> Self {
        Self { measure, ..self }
    }

    fn with_field(mut self, name: &str, value: u64) -> Self {
        self.command = self.command.with(name, value);
        self
    }

    fn of_records(self, records_per_call: u64) -> Self {
        Self { records_per_call: records_per_call as f64, ..self }
    }
}
