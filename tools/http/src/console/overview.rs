//! The state of the whole cluster in one document, whose size does not grow with members times tables.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use serde::Serialize;
use serde_json::{Value, json};
use tabularaft::TableName;
use tabularaft::admin::{ClusterStatus, CopyState, CopyStatus, NodeState, NodeStatus, TokenRole};
use tabularaft::internal::gateway::Session;
use tabularaft::table::Progress;
use tokio::sync::Mutex;

use crate::problem::Answer;

/// The status asks every member, so all viewers share it for this long.
const FRESH_FOR: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
pub(super) struct Latest(Arc<Mutex<Option<(Instant, Value)>>>);

/// The copies of one table on the members that answer.
#[derive(Default, Serialize)]
struct Copies {
    ready: BTreeMap<String, u64>,
    pending: u64,
    /// What a copy is doing beside its service, and how far that is.
    work: Option<(String, Option<Progress>)>,
    records: u64,
    bytes: u64,
}

impl Latest {
    pub(super) async fn get(&self, caller: &Session) -> Answer {
        // The document may have been made for another caller.
        caller.require(TokenRole::Read, None)?;
        let mut latest = self.0.lock().await;
        if let Some((_, document)) = latest.as_ref().filter(|(at, _)| at.elapsed() < FRESH_FOR) {
            return Ok(Json(document.clone()));
        }
        let client = caller.client();
        let mut status = client.status().await?;
        let (level, sentence) = summary(&status);
        let mut copies = BTreeMap::<TableName, Copies>::new();
        for copy in status.nodes.iter_mut().flat_map(|node| std::mem::take(&mut node.tables)) {
            copies.entry(copy.table.clone()).or_default().add(&copy);
        }
        // A node in no cluster has neither tables nor members.
        let tables = client.tables().await.unwrap_or_default().into_iter().map(|table| {
            json!({ "name": table.name, "kind": table.kind, "wanted": table.nodes.len(), "copies": copies.remove(&table.name).unwrap_or_default() })
        });
        let document = json!({
            "level": level,
            "sentence": sentence,
            "status": status,
            "tables": tables.collect::<Value>(),
            "members": client.membership().await.map(|it| it.members).unwrap_or_default(),
            "reachability": client.reachability().await.unwrap_or_default(),
        });
        Ok(Json(latest.insert((Instant::now(), document)).1.clone()))
    }
}

impl Copies {
    fn add(&mut self, copy: &CopyStatus) {
        match copy.state {
            CopyState::Ready => *self.ready.entry(copy.mode.to_string()).or_default() += 1,
            _ => self.pending += 1,
        }
        let conversion = (copy.state == CopyState::Converting)
            .then(|| (format!("converting to {}", copy.mode), copy.progress));
        let build = copy
            .index_builds
            .iter()
            .next()
            .map(|(index, done)| (format!("building index {index}"), Some(*done)));
        let share = |(_, done): &(String, Option<Progress>)| done.map(|done| done.records);
        self.work = self.work.take().into_iter().chain(conversion).chain(build).min_by_key(share);
        self.records = self.records.max(copy.records.unwrap_or(0));
        self.bytes = self.bytes.max(copy.bytes.unwrap_or(0));
    }
}

/// `good`, `busy`, `warn` or `bad`, and how the cluster is.
fn summary(status: &ClusterStatus) -> (&'static str, String) {
    let (Some(may_fail), Some(_)) = (status.may_fail, &status.leader) else {
        return ("bad", without_leader(status));
    };
    let all = status.nodes.len();
    let running = status.nodes.iter().filter(|node| serves(node)).count();
    let serve = match (running, all) {
        (1, 1) => "The only member serves".to_owned(),
        _ if running == all => format!("All {all} members serve"),
        (1, _) => format!("1 of {all} members serves"),
        _ => format!("{running} of {all} members serve"),
    };
    let copying: Vec<_> = status.nodes.iter().filter(|node| is_copying(node)).collect();
    let copies = match copying.as_slice() {
        [] => String::new(),
        [node] => format!(", {} is copying tables", node.name),
        many => format!(", {} are copying tables", many.len()),
    };
    let margin = match may_fail {
        0 => "the loss of a voter would stop writes".to_owned(),
        1 => "one voter may fail".to_owned(),
        more => format!("{more} voters may fail"),
    };
    // A join and a copy end by themselves.
    let needs_attention =
        |node: &NodeStatus| !serves(node) && !is_copying(node) && node.state != NodeState::Joining;
    let level = match status.nodes.iter().any(needs_attention) || !status.warnings.is_empty() {
        true => "warn",
        false if copying.is_empty() => "good",
        false => "busy",
    };
    (level, format!("{serve}{copies}, and {margin}."))
}

/// Whether the member is ready. A member whose report is missing names no problem, so the tables count too.
fn serves(node: &NodeStatus) -> bool {
    node.applied.is_some() && node.tables.iter().all(|copy| copy.state.is_served()) && node.problem.is_none()
}

/// Whether a transfer runs. A table that only waits for its records may wait for an operator.
fn is_copying(node: &NodeStatus) -> bool {
    !node.copying.is_empty()
}

fn without_leader(status: &ClusterStatus) -> String {
    match &status.not_ready {
        _ if status.nodes.is_empty() => "This node is in no cluster yet.".to_owned(),
        Some(it) if it.have < it.need => {
            format!("No quorum: writes need {} voters, and this node reaches {}.", it.need, it.have)
        }
        _ => "This node has no leader with a quorum, so its writes wait.".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(copy_state: &str, problem: Option<&str>) -> NodeStatus {
        let copy = json!({ "table": "word", "node": "n1@host", "mode": "ram", "state": copy_state });
        let member = json!({
            "name": "n1@host", "id": 1, "address": "", "role": "voter", "state": "running",
            "incarnation": 1, "applied": 9, "tables": [copy], "problem": problem,
        });
        serde_json::from_value(member).unwrap()
    }

    #[test]
    fn a_member_whose_table_only_waits_neither_serves_nor_copies() {
        let stopped = Some("this node was stopped for its old files");

        assert!(serves(&member("ready", None)));
        assert!(!serves(&member("ready", stopped)));
        assert!(!serves(&member("loading", stopped)) && !is_copying(&member("loading", stopped)));
    }
}
