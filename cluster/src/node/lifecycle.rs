//! The lifecycle of a node over its incarnations: events for subscribers, and hooks that prepare or reject a
//! change.

use std::ops::RangeBounds;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::progress::Progress;
use tabularaft_engine::base::runtime::{self, Boxed};
use tabularaft_schema::{NodeId, NodeName, TableName};
use tabularaft_store::{Incarnation, LogIndex};
use tokio::sync::{broadcast, watch};

use super::reason::Reason;
use crate::node::any_record::AnyRecord;
use crate::node::journal::{EventKind, Journal};
use crate::node::shutdown_hooks::{HookFailed, ShutdownPhase, ShutdownPlan, run_hook};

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
    /// `owner_grace_ms`, or the node has begun a new incarnation, as after a rejoin or a compaction. The application must
    /// rewrite those that are still valid, and the node can write when the event comes. A new incarnation that reaches its
    /// leader sends the event before its reboot hooks run.
    OwnedRecordsDeleted {
        /// The deleted records, at most some hundred in one event.
        records: Vec<AnyRecord>,
        /// False, and no records: the node cannot tell which records were deleted, because it is a new incarnation, or because
        /// its history lacks the changes since it lost contact.
        all_named: bool,
    },
    /// The node was informed that it is no longer a member. Its hooks run next, with [`Reason::Leave`].
    Removed {
        /// The log index of its removal.
        at: LogIndex,
    },
    /// The node was refused: it runs on a copy of another one's data, under the same name.
    Duplicate {
        /// Where the other one is.
        at: String,
    },
    /// The application's services on this node must end: see [`DowningConfig`](crate::config::DowningConfig). Its hooks run next.
    Down {
        /// One sentence.
        why: String,
    },
    /// The node is no longer down.
    Resumed,
    /// A task that the node relies on has panicked, which is a bug of Tabularaft. Its work is not done until the node is
    /// restarted. The status of the node has a warning from now on.
    TaskFailed {
        /// Its name.
        task: String,
    },
    /// The node takes no more writes, because it runs on restored files whose history differs from the cluster's. Its hooks run
    /// next, with [`Reason::Leave`]. The node rejoins by itself only if it has acknowledged no write on these files.
    #[non_exhaustive]
    OldFiles {
        /// The node that has proven the other history.
        peer: NodeName,
    },
}

impl Lifecycle {
    pub(crate) fn unnamed_loss() -> Self {
        Self::OwnedRecordsDeleted { records: Vec::new(), all_named: false }
    }

    fn for_operator(&self) -> Option<String> {
        Some(match self {
            Self::Running { incarnation } => format!("this node runs as incarnation {incarnation}"),
            Self::RolledBack { why } => format!("a change of membership was undone: {why}"),
            Self::OwnedRecordsDeleted { .. } => {
                "the leader has deleted records that this node owns".to_owned()
            }
            Self::Removed { .. } => "this node was removed from the cluster".to_owned(),
            Self::Duplicate { at } => format!("a node at {at} runs on a copy of this node's data"),
            Self::OldFiles { peer } => format!("this node runs on old files: {peer} has another history"),
            Self::Down { why } => format!("the services of this node are down: {why}"),
            Self::Resumed => "the services of this node have resumed".to_owned(),
            Self::TaskFailed { task } => format!("the task `{task}` has panicked"),
            _ => return None,
        })
    }
}

/// Hooks that run before the replica stops: the first error stops the change, and nothing was touched.
pub(crate) type PrepareHook = Arc<dyn Fn(Reason) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;
/// Hooks that run after the replica started again.
pub(crate) type RebootHook = Arc<dyn Fn(Reason) -> BoxFuture<'static, ()> + Send + Sync>;

/// How long one hook may take.
const HOOK_TIMEOUT: Duration = Duration::from_secs(10);
const EVENTS_KEPT: usize = 1_024;

/// The node's hooks in the order of their registration, and its event stream.
#[derive(Clone)]
pub(crate) struct LifecycleHub {
    pub(crate) prepare: Vec<(String, PrepareHook)>,
    pub(crate) reboot: Vec<(String, RebootHook)>,
    events: broadcast::Sender<Lifecycle>,
    pub(crate) journal: Arc<Journal>,
    /// The table that a join is copying.
    pub(crate) copying: Arc<Mutex<Option<(TableName, Progress)>>>,
    pub(crate) shutdown: ShutdownPlan,
    /// Where the hooks run.
    pub(crate) application: Executor,
    services: Arc<Mutex<Services>>,
    /// The first phases of the shutdown hooks have begun, and the reboot hooks have not since.
    pub(crate) are_stopped: watch::Sender<bool>,
    /// True while reboot hooks run.
    pub(crate) is_rebooting: watch::Sender<bool>,
}

/// The state of the application's services.
#[derive(Default)]
struct Services {
    draining: bool,
    /// Why the node is down.
    down: Option<String>,
    /// The cluster has removed the node, whose copies therefore never change again.
    is_removed: bool,
}

