//! The handles of tasks. tokio sees one type of output for all tasks, so its code is compiled once; see decision 0030.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::task::{JoinError, JoinHandle};

/// The output of any task. An output of `()` allocates nothing.
pub(super) type AnyOutput = Box<dyn Any + Send>;

/// A task that continues when this handle is dropped.
#[derive(Debug)]
pub struct Task<T = ()> {
    handle: JoinHandle<AnyOutput>,
    output: PhantomData<fn() -> T>,
}

impl<T> Task<T> {
    /// The task MUST return a `T`.
    pub(super) fn new(handle: JoinHandle<AnyOutput>) -> Self {
        Self { handle, output: PhantomData }
    }

    /// The task ends at its next `.await`.
    pub(crate) fn abort(&self) {
        self.handle.abort();
    }

    pub(crate) fn is_finished(&self) -> bool {
        self.handle.is_finished()
    }
}

impl<T: 'static> Future for Task<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let polled = Pin::new(&mut self.handle).poll(context);
        polled.map_ok(|output| *output.downcast().expect("the task returns the type of its handle"))
    }
}

/// A running task that is aborted when its owner goes away, so that none outlives what it works for.
#[derive(Debug)]
pub struct OwnedTask<T = ()>(pub(super) Task<T>);

impl<T> OwnedTask<T> {
    /// The task ends at its next `.await`.
    pub fn abort(&self) {
        self.0.abort();
    }

    pub fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}

impl<T: 'static> Future for OwnedTask<T> {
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
