//! TPC-B and the telecom workload. Each scene has tables of its own, which are checked after the last round.

use super::{ours, theirs, workload};
use crate::peers::Peer::{self, Inline, Mnesia, Tabularaft};
use crate::workload::{CallersOn, Contender, Group, Promise, Scene, Table};

/// Accounts of a branch where there is one, or ten.
const FEW: &[(&str, u64)] = &[("branches", 1), ("accounts", 100_000)];
const TEN: &[(&str, u64)] = &[("branches", 10), ("accounts", 10_000)];
/// Every transaction changes the same branch, and one of ten accounts.
const CONFLICT: &[(&str, u64)] = &[("branches", 1), ("accounts", 10)];
/// Transactions hardly ever meet.
const DISTRIBUTED: &[(&str, u64)] = &[("branches", 3_000), ("accounts", 10)];
const SUBSCRIBERS: u64 = 25_000;

/// The four configurations of TPC-B.
pub(super) fn tpcb(copy: &'static str) -> Vec<Scene> {
    let title = |ram, disc| if copy == "ram" { ram } else { disc };
    vec![
        bank(title("TPC-B, one node, ram: 1 driver", "TPC-B, one node, disc: 1 driver"), copy, 1, 1, FEW),
        bank(
            title("TPC-B, one node, ram: 10 drivers", "TPC-B, one node, disc: 10 drivers"),
            copy,
            1,
            10,
            TEN,
        ),
        bank(
            title(
                "TPC-B, three nodes, ram: conflict (1 branch, 30 drivers)",
                "TPC-B, three nodes, disc: conflict (1 branch, 30 drivers)",
            ),
            copy,
            3,
            10,
            CONFLICT,
        ),
        bank(
            title(
                "TPC-B, three nodes, ram: distributed (3000 branches, 30 drivers)",
                "TPC-B, three nodes, disc: distributed (3000 branches, 30 drivers)",
            ),
            copy,
            3,
            10,
            DISTRIBUTED,
        ),
    ]
}

fn bank(
    title: &'static str,
    copy: &'static str,
    nodes: usize,
    drivers: usize,
    fields: &'static [(&'static str, u64)],
) -> Scene {
    let queued = ours("tpcb", copy).into_iter().map(|own| own.form("for-update").remark("get_for_update"));
    let others = ours("tpcb", copy).into_iter().take(1).flat_map(|own| {
        [own.form("add").remark("add at the leader"), own.form("rmw").remark("get, tried again on conflict")]
    });
    let all = fields.iter().fold(workload("transactions", "tpcb", 0, drivers), |all, (name, value)| {
        all.with_field(name, *value)
    });
    Scene {
        title,
        group: Group::Tpcb,
        nodes,
        synced: copy == "disc",
        tables: vec![Table { name: "tpcb", copy, records: 0, fields, peers: peers(copy, nodes) }],
        callers_on: CallersOn::EveryNode,
        workloads: vec![
            all.against(queued)
                .against(others)
                .against(inline("tpcb", copy, nodes).map(|own| own.form("for-update")))
                .against(theirs("tpcb", copy)),
        ],
    }
}

/// The register on one node and on three.
pub(super) fn telecom(copy: &'static str) -> Vec<Scene> {
    let title = |ram, disc| if copy == "ram" { ram } else { disc };
    vec![
        register(title("Telecom T1 to T5, one node, ram", "Telecom T1 to T5, one node, disc"), copy, 1),
        register(title("Telecom T1 to T5, three nodes, ram", "Telecom T1 to T5, three nodes, disc"), copy, 3),
    ]
}

fn register(title: &'static str, copy: &'static str, nodes: usize) -> Scene {
    let generators = |callers| {
        workload(format!("transactions, {callers} generators per node"), "telecom", SUBSCRIBERS, callers)
            .against(ours("telecom", copy))
            .against(inline("telecom", copy, nodes))
            .against(theirs("telecom", copy))
    };
    let records = SUBSCRIBERS;
    Scene {
        title,
        group: Group::Telecom,
        nodes,
        synced: copy == "disc",
        tables: vec![Table { name: "telecom", copy, records, fields: &[], peers: peers(copy, nodes) }],
        callers_on: CallersOn::EveryNode,
        workloads: vec![generators(2), generators(16)],
    }
}

fn peers(copy: &str, nodes: usize) -> &'static [Peer] {
    if copy == "ram" && nodes == 1 { &[Tabularaft, Inline, Mnesia] } else { &[Tabularaft, Mnesia] }
}

fn inline(table: &'static str, copy: &str, nodes: usize) -> Option<Contender> {
    let contender = Contender::new(Inline, table, Promise::Written).remark("worker_threads(0)");
    peers(copy, nodes).contains(&Inline).then_some(contender)
}
