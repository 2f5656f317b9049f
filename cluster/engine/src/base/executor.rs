//! The only place that spawns tasks. Each spawn names its runtime, so that no task of a node ends up on the runtime of
//! the first caller.
#![expect(clippy::disallowed_methods, reason = "this is the source that the lint protects")]

use std::sync::Arc;

use arc_swap::ArcSwap;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::task::{JoinHandle, JoinSet};

use crate::base::host::Host;
use crate::base::task::{AnyOutput, OwnedTask, Task};

/// A runtime to spawn on. The default is the runtime of the caller: it is for clients, which have no start.
#[derive(Debug, Clone, Default)]
pub struct Executor(Option<Arc<ArcSwap<Handle>>>);

impl From<Handle> for Executor {
    fn from(handle: Handle) -> Self {
        Self(Some(Arc::new(ArcSwap::from_pointee(handle))))
    }
}

impl Executor {
    /// Starts a task that continues when its handle is dropped.
    pub fn spawn<F: Future<Output: Send> + Send + 'static>(&self, task: F) -> Task<F::Output> {
        self.spawn_boxed(Box::pin(task))
    }

    fn spawn_boxed<T: Send + 'static>(&self, task: BoxFuture<'static, T>) -> Task<T> {
        Task::new(self.spawn_any(Box::pin(async move { Box::new(task.await) as AnyOutput })))
    }

    fn spawn_any(&self, task: BoxFuture<'static, AnyOutput>) -> JoinHandle<AnyOutput> {
        self.with(|runtime| runtime.spawn(task))
    }

    /// As [`spawn`](Self::spawn), for the paths of requests. This saves two allocations, but compiles tokio's
    /// code again for each caller.
    pub fn spawn_unboxed(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.with(|runtime| runtime.spawn(task));
    }

    /// Starts a task that is aborted when its handle is dropped.
    pub fn spawn_owned<F: Future<Output: Send> + Send + 'static>(&self, task: F) -> OwnedTask<F::Output> {
        OwnedTask(self.spawn(task))
    }

    /// Starts a task that is aborted with the set.
    pub(crate) fn spawn_in(&self, set: &mut JoinSet<()>, task: BoxFuture<'static, ()>) {
        self.with(|runtime| set.spawn_on(task, runtime));
    }

    /// The timers and sockets that `create` makes belong to this runtime.
    pub fn enter<T>(&self, create: impl FnOnce() -> T) -> T {
        self.with(|runtime| {
            let _entered = runtime.enter();
            create()
        })
    }

    /// From now on this and all its clones spawn on the other's runtime.
    pub(super) fn redirect(&self, to: &Self) {
        if let Some(own) = &self.0 {
            own.store(Arc::new(to.with(Handle::clone)));
        }
    }

    pub(crate) fn alive_tasks(&self) -> usize {
        self.with(|runtime| runtime.metrics().num_alive_tasks())
    }

    fn with<T>(&self, work: impl FnOnce(&Handle) -> T) -> T {
        match &self.0 {
            Some(runtime) => work(&runtime.load()),
            None => {
                let host = Host::for_tasks();
                work(&host.enter(Handle::current))
            }
        }
    }
}
