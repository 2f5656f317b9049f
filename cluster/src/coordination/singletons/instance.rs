//! One instance of a singleton: the application's task for as long as this node has the lock. It runs on the application's
//! runtime, so the supervisor keeps its deadlines whatever the task does.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tabularaft_engine::base::backoff::Backoff;
use tabularaft_engine::base::runtime;

use super::context::SingletonContext;
use crate::coordination::services::registration::withdraw_name;

/// The pause before a task starts again doubles from the minimum to the maximum. A run that lasts longer resets it.
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(30);

pub(super) type SingletonTask =
    Arc<dyn Fn(SingletonContext) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

pub(super) async fn restart_until_stopped(task: SingletonTask, context: SingletonContext) {
    let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
    while !*context.stopping.borrow() {
        let began = runtime::now();
        let ended = contained(async { task(context.clone()).await }).await;
        end_service(&context).await;
        if runtime::now() - began > BACKOFF_MAX {
            backoff.reset();
        }
        let pause = backoff.pause();
        if let Err(why) = ended {
            tracing::warn!(singleton = context.name, why, ?pause, "the task of a singleton has failed");
        }
        runtime::within(pause, context.stopping()).await;
    }
}

/// Turns a panic into an error.
pub(super) async fn contained(task: impl Future<Output = Result<(), String>>) -> Result<(), String> {
    AssertUnwindSafe(task).catch_unwind().await.unwrap_or_else(|_| Err("it panicked".to_owned()))
}

/// Refuses new calls at once. The future waits for the others, and ends them if it is dropped.
pub(super) fn end_service(context: &SingletonContext) -> impl Future<Output = ()> + use<> {
    let node = &context.node.inner;
    if node.coordination.services.is_of_singleton(&context.name) {
        drop(withdraw_name(node, &context.name));
    }
    context.calls.finish()
}
