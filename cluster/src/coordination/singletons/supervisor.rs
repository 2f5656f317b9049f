//! The task that runs one singleton on this node whenever it belongs here.
//!
//! The preferred node waits for the lock, and the holder yields only to a node that waits. So a node that cannot get a lock, as
//! one that lags, displaces nobody. If the lock stays free, the other eligible nodes take it, one after the other.

use std::sync::Arc;
use std::time::Duration;

use tabularaft_engine::base::runtime;
use tabularaft_engine::base::task::OwnedTask;
use tabularaft_engine::system::records::{SingletonRecord, singleton_lock};
use tokio::sync::watch;

use super::context::SingletonContext;
use super::instance::{SingletonTask, end_service, restart_until_stopped};
use super::placement::{SingletonInfo, Stance};
use crate::coordination::locks::lock_guard::LockGuard;
use crate::coordination::registry::owned::OwnedRecord;
use crate::coordination::registry::start::own;
use crate::coordination::registry::watchers::Topic;
use crate::node::handle::Node;

const RETRY: Duration = Duration::from_millis(100);
/// How long a hand-over waits for the end of its task, and for its release. Without a quorum that would take the whole lease.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a node leaves a free lock to each node that is preferred to it.
const HEAD_START: Duration = Duration::from_secs(2);

pub(super) struct Supervisor {
    pub(super) node: Node,
    pub(super) record: SingletonRecord,
    pub(super) task: SingletonTask,
    /// True once the application has dropped its handle, or stops it.
    pub(super) withdrawn: watch::Receiver<bool>,
}

impl Supervisor {
    pub(super) async fn run(self, candidacy: OwnedRecord) {
        runtime::unless(self.report_pauses(), self.compete()).await;
        drop(candidacy);
        self.node.inner.coordination.singletons.names.lock().remove(&self.record.name);
    }

    async fn report_pauses(&self) {
        let mut stopped = self.node.inner.lifecycle.are_stopped.subscribe();
        loop {
            let paused = *stopped.borrow_and_update();
            drop(own(&self.node.inner, &self.record.clone().with_paused(paused)));
            // The node keeps the sender alive.
            let _ = stopped.changed().await;
        }
    }

    async fn compete(&self) {
        let lock = self.node.lock(&singleton_lock(&self.record.name));
        loop {
            let competes = |stance| matches!(stance, Stance::Runs { .. });
            let stance = self.until(|stance| competes(stance) || *self.withdrawn.borrow()).await;
            let Stance::Runs { after } = stance else { return };
            let head_start = self.node.inner.config.patience(HEAD_START) * after;
            if after > 0 && runtime::within(head_start, self.until(|now| now != stance)).await.is_some() {
                continue;
            }
            let running = self.node.inner.coordination.singletons.running.subscribe();
            match runtime::unless(self.until(|now| !competes(now)), lock.request(after == 0)).await {
                Some(Ok(guard)) => {
                    let instance = self.run_instance(guard).await;
                    drop(running);
                    // A task that blocks outlives its lock. No second one starts beside it.
                    if !instance.is_finished() {
                        let _ = instance.await;
                    }
                }
                Some(Err(_)) => runtime::sleep(RETRY).await,
                None => {}
            }
        }
    }

    /// Returns the task, which is aborted.
    async fn run_instance(&self, guard: LockGuard) -> OwnedTask<Option<()>> {
        let (singleton, (stop, stopping)) = (&self.record.name, watch::channel(false));
        let context = SingletonContext {
            node: self.node.clone(),
            name: singleton.clone(),
            token: guard.token().clone(),
            calls: Arc::default(),
            run: Arc::default(),
            stopping,
        };
        tracing::info!(singleton, token = guard.token().number(), "a singleton starts on this node");
        let overdue = async {
            let must_stop = self.until(|stance| stance == Stance::None);
            let _no_further_run = runtime::unless(must_stop, self.yields_between_runs(&context)).await;
            stop.send_replace(true);
            runtime::sleep(runtime::ms(self.node.inner.config.lease_ms())).await;
        };
        let instance = Arc::clone(guard.session())
            .while_valid(restart_until_stopped(Arc::clone(&self.task), context.clone()));
        let mut instance = self.node.inner.runtimes().application.spawn_owned(instance);
        match guard.while_held(runtime::unless(overdue, &mut instance)).await {
            Some(Some(Ok(Some(())))) => tracing::info!(singleton, "a singleton has stopped on this node"),
            Some(None) => {
                tracing::warn!(singleton, "a singleton has not stopped within the lease, and is dropped")
            }
            _ => tracing::warn!(singleton, "a singleton has lost its lock, and is dropped"),
        }
        let patience = self.node.inner.config.patience(RELEASE_TIMEOUT);
        instance.abort();
        if !instance.is_finished() && runtime::within(patience, &mut instance).await.is_none() {
            tracing::warn!(singleton, "the task of a singleton blocks, and continues without its lock");
        }
        drop((stop, end_service(&context)));
        runtime::within(patience, guard.release()).await;
        instance
    }

    async fn yields_between_runs<'c>(
        &self,
        context: &'c SingletonContext,
    ) -> tokio::sync::MutexGuard<'c, ()> {
        loop {
            self.until(|stance| stance == Stance::Yields).await;
            let between_runs = context.run.lock().await;
            if self.stance() == Some(Stance::Yields) {
                return between_runs;
            }
        }
    }

    /// `None`: that is not known at the moment, so nothing starts and nothing stops.
    fn stance(&self) -> Option<Stance> {
        let node = &self.node.inner;
        if *self.withdrawn.borrow() || *node.lifecycle.are_stopped.borrow() {
            return Some(Stance::None);
        }
        let replica = node.replica()?;
        let info = SingletonInfo::of(&replica.store.view(), &self.record.name).ok()?;
        Some(info.stance_of(&node.name, self.record.on_leader.then(|| replica.is_leading())))
    }

    async fn until(&self, holds: impl Fn(Stance) -> bool) -> Stance {
        let (node, name) = (&self.node.inner, &self.record.name);
        let topics = [Topic::Sessions, Topic::Singleton(name.clone()), Topic::Lock(singleton_lock(name))];
        let tables = node.coordination.watchers.watch(topics);
        let (mut stopped, mut withdrawn) = (node.lifecycle.are_stopped.subscribe(), self.withdrawn.clone());
        withdrawn.mark_unchanged();
        loop {
            let mut leadership = node.replica().map(|replica| replica.leadership.clone());
            leadership.iter_mut().for_each(watch::Receiver::mark_unchanged);
            if let Some(stance) = self.stance().filter(|stance| holds(*stance)) {
                return stance;
            }
            tokio::select! {
                // Each arm only waits.
                biased;
                () = tables.changed() => {}
                _ = stopped.changed() => {}
                Ok(()) = withdrawn.changed() => {}
                Some(()) = async { leadership?.changed().await.ok() } => {}
            }
        }
    }
}
