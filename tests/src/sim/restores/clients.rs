//! The application on one machine: it declares its table, and then writes for clients who keep old versions and tokens.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use parking_lot::Mutex;
use tabularaft::locks::FencingToken;
use tabularaft::{Node, TableError, WriteError};

use super::builds::Build;
use super::ledger::Ledger;
use super::program::{Declare, Write, WriteKind};
use crate::sim::clock::Clock;
use crate::sim::random::Random;

const RETRY: Duration = Duration::from_millis(50);
/// How long after its write a record with an end of its own ends.
const END_MS: u64 = 300;

/// What outlives all machines.
#[derive(Default)]
pub(super) struct Outside {
    pub(super) ledger: Ledger,
    pub(super) is_writing: bool,
    pub(super) unix_ms: u64,
    /// Keys with versions that the last audit did not find.
    pub(super) stale_versions: Vec<(u64, u64)>,
    /// Tokens that had a successor at the last audit.
    pub(super) stale_tokens: Vec<FencingToken>,
    /// The tokens that were granted since, and the last one of each lock.
    pub(super) recent_tokens: Vec<FencingToken>,
    pub(super) counts: BTreeMap<&'static str, u64>,
}

impl Outside {
    pub(super) fn count(&mut self, what: &'static str, times: u64) {
        *self.counts.entry(what).or_default() += times;
    }

    pub(super) fn retire_tokens(&mut self) {
        let ledger = &self.ledger;
        let replaced =
            self.recent_tokens.extract_if(.., |token| token.number() < ledger.fencing_number(token.lock()));
        self.stale_tokens.extend(replaced);
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Activity {
    Starting,
    Refused(String),
    Idle,
    Writing,
}

pub(super) struct Application {
    pub(super) build: Build,
    pub(super) activity: Arc<Mutex<Activity>>,
    pub(super) outside: Arc<Mutex<Outside>>,
    pub(super) clock: Clock,
    pub(super) random: Random,
}

impl Application {
    pub(super) async fn run(mut self, node: Node) {
        if let Err(refusal) = self.start(&node).await {
            *self.activity.lock() = Activity::Refused(refusal.to_string());
            return;
        }
        loop {
            *self.activity.lock() = Activity::Idle;
            tokio::time::sleep(Duration::from_millis(self.random.between(5, 60))).await;
            if self.outside.lock().is_writing {
                *self.activity.lock() = Activity::Writing;
                self.serve_a_client(&node).await;
            }
        }
    }

    async fn start(&self, node: &Node) -> Result<(), TableError> {
        while !node.is_ready() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        if self.build.has_cents {
            // If the migration is refused, the declaration must be refused too.
            drop(self.declare(node, Declare::Transform).await);
        }
        self.declare(node, Declare::Create).await
    }

    /// Tries until the answer is final.
    async fn declare(&self, node: &Node, how: Declare) -> Result<(), TableError> {
        loop {
            match self.build.program.declare(node, how).await {
                Err(TableError::Write(error)) if error.is_retryable() || is_unknown(&error) => {
                    tokio::time::sleep(RETRY).await;
                }
                outcome => return outcome,
            }
        }
    }

    async fn serve_a_client(&mut self, node: &Node) {
        let highest_id = self.outside.lock().ledger.ids.last().copied().unwrap_or(1);
        let key = highest_id.saturating_sub(self.random.below(20)).max(1);
        let version = self.random.pick(&self.outside.lock().stale_versions).copied();
        let token = self.random.pick(&self.outside.lock().stale_tokens).cloned();
        match (self.random.below(12), version, token) {
            (0 | 1, ..) => self.write(node, key, WriteKind::Insert).await,
            (2 | 3, ..) => self.write(node, key, WriteKind::Delete).await,
            (4 | 5, Some((key, version)), _) => self.write(node, key, WriteKind::Swap(version)).await,
            (6, _, Some(token)) => self.write(node, key, WriteKind::Fenced(token)).await,
            (7 | 8, ..) => self.take_lock(node).await,
            _ => self.place_order(node).await,
        }
    }

    async fn place_order(&mut self, node: &Node) {
        let Ok(sequence) = node.sequence("order").await else { return };
        let Ok(block) = sequence.reserve(self.random.between(1, 2) as u32).await else { return };
        for id in block.clone() {
            self.outside.lock().ledger.note_id(id);
        }
        self.write(node, block.start, WriteKind::Insert).await;
    }

    async fn take_lock(&mut self, node: &Node) {
        let name = format!("lock-{}", self.random.below(2));
        let floor = self.outside.lock().ledger.fencing_number(&name);
        let Ok(guard) = node.lock(&name).try_acquire().await else { return };
        self.outside.lock().ledger.note_grant(&name, guard.token().number(), floor);
        self.outside.lock().recent_tokens.push(guard.token().clone());
        guard.release().await;
    }

    async fn write(&self, node: &Node, key: u64, kind: WriteKind) {
        let floor = self.outside.lock().ledger.highest_version;
        let write = self.announce(key, kind);
        let outcome = self.build.program.write(node, write.clone()).await;

        let mut outside = self.outside.lock();
        let ledger = &mut outside.ledger;
        match (&outcome, &write.kind) {
            (Ok(_), WriteKind::Swap(_) | WriteKind::Fenced(_)) => {
                ledger.violate(format!("a write with a stale version or token was accepted: {write:?}"));
            }
            (Ok(version), WriteKind::Insert) => ledger.note_write(key, *version, write.stamp, floor),
            _ => {}
        }
        match outcome {
            Ok(_) => ledger.history.acknowledge(write.stamp, self.clock.now_ms()),
            Err(error) if is_unknown(&error) => {}
            Err(_) => ledger.history.reject(write.stamp),
        }
        let is_stale = matches!(write.kind, WriteKind::Swap(_) | WriteKind::Fenced(_));
        outside.count(if is_stale { "writes with a stale version or token" } else { "writes" }, 1);
    }

    /// Enters a write in the ledger before the write is sent, since its process may die.
    fn announce(&self, key: u64, kind: WriteKind) -> Write {
        let mut outside = self.outside.lock();
        let end_ms = key.is_multiple_of(3).then_some(outside.unix_ms + END_MS);
        let ledger = &mut outside.ledger;
        let stamp = ledger.next_request();
        let value = (!matches!(kind, WriteKind::Delete)).then_some(stamp);
        ledger.history.send(stamp, key, value, self.clock.now_ms());
        if let Some(end_ms) = end_ms {
            ledger.note_end(key, end_ms);
        }

        let end = end_ms.map(|end_ms| UNIX_EPOCH + Duration::from_millis(end_ms));
        Write { kind, key, stamp, amount: self.build.amount_of(stamp), end }
    }
}

fn is_unknown(error: &WriteError) -> bool {
    matches!(error, WriteError::Unknown { .. } | WriteError::Store(_))
}
