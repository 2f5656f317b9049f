//! The only place that spawns tasks. Each spawn names its runtime, so that no task of a node ends up on the runtime of
//! the first caller.
#![expect(clippy::disallowed_methods, reason = "this is the source that the lint protects")]

use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::runtime::{EnterGuard, Handle};
use tokio::task::{JoinError, JoinHandle, JoinSet};

/// A runtime to spawn on. The default is the runtime of the caller: it is for clients, which have no start.
#[derive(Debug, Clone, Default)]
pub(crate) struct Executor(Option<Handle>);

impl From<Handle> for Executor {
    fn from(handle: Handle) -> Self {
        Self(Some(handle))
    }
}

impl Executor {
    /// Starts a task that continues when its handle is dropped.
    pub(crate) fn spawn<F: Future<Output: Send> + Send + 'static>(&self, task: F) -> JoinHandle<F::Output> {
        self.handle().spawn(task)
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
        set.spawn_on(task, &self.handle());
    }

    /// Timers and sockets belong to this runtime if they are created while the guard lives.
    pub(crate) fn enter(&self) -> Option<EnterGuard<'_>> {
        self.0.as_ref().map(Handle::enter)
    }

    pub(crate) fn is_current(&self) -> bool {
        self.0.as_ref().is_none_or(|own| Handle::try_current().is_ok_and(|current| current.id() == own.id()))
    }

    pub(crate) fn alive_tasks(&self) -> usize {
        self.handle().metrics().num_alive_tasks()
    }

    fn handle(&self) -> Handle {
        self.0.clone().unwrap_or_else(Handle::current)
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
