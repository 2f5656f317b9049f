//! What the nodes and their driver record. `docs/histories.md` describes each line.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// A millisecond in the unit of [`Line::time`].
pub(crate) const MS: u64 = 1_000_000;
/// The lock of the contenders.
pub(super) const LOCK: &str = "shared";
/// The name of the singleton, and the key of its lock in the history.
pub(super) const SINGLETON: &str = "singleton";
/// The only name that is not unique.
pub(super) const GROUP: &str = "group";

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Line {
    pub(super) time: u64,
    /// Each start of a node has a new number. The driver has 0.
    pub(super) process: u64,
    pub(super) key: String,
    #[serde(flatten)]
    pub(super) event: Event,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case")]
pub(super) enum Event {
    Register { node: String },
    Unregister,
    Lost,
    Holders { index: u64, nodes: BTreeSet<String> },
    Call { number: u64, r#type: Outcome },
    Run { number: u64, idempotent: bool },
    Repeated { below: u64, count: u64 },
    Grant { token: u64 },
    Held { token: u64 },
    FileWrite { token: u64 },
    Write { token: u64, version: u64 },
    Refused { token: u64 },
    PlainWrite { began: u64 },
    Offer,
    Satisfied,
    Fault,
    Done { id: u64, result: Result<u64, String> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Outcome {
    Ok,
    Fail,
    Info,
}

impl Line {
    pub(crate) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("a line is JSON") + "\n"
    }

    pub(super) fn is_grant(&self, lock: &str) -> bool {
        matches!(self.event, Event::Grant { .. }) && self.key == lock
    }

    pub(super) fn is_write(&self, lock: &str) -> bool {
        matches!(self.event, Event::Write { .. }) && self.key == lock
    }
}

/// How one process adds to the history.
#[derive(Clone)]
pub(crate) struct Recorder {
    pub(crate) process: u64,
    /// The same for all processes.
    pub(crate) clock: Arc<dyn Fn() -> u64 + Send + Sync>,
    /// Once it has returned, the line survives a kill.
    pub(crate) append: Arc<dyn Fn(Line) + Send + Sync>,
}

impl Recorder {
    pub(crate) fn now(&self) -> u64 {
        (self.clock)()
    }

    pub(super) fn record(&self, key: &str, event: Event) {
        self.record_at(self.now(), key, event);
    }

    pub(super) fn record_at(&self, time: u64, key: &str, event: Event) {
        (self.append)(Line { time, process: self.process, key: key.to_owned(), event });
    }
}
