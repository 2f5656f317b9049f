//! The events and the reports of all members, gathered by one of them.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::rpc::message::{Answer, Call};
use tabularaft_schema::__private::{LeanCollect, LeanSort};
use tabularaft_schema::NodeName;

use super::health::{self, Health};
use super::metrics::{self, Metrics};
use crate::node::journal::{Event, EventKind};
use crate::node::shared::NodeShared;

/// How long a member may take to answer.
const REPORT_MS: u64 = 1_000;
const GATHERED_EVENTS_MAX: usize = 1_000;

/// What one member says about itself, for a support case. It has no secret and no record.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeReport {
    /// Its health.
    pub health: Health,
    /// Its figures.
    pub metrics: Metrics,
    /// Its effective settings, with the keys of [`NodeConfig`](crate::NodeConfig).
    pub settings: serde_json::Value,
    /// Its last events, oldest first.
    pub events: Vec<Event>,
}

pub(crate) fn own(node: &NodeShared) -> NodeReport {
    let mut settings = serde_json::json!(node.config.effective());
    // A command line may hold a credential.
    if let Some(command) =
        settings.pointer_mut("/discovery/command/line").filter(|line| line.as_str() != Some(""))
    {
        *command = "(set)".into();
    }
    NodeReport {
        health: health::of(node),
        metrics: metrics::of(node),
        settings,
        events: node.lifecycle.journal.all(),
    }
}

pub(crate) fn as_answer(document: &impl Serialize) -> Answer {
    serde_json::to_string(document).map_or_else(|error| Answer::Failed(error.to_string()), Answer::Json)
}

/// `None` for a member that has not answered.
pub(crate) async fn of_all(node: &NodeShared) -> BTreeMap<NodeName, Option<NodeReport>> {
    let mut reports = ask_others(node, &Call::Report).await;
    reports.insert(node.name.clone(), Some(own(node)));
    reports
}

/// The newest events of this node, and the audit events of the members that answer; oldest first.
pub(crate) async fn events(node: &NodeShared) -> Vec<Event> {
    let mut events = node.lifecycle.journal.all();
    for (name, audits) in ask_others::<Vec<Event>>(node, &Call::AuditEvents).await {
        let missing = || {
            vec![Event::now(
                EventKind::Member,
                &format!("{name} does not answer, so the changes that were made through it are missing here"),
            )]
        };
        events.extend(
            audits
                .unwrap_or_else(missing)
                .into_iter()
                .map(|event| Event { node: Some(name.clone()), ..event }),
        );
    }
    events.lean_sort_by_key(|event| event.unix_ms);
    events.split_off(events.len().saturating_sub(GATHERED_EVENTS_MAX))
}

async fn ask_others<T: DeserializeOwned + Send>(
    node: &NodeShared,
    call: &Call,
) -> BTreeMap<NodeName, Option<T>> {
    let Some(replica) = &node.replica() else { return BTreeMap::new() };
    let others = replica.peers.members().into_iter().filter(|member| member.id != replica.node());
    let asked = others.map(|member| async move {
        match replica.peers.call_within(&member, call, REPORT_MS).await {
            Ok(Answer::Json(json)) => (member.name, serde_json::from_str(&json).ok()),
            _ => (member.name, None),
        }
    });
    join_all(asked).await.into_iter().lean_collect()
}
