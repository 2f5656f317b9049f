//! The lifecycle of a node over its incarnations: events for subscribers, and hooks that prepare or reject a
//! change.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_schema::{NodeId, TableName};
use tabularaft_store::{Incarnation, LogIndex};
use tokio::sync::broadcast;

use crate::events::AnyRecord;
use crate::progress::Progress;
use crate::runtime;
use crate::text::duration_text;

/// Why a node is about to stop its replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reason {
    /// It joins a cluster.
    Join,
    /// It leaves its cluster, or was removed from it.
    Leave,
    /// It rejoins its cluster under a new node id, as after a crash of its machine.
    Rejoin,
    /// The process ends.
    Shutdown,
}

/// One step of a node's lifecycle, in the order in which the steps happen.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Lifecycle {
    /// The peer is asked whether it would take this node. Nothing has been touched.
    Checking {
        /// The peer's address.
        peer: String,
    },
    /// The prepare hooks run. Nothing has been touched.
    Preparing(Reason),
    /// Local records were written to files.
    Exported(Vec<PathBuf>),
    /// The replica has stopped.
    Stopped,
    /// The local data was moved away.
    Retired,
    /// The cluster gave this node its new id.
    Admitted {
        /// The id.
        node: NodeId,
    },
    /// A table is being copied.
    Copying {
        /// The table.
        table: TableName,
        /// How far it is.
        progress: Progress,
    },
    /// All tables are copied; the node catches up with the log.
    CatchingUp,
    /// The change failed after the replica had stopped, and the former data is restored.
    RolledBack {
        /// Why it failed.
        why: String,
    },
    /// The node serves.
    Running {
        /// Its incarnation.
        incarnation: Incarnation,
    },
    /// Records that this node owns were deleted although it runs: the leader had no contact with it for
    /// `owner_grace_ms`. The application must rewrite those that are still valid. A node with a `history_bytes` of
    /// 0 sends no such event.
    OwnedRecordsDeleted {
        /// The deleted records, at most some hundred in one event.
        records: Vec<AnyRecord>,
        /// False, and no records: this node was away for so long that it cannot tell which records were deleted, if
        /// any.
        all_named: bool,
    },
    /// The node was informed that it is no longer a member.
    Removed {
        /// The log index of its removal.
        at: LogIndex,
    },
    /// The node was refused: it runs on a copy of another one's data, under the same name.
    Duplicate {
        /// Where the other one is.
        at: String,
    },
}

/// Hooks that run before the replica stops: the first error stops the change, and nothing was touched.
pub type PrepareHook = Arc<dyn Fn(Reason) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;
/// Hooks that run after the replica started again.
pub type RebootHook = Arc<dyn Fn(Reason) -> BoxFuture<'static, ()> + Send + Sync>;

/// How long one hook may take.
const HOOK_TIMEOUT: Duration = Duration::from_secs(10);
const EVENTS_KEPT: usize = 1_024;

/// The node's hooks in the order of their registration, and its event stream.
#[derive(Clone)]
pub(crate) struct LifecycleHub {
    pub(super) prepare: Vec<(String, PrepareHook)>,
    pub(super) reboot: Vec<(String, RebootHook)>,
    events: broadcast::Sender<Lifecycle>,
}

/// A prepare hook that objected or took too long.
pub(crate) struct HookFailed {
    pub(crate) hook: String,
    pub(crate) why: String,
}

impl LifecycleHub {
    pub(crate) fn new() -> Self {
        Self { prepare: Vec::new(), reboot: Vec::new(), events: broadcast::channel(EVENTS_KEPT).0 }
    }

    pub(crate) fn subscribe(&self) -> broadcast::Receiver<Lifecycle> {
        self.events.subscribe()
    }

    pub(crate) fn emit(&self, event: Lifecycle) {
        match &event {
            Lifecycle::Copying { .. } => {}
            Lifecycle::OwnedRecordsDeleted { records, all_named } => {
                tracing::warn!(
                    records = records.len(),
                    all_named,
                    "the leader had lost contact with this node and deleted records that it owns"
                );
            }
            event => tracing::info!(?event, "lifecycle"),
        }
        // It is no error if there are no subscribers.
        let _ = self.events.send(event);
    }

    pub(crate) async fn prepare(&self, reason: Reason) -> Result<(), HookFailed> {
        self.emit(Lifecycle::Preparing(reason));
        for (name, hook) in &self.prepare {
            let outcome = runtime::within(HOOK_TIMEOUT, hook(reason)).await;
            let why = match outcome {
                Some(Ok(())) => continue,
                Some(Err(why)) => why,
                None => format!("it did not end within {}", duration_text(HOOK_TIMEOUT)),
            };
            return Err(HookFailed { hook: name.clone(), why });
        }
        Ok(())
    }

    pub(crate) async fn rebooted(&self, reason: Reason) {
        for (name, hook) in &self.reboot {
            if runtime::within(HOOK_TIMEOUT, hook(reason)).await.is_none() {
                tracing::warn!(hook = %name, "a reboot hook did not end in time");
            }
        }
    }
}
