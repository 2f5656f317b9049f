//! The only place that spawns tasks. Each spawn names its runtime, so that no task of a node ends up on the runtime of
//! the first caller.
#![expect(clippy::disallowed_methods, reason = "this is the source that the lint protects")]

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use arc_swap::ArcSwap;
use tokio::runtime::Handle;
use tokio::task::{JoinError, JoinHandle, JoinSet};

use crate::base::host::Host;

/// A runtime to spawn on. The default is the runtime of the caller: it is for clients, which have no start.
#[derive(Debug, Clone, Default)]
pub(crate) struct Executor(Option<Arc<ArcSwap<Handle>>>);

impl From<Handle> for Executor {
    fn from(handle: Handle) -> Self {
        Self(Some(Arc::new(ArcSwap::from_pointee(handle))))
    }
}

impl Executor {
    /// Starts a task that continues when its handle is dropped.
    pub(crate) fn spawn<F: Future<Output: Send> + Send + 'static>(&self, task: F) -> JoinHandle<F::Output> {
        self.with(|runtime| runtime.spawn(task))
    }

    /// Starts a task that is aborted when its handle is dropped.
    pub(crate) fn spawn_owned<F: Future<Output: Send> + Send + 'static>(
        &self,
        task: F,
    ) -> OwnedTask<F::Output> {
        OwnedTask(self.spawn(task))
    }

    /// Starts a task that is aborted with the set.
    pub(crate) fn spawn_in(&self, set: &mut JoinSet<()>, task: impl Future<Output = ()> + Send + 'static) {
        self.with(|runtime| set.spawn_on(task, runtime));
    }

    /// The timers and sockets that `create` makes belong to this runtime.
    pub(crate) fn enter<T>(&self, create: impl FnOnce() -> T) -> T {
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

/// A running task that is aborted when its owner goes away, so that none outlives what it works for.
#[derive(Debug)]
pub(crate) struct OwnedTask<T = ()>(JoinHandle<T>);

impl<T> OwnedTask<T> {
    /// The task ends at its next `.await`.
    pub(crate) fn abort(&self) {
        self.0.abort();
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}

impl<T> Future for OwnedTask<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context)
    }
}

impl<T> Drop for OwnedTask<T> {
    fn drop(&mut self) {
        self.abort();
    }
}
