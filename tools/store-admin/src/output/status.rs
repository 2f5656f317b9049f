//! `cluster status` as text.

use std::fmt::Display;
use std::time::Duration;

use serde::Serialize;
use tabularaft::admin::{ClusterStatus, NodeRole, NodeStatus, NotReadyStatus, RecoveryStatus};
use tabularaft::schema::__private::LeanSort;

use super::{Columns, bytes, count, duration, escaped};

/// The status as lines and aligned columns.
pub(crate) fn status_text(status: &ClusterStatus) -> String {
    let mut text = head(status);
    if status.nodes.is_empty() {
        return text;
    }
    text.push('\n');
    text.push_str(&nodes(status).text());
    for node in &status.nodes {
        if let Some(note) = &node.note {
            text.push_str(&format!("note: {}: {}\n", node.name, escaped(note)));
        }
        for folder in &node.discarded {
            text.push_str(&format!(
                "note: {}: a join has discarded records, whose files are still in {}\n",
                node.name,
                escaped(folder)
            ));
        }
        for table in &node.emptied_by_rejoin {
            text.push_str(&format!(
                "note: {}: its rejoin has discarded the records of the ram table {table}, which has restarted empty unless \
                 another member had them\n",
                node.name
            ));
        }
        if let Some(view) = &node.oldest_view {
            let (name, at, age) = (&node.name, view.log_index, duration(Duration::from_millis(view.held_ms)));
            text.push_str(&format!(
                "note: {name}: its oldest view, of log index {at}, has been held for {age}\n"
            ));
        }
    }
    if status.nodes.iter().flat_map(|node| &node.secrets).any(|secrets| secrets.len() > 1) {
        for node in &status.nodes {
            let secrets =
                node.secrets.as_ref().map_or_else(|| "unknown".to_owned(), |secrets| secrets.join(" and "));
            text.push_str(&format!("note: {}: the secret is being rotated; it has {secrets}\n", node.name));
        }
    }
    let copies = copies(status);
    if !copies.is_empty() {
        text.push('\n');
        text.push_str(&copies.text());
    }
    text + &super::next_step::text(status)
}

fn head(status: &ClusterStatus) -> String {
    let leader = match &status.leader {
        Some(leader) => format!("{leader}, term {}, committed {}", status.term, status.committed),
        None => format!("none known, term {}, committed {}", status.term, status.committed),
    };
    let ready = match reason_not_ready(status) {
        None => "yes".into(),
        Some(reason) => format!("no: {reason}"),
    };
    let mut lines =
        Columns::new(["cluster", &format!("{}, schema version {}", status.cluster, status.schema_version)]);
    lines.row(["node".into(), format!("{}, version {}", status.node, status.version)]);
    lines.row(["leader".into(), leader]);
    lines.row(["ready".into(), ready]);
    let votes = status.nodes.iter().filter(|node| node.role == NodeRole::Voter).count();
    if status.nodes.iter().any(|node| node.name == status.node) {
        lines.row(["voters".into(), voters(votes, status.may_fail)]);
    }
    if let Some(level) = status.feature_level {
        lines.row(["level".into(), feature_level(level, status)]);
    }
    if let Some(age_ms) = status.last_backup_age_ms {
        lines.row(["backup".into(), format!("{} ago", duration(Duration::from_millis(age_ms)))]);
    }
    for warning in &status.coded_warnings {
        lines.row(["warning".into(), format!("{} [{}]", warning.text, warning.code)]);
    }
    if !status.removed.is_empty() {
        lines.row(["removed".into(), list(&status.removed)]);
    }
    for recovery in &status.recoveries {
        let RecoveryStatus { by, at_log_index, without, .. } = recovery;
        let left_out =
            if without.is_empty() { String::new() } else { format!(", without {}", list(without)) };
        let text = format!("by {by} at log index {at_log_index}{left_out}");
        lines.row(["recovered".into(), text]);
    }
    lines.text()
}

/// Why the node is not ready, and which nodes it waits for; `None` if it is ready.
pub fn reason_not_ready(status: &ClusterStatus) -> Option<String> {
    match &status.not_ready {
        None if status.ready => None,
        None => Some("it does not say why".into()),
        Some(reason) => Some(not_ready(reason)),
    }
}

