//! The application's hooks for drain and shutdown, and their order.

use std::collections::BTreeSet;
use std::ops::RangeBounds;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tabularaft_engine::base::concurrent::join_all;
use tabularaft_engine::base::debug::impl_debug;
use tabularaft_engine::base::executor::Executor;
use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::duration_text;

use crate::node::reason::Reason;

const TIMEOUT_DEFAULT: Duration = Duration::from_secs(5);

/// The phases of a shutdown, in order. A drain, a leave and being downed run the first three; a later shutdown does
/// not repeat them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ShutdownPhase {
    /// Take no new work.
    StopAccepting,
    /// Finish the work that is under way.
    FinishWork,
    /// Give other nodes what this one is responsible for.
    HandOver,
    /// The last phase that can write to tables. After it the node leaves its cluster, or stays a member that is down.
    Leave,
    /// Flush the application's own state. Tables can still be read.
    Flush,
    /// The store is closed.
    Close,
}

/// Work of the application in one phase of a shutdown. The hooks of a phase run concurrently, unless one is
/// [`after`](Self::after) another. A hook that fails, panics or is late is reported, and the shutdown continues.
///
/// The hooks also run when a start fails, since a failed join has run the reboot hooks.
///
/// No hook may wait for a drain, a shutdown or a membership change of its node: these wait for the hook.
///
/// The [guide](crate::guide::drain) has an example.
#[derive(Clone)]
#[must_use]
pub struct ShutdownHook {
    name: String,
    phase: ShutdownPhase,
    after: Vec<String>,
    timeout: Duration,
    run: Arc<dyn Fn(Reason) -> BoxFuture<'static, Result<(), String>> + Send + Sync>,
}

impl_debug!(ShutdownHook, name);

/// A hook that returned an error or took too long.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookFailed {
    /// Its name.
    pub hook: String,
    /// What happened.
    pub why: String,
}

impl ShutdownHook {
    /// A hook with a name that no other one has, and a deadline of 5 s.
    pub fn new<F>(
        name: impl Into<String>,
        phase: ShutdownPhase,
        run: impl Fn(Reason) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = Result<(), String>> + Send + 'static,
    {
        let run = Arc::new(move |reason| run(reason).boxed());
        Self { name: name.into(), phase, after: Vec::new(), timeout: TIMEOUT_DEFAULT, run }
    }

    /// It begins when that hook has ended. The node does not start unless that is in the same or an earlier phase.
    pub fn after(mut self, hook: impl Into<String>) -> Self {
        self.after.push(hook.into());
        self
    }

    /// After this time its future is dropped.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    async fn run(&self, application: &Executor, reason: Reason) -> Option<HookFailed> {
        let run = Arc::clone(&self.run);
        let why = run_hook(application, self.timeout, async move { run(reason).await })
            .await
            .and_then(|ended| ended)
            .err()?;
        tracing::warn!(hook = self.name, why, "a shutdown hook has failed");
        Some(HookFailed { hook: self.name.clone(), why })
    }
}

/// Runs code of the application on the application's runtime. The node neither shares its panic, nor waits for it beyond the
/// timeout, even if it blocks. It is aborted then, and when this future is dropped.
pub(crate) async fn run_hook<T: Send + 'static>(
    application: &Executor,
    timeout: Duration,
    hook: impl Future<Output = T> + Send + 'static,
) -> Result<T, String> {
    match runtime::within(timeout, application.spawn_owned(hook)).await {
        Some(ended) => ended.map_err(|error| {
            if error.is_panic() { "it panicked" } else { "its runtime has ended" }.to_owned()
        }),
        None => Err(format!("it did not end within {}", duration_text(timeout))),
    }
}

/// The hooks in batches: each batch begins when the one before has ended.
#[derive(Clone, Default)]
pub(crate) struct ShutdownPlan(Vec<Vec<ShutdownHook>>);

impl ShutdownPlan {
    pub(crate) fn new(mut hooks: Vec<ShutdownHook>) -> Result<Self, String> {
        let (mut batches, mut planned) = (Vec::new(), BTreeSet::new());
        while let Some(first) = hooks.iter().min_by_key(|hook| hook.phase).cloned() {
            let is_due = |hook: &mut ShutdownHook| {
                hook.phase == first.phase && hook.after.iter().all(|name| planned.contains(name))
            };
            let batch: Vec<ShutdownHook> = hooks.extract_if(.., is_due).collect();
            if batch.is_empty() {
                return Err(format!(
                    "shutdown hook {} cannot run after {}: name only hooks of the same or an earlier phase, without a cycle",
                    first.name,
                    first.after.join(", ")
                ));
            }
            if let Some(twice) = batch.iter().find(|hook| !planned.insert(hook.name.clone())) {
                return Err(format!("two shutdown hooks are named {}; rename one of them", twice.name));
            }
            batches.push(batch);
        }
        Ok(Self(batches))
    }

    pub(crate) fn has(&self, phase: ShutdownPhase) -> bool {
        self.0.iter().flatten().any(|hook| hook.phase == phase)
    }

    pub(crate) async fn run(
        &self,
        application: &Executor,
        phases: impl RangeBounds<ShutdownPhase>,
        reason: Reason,
    ) -> Vec<HookFailed> {
        let mut failed = Vec::new();
        for batch in &self.0 {
            let due: Vec<_> = batch
                .iter()
                .filter(|hook| phases.contains(&hook.phase))
                .map(|hook| hook.run(application, reason))
                .collect();
            failed.extend(join_all(due).await.into_iter().flatten());
        }
        failed
    }
}

#[cfg(test)]
mod tests {
    use super::ShutdownPhase::{Close, Flush};
    use super::*;

    #[test]
    fn an_order_that_cannot_be_kept_is_refused() {
        let hook = |name, phase| ShutdownHook::new(name, phase, |_| async { Ok(()) });
        for (hooks, expected) in [
            (vec![hook("a", Flush).after("b")], "a cannot run after b"),
            (vec![hook("a", Flush).after("b"), hook("b", Close)], "a cannot run after b"),
            (vec![hook("a", Flush).after("b"), hook("b", Flush).after("a")], "a cannot run after b"),
            (vec![hook("a", Flush), hook("a", Close)], "two shutdown hooks are named a"),
        ] {
            assert!(ShutdownPlan::new(hooks).err().unwrap().contains(expected));
        }
    }
}