impl LifecycleHub {
    pub(crate) fn new() -> Self {
        Self {
            prepare: Vec::new(),
            reboot: Vec::new(),
            events: broadcast::channel(EVENTS_KEPT).0,
            journal: Arc::default(),
            copying: Arc::default(),
            shutdown: ShutdownPlan::default(),
            application: Executor::default(),
            services: Arc::default(),
            are_stopped: watch::Sender::new(false),
            is_rebooting: watch::Sender::new(false),
        }
    }

    pub(crate) fn subscribe(&self) -> broadcast::Receiver<Lifecycle> {
        self.events.subscribe()
    }

    pub(crate) fn emit(&self, event: Lifecycle) {
        match &event {
            Lifecycle::Copying { .. } => {}
            Lifecycle::Down { why } => tracing::warn!(why, "this node is down"),
            Lifecycle::OwnedRecordsDeleted { records, all_named } => {
                tracing::warn!(
                    records = records.len(),
                    all_named,
                    "records that this node owns were deleted: the leader had lost contact with it, or it has begun a new incarnation"
                );
            }
            event => tracing::info!(?event, "lifecycle"),
        }
        *self.copying.lock() = match &event {
            Lifecycle::Copying { table, progress } => Some((table.clone(), *progress)),
            _ => None,
        };
        if let Some(what) = event.for_operator() {
            self.journal.note(EventKind::Node, what);
        }
        // It is no error if there are no subscribers.
        let _ = self.events.send(event);
    }

    pub(crate) async fn prepare(&self, reason: Reason) -> Result<(), HookFailed> {
        self.emit(Lifecycle::Preparing(reason));
        for (name, hook) in &self.prepare {
            self.run_prepare_hook(hook, reason)
                .await
                .map_err(|why| HookFailed { hook: name.clone(), why })?;
        }
        Ok(())
    }

    /// Runs the prepare hooks for a change that they cannot stop. An objection does not keep the later hooks from
    /// stopping their services.
    pub(crate) fn prepare_regardless(&self, reason: Reason) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            self.emit(Lifecycle::Preparing(reason));
            for (name, hook) in &self.prepare {
                if let Err(why) = self.run_prepare_hook(hook, reason).await {
                    tracing::warn!(hook = %name, why, ?reason, "a prepare hook objects to a change, which continues");
                }
            }
        })
    }

    async fn run_prepare_hook(&self, hook: &PrepareHook, reason: Reason) -> Result<(), String> {
        let hook = Arc::clone(hook);
        run_hook(&self.application, HOOK_TIMEOUT, async move { hook(reason).await }).await?
    }

    pub(crate) async fn run_shutdown_hooks(
        &self,
        phases: impl RangeBounds<ShutdownPhase>,
        reason: Reason,
    ) -> Vec<HookFailed> {
        self.shutdown.run(&self.application, phases, reason).await
    }

    pub(crate) fn has_shutdown_hooks(&self, phase: ShutdownPhase) -> bool {
        self.shutdown.has(phase)
    }

    /// Runs the first three phases of the shutdown hooks, unless they have run.
    pub(crate) async fn stop_services(&self, reason: Reason) -> Vec<HookFailed> {
        if self.are_stopped.send_replace(true) {
            return Vec::new();
        }
        let failed = self.run_shutdown_hooks(..=ShutdownPhase::HandOver, reason).await;
        // The reboot hooks follow later. A leave and a shutdown run the prepare hooks themselves.
        if matches!(reason, Reason::Drain | Reason::Down) {
            self.prepare_regardless(reason).await;
        }
        failed
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.services.lock().draining
    }

    /// Returns whether that is a change.
    pub(crate) fn set_draining(&self, draining: bool) -> bool {
        std::mem::replace(&mut self.services.lock().draining, draining) != draining
    }

    pub(crate) fn why_down(&self) -> Option<String> {
        self.services.lock().down.clone()
    }

    pub(crate) fn is_down(&self) -> bool {
        self.why_down().is_some()
    }

    pub(crate) async fn down(&self, why: String) {
        self.services.lock().down = Some(why.clone());
        self.emit(Lifecycle::Down { why });
        self.stop_services(Reason::Down).await;
    }

    pub(crate) async fn resume(&self) {
        self.services.lock().down = None;
        self.emit(Lifecycle::Resumed);
        self.run_reboot_hooks(Reason::Down).await;
    }

    pub(crate) fn set_removed(&self, is_removed: bool) {
        self.services.lock().is_removed = is_removed;
    }

    fn is_removed(&self) -> bool {
        self.services.lock().is_removed
    }

    /// The reboot hooks start the application's services, so they wait while the node drains, is down, or is removed.
    pub(crate) fn run_reboot_hooks(&self, reason: Reason) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            if self.is_draining() || self.is_down() || self.is_removed() {
                return;
            }
            self.are_stopped.send_replace(false);
            for (name, hook) in &self.reboot {
                self.is_rebooting.send_replace(true);
                let hook = Arc::clone(hook);
                if let Err(why) =
                    run_hook(&self.application, HOOK_TIMEOUT, async move { hook(reason).await }).await
                {
                    tracing::warn!(hook = %name, why, "a reboot hook has failed");
                }
            }
            self.is_rebooting.send_replace(false);
        })
    }
}