fn feature_level(level: u32, status: &ClusterStatus) -> String {
    match status.nodes.iter().map(|node| node.feature_level_max).min().flatten() {
        Some(of_all) if of_all > level => {
            format!("{level}; `store-admin cluster upgrade` raises it to {of_all}")
        }
        _ => level.to_string(),
    }
}

fn voters(number: usize, may_fail: Option<u32>) -> String {
    match may_fail {
        Some(0) => format!("{number}, none may fail: writes would stop"),
        Some(more) => format!("{number}, {more} more may fail"),
        None => format!("{number}, too many of them do not answer or are not ready: writes have stopped"),
    }
}

fn not_ready(reason: &NotReadyStatus) -> String {
    let mut text = reason.why.clone();
    if reason.have < reason.need {
        text.push_str(&format!("; {} of the {} voters needed are here", reason.have, reason.need));
    }
    if !reason.missing.is_empty() {
        text.push_str(&format!("; waiting for {}", list(&reason.missing)));
    }
    if !reason.tables.is_empty() {
        text.push_str(&format!("; not served: {}", list(&reason.tables)));
    }
    text
}

fn nodes(status: &ClusterStatus) -> Columns {
    let heading = ["NODE", "ROLE", "STATE", "ID", "INCARNATION", "APPLIED", "LAG", "ADDRESS", "VERSION"];
    let mut columns = Columns::new(heading).right(&[3, 4, 5, 6]);
    for node in &status.nodes {
        columns.row([
            node_name(status, node),
            word(&node.role),
            word(&node.state),
            node.id.to_string(),
            known(node.incarnation != 0, node.incarnation),
            option(node.applied),
            node.lag.map_or_else(|| unknown_lag(node), |lag| lag.to_string()),
            node.address.clone(),
            node.version.clone().unwrap_or_else(|| "-".into()),
        ]);
    }
    columns
}

/// A star marks the leader.
fn node_name(status: &ClusterStatus, node: &NodeStatus) -> String {
    let mark = if status.leader.as_ref() == Some(&node.name) { " *" } else { "" };
    format!("{}{mark}", node.name)
}

fn copies(status: &ClusterStatus) -> Columns {
    let mut copies: Vec<_> = status.nodes.iter().flat_map(|node| &node.tables).collect();
    copies.lean_sort_by(|a, b| (&a.table, &a.node).cmp(&(&b.table, &b.node)));
    let mut columns = Columns::new(["TABLE", "NODE", "COPY", "STATE", "RECORDS", "BYTES"]).right(&[4, 5]);
    for copy in copies {
        columns.row([
            copy.table.to_string(),
            copy.node.to_string(),
            copy.mode.to_string(),
            word(&copy.state),
            copy.records.map_or_else(|| "-".into(), count),
            copy.bytes.map_or_else(|| "-".into(), bytes),
        ]);
    }
    columns
}

/// The word that `--json` uses for this value, so that people and programs read the same words.
pub fn word(value: &impl Serialize) -> String {
    match serde_json::to_value(value) {
        Ok(serde_json::Value::String(word)) => word,
        _ => "?".into(),
    }
}

