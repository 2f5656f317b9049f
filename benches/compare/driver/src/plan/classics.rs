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
    vec![
        bank("1 caller", copy, 1, 1, FEW),
        bank("10 callers", copy, 1, 10, TEN),
        bank("30 callers, 3,000 branches", copy, 3, 10, DISTRIBUTED),
        bank("30 callers, 1 branch", copy, 3, 10, CONFLICT),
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
        let own = own.detail_if(fields != CONFLICT);
        [own.form("add").remark("`add` at the leader"), own.form("rmw").remark("plain reads and retries")]
    });
    let all = fields
        .iter()
        .fold(workload(title, "tpcb", 0, drivers), |all, (name, value)| all.with_field(name, *value));
    Scene {
        subject: if nodes == 1 { "TPC-B, one node" } else { "TPC-B, three nodes" },
        copy,
        group: Group::Tpcb,
        nodes,
        tables: vec![Table { name: "tpcb", records: 0, fields, peers: peers(copy, nodes) }],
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
    vec![register("Telecom, one node", copy, 1), register("Telecom, three nodes", copy, 3)]
}

fn register(subject: &'static str, copy: &'static str, nodes: usize) -> Scene {
    let each = if nodes == 1 { "" } else { " each" };
    let generators = |callers| {
        workload(format!("{callers} callers{each}"), "telecom", SUBSCRIBERS, callers)
            .against(ours("telecom", copy))
            .against(inline("telecom", copy, nodes))
            .against(theirs("telecom", copy))
    };
    let records = SUBSCRIBERS;
    Scene {
        subject,
        copy,
        group: Group::Telecom,
        nodes,
        tables: vec![Table { name: "telecom", records, fields: &[], peers: peers(copy, nodes) }],
        callers_on: CallersOn::EveryNode,
        workloads: vec![generators(2), generators(16)],
    }
}

fn peers(copy: &str, nodes: usize) -> &'static [Peer] {
    if copy == "ram" && nodes == 1 { &[Tabularaft, Inline, Mnesia] } else { &[Tabularaft, Mnesia] }
}

fn inline(table: &'static str, copy: &str, nodes: usize) -> Option<Contender> {
    let contender = Contender::new(Inline, table, Promise::Written).remark("`worker_threads(0)`");
    peers(copy, nodes).contains(&Inline).then_some(contender)
}