pub(super) fn list(items: &[impl Display]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

/// For a running node an unknown lag is shown as unknown, not as 0.
fn unknown_lag(node: &NodeStatus) -> String {
    if node.applied.is_some() { "unknown".into() } else { "-".into() }
}

pub(super) fn option(value: Option<u64>) -> String {
    value.map_or_else(|| "-".into(), |value| value.to_string())
}

fn known(known: bool, value: u64) -> String {
    if known { value.to_string() } else { "-".into() }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::{Value, json};
    use tabularaft::admin::{CopyState, CopyStatus, NodeState};
    use tabularaft::schema::CopyMode;

    use super::*;

    fn node(name: &str, state: NodeState, applied: Option<u64>) -> Value {
        json!({
            "name": name, "id": 1, "address": "127.0.0.1:7100", "role": "voter", "state": state,
            "incarnation": u64::from(applied.is_some()), "applied": applied, "lag": applied.map(|_| 0), "tables": [],
            "version": applied.map(|_| "0.2.0"), "feature_level_max": applied.map(|_| 6),
        })
    }

    fn status() -> ClusterStatus {
        let status = json!({
            "cluster": "demo", "node": "n1@h", "version": "0.2.0", "leader": "n1@h", "term": 3, "committed": 42,
            "position": format!("0-0000-{:016x}-{:016x}-{:032x}", 42, 3, 7), "schema_version": 2, "ready": true,
            "nodes": [node("n1@h", NodeState::Running, Some(42)), node("n2@h", NodeState::Stopped, None)],
            "removed": [], "recoveries": [], "warnings": [], "may_fail": 0, "feature_level": 6,
        });
        serde_json::from_value(status).unwrap()
    }

    #[test]
    fn members_and_copies_are_listed_and_what_is_unknown_is_a_dash() {
        let mut status = status();
        status.nodes[0].tables.push(CopyStatus {
            table: "route".parse().unwrap(),
            node: "n1@h".parse().unwrap(),
            mode: CopyMode::Ram,
            state: CopyState::Ready,
            records: Some(1200),
            bytes: Some(2048),
            progress: None,
            index_builds: BTreeMap::new(),
        });
        let wanted = "\
cluster  demo, schema version 2
node     n1@h, version 0.2.0
leader   n1@h, term 3, committed 42
ready    yes
voters   2, none may fail: writes would stop
level    6

NODE    ROLE   STATE    ID  INCARNATION  APPLIED  LAG  ADDRESS         VERSION
n1@h *  voter  running   1            1       42    0  127.0.0.1:7100  0.2.0
n2@h    voter  stopped   1            -        -    -  127.0.0.1:7100  -

TABLE  NODE  COPY  STATE  RECORDS    BYTES
route  n1@h  ram   ready    1,200  2.0 KiB
";
        assert_eq!(status_text(&status), wanted);
    }

    #[test]
    fn a_node_that_is_not_ready_says_for_whom_it_waits() {
        let mut status = status();
        (status.leader, status.ready) = (None, false);
        status.not_ready = Some(NotReadyStatus {
            why: "no majority".into(),
            need: 2,
            have: 1,
            missing: vec!["n2@h".parse().unwrap(), "n3@h".parse().unwrap()],
            tables: vec!["route".parse().unwrap()],
        });
        let text = status_text(&status);
        let wanted = "ready    no: no majority; 1 of the 2 voters needed are here; waiting for n2@h, n3@h; not served: route\n";
        assert!(text.contains(wanted), "{text}");
        assert!(text.contains("leader   none known, term 3"), "{text}");
    }

    #[test]
    fn what_the_cluster_continued_without_stays_in_sight() {
        let recovery = RecoveryStatus {
            former_cluster_id: "7".into(),
            cluster_id: "9".into(),
            at_log_index: 120,
            at_unix_ms: 1,
            by: "n1@h".parse().unwrap(),
            without: vec!["n2@h".parse().unwrap(), "n3@h".parse().unwrap()],
        };
        let mut status = status();
        status.recoveries.push(recovery);
        let text = status_text(&status);
        assert!(text.contains("recovered  by n1@h at log index 120, without n2@h, n3@h\n"), "{text}");
    }

    #[test]
    fn the_json_document_has_stable_field_names() {
        let json = json!(status());
        let names: Vec<&String> = json.as_object().unwrap().keys().collect();
        let wanted = [
            "cluster",
            "node",
            "version",
            "leader",
            "term",
            "committed",
            "position",
            "schema_version",
            "ready",
            "not_ready",
            "nodes",
            "removed",
            "may_fail",
            "recoveries",
            "warnings",
            "feature_level",
            "on_few_disks",
            "last_backup_age_ms",
            "coded_warnings",
            "next_step",
        ];
        assert_eq!(names, wanted);
        assert_eq!(json["nodes"][0]["version"], "0.2.0");
        assert_eq!(json["nodes"][1]["state"], "stopped");
        assert_eq!(json["nodes"][1]["applied"], Value::Null);
    }
}
