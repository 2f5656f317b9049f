//! The methods of a node that start, list and move singletons.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::{FutureExt, TryFutureExt};
use tabularaft_engine::base::runtime;
use tabularaft_engine::config::membership::check_labels;
use tabularaft_engine::error::{ReadError, WriteError};
use tabularaft_engine::system::op::SystemOp;
use tabularaft_engine::system::read;
use tabularaft_engine::system::records::{PinRecord, SingletonRecord};
use tabularaft_engine::write::{Op, Rejection};
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeName, Record};
use tokio::sync::watch;

use super::context::SingletonContext;
use super::instance::SingletonTask;
use super::placement::SingletonInfo;
use super::supervisor::Supervisor;
use crate::coordination::error::RegisterError;
use crate::coordination::registry::access::{create_system_table, store_view};
use crate::coordination::registry::limits::check_name;
use crate::coordination::registry::start::own;
use crate::node::call_span::yield_if_retryable;
use crate::node::handle::Node;

/// The name of a singleton, and where it may run. A `&str` is one that may run anywhere.
#[derive(Debug, Clone)]
#[must_use]
pub struct Singleton {
    name: String,
    role: Option<String>,
    on_leader: bool,
}

impl Singleton {
    /// A singleton with a name of 1 to 255 bytes.
    pub fn new(name: impl Into<String>) -> Self {
        Self { name: name.into(), role: None, on_leader: false }
    }

    /// It runs only on nodes with this role. A singleton has one role, so the call replaces an earlier role.
    pub fn role(self, role: impl Into<String>) -> Self {
        let role = role.into();
        if let Some(former) = self.role.as_ref().filter(|former| **former != role) {
            tracing::warn!(singleton = self.name, former, role, "a second `role` replaces the first");
        }
        Self { role: Some(role), ..self }
    }

    /// It runs on the leader, and nowhere while the leader is not eligible.
    pub fn on_leader(self) -> Self {
        Self { on_leader: true, ..self }
    }
}

impl From<&str> for Singleton {
    fn from(name: &str) -> Self {
        Self::new(name)
    }
}

/// Keeps this node a candidate for a singleton. Dropping it hands the singleton over in the background.
#[derive(Debug)]
#[must_use = "dropping the handle stops the singleton on this node; `keep` prevents that"]
pub struct SingletonHandle(Option<watch::Sender<bool>>);

impl SingletonHandle {
    /// The node stays a candidate until it stops.
    pub fn keep(mut self) {
        self.0 = None;
    }

    /// Withdraws this node, and waits until the task has ended here.
    ///
    /// # Cancel safety
    ///
    /// The stop continues in the background.
    pub async fn stop(self) {
        let withdrawn = self.0.clone();
        drop(self);
        if let Some(withdrawn) = withdrawn {
            withdrawn.closed().await;
        }
    }
}

impl Drop for SingletonHandle {
    fn drop(&mut self) {
        if let Some(withdrawn) = &self.0 {
            withdrawn.send_replace(true);
        }
    }
}

/// # Singletons
impl Node {
    /// Makes this node a candidate for a task that runs on one node at a time. It needs no quorum, and does not wait.
    ///
    /// Of the candidates that are up, have the role and do not drain, those with the newest `app_version` are preferred;
    /// a rendezvous hash of the name chooses among them. The task should run until [`SingletonContext::stopping`]. If it
    /// returns or panics before, it starts again after 0.1 to 30 s. If its node loses the lease, it is dropped.
    ///
    /// # Errors
    ///
    /// [`RegisterError::NameTaken`] if this node has a singleton of this name.
    ///
    /// ```
    /// # tokio::runtime::Runtime::new().unwrap().block_on(async {
    /// # let node = tabularaft::Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    /// let compactor = node.singleton("compactor", |context| async move {
    ///     println!("runs here, with token {}", context.token().number());
    ///     context.stopping().await;
    ///     Ok(())
    /// })?;
    /// compactor.stop().await;
    /// # node.shutdown().await; Ok::<(), tabularaft::Error>(()) }).unwrap();
    /// ```
    pub fn singleton<F>(
        &self,
        singleton: impl Into<Singleton>,
        task: impl Fn(SingletonContext) -> F + Send + Sync + 'static,
    ) -> Result<SingletonHandle, RegisterError>
    where
        F: Future<Output = Result<(), Box<dyn std::error::Error + Send + Sync>>> + Send + 'static,
    {
        self.supervise(
            singleton.into(),
            Arc::new(move |context| task(context).map_err(|error| error.to_string()).boxed()),
        )
    }

    fn supervise(
        &self,
        Singleton { name, role, on_leader }: Singleton,
        task: SingletonTask,
    ) -> Result<SingletonHandle, RegisterError> {
        check_name("singleton", &name).and(check_labels("role", &role)).map_err(RegisterError::Invalid)?;
        let (node, mut names) = (self.name().clone(), self.inner.coordination.singletons.names.lock());
        if let Some(&since_unix_ms) = names.get(&name) {
            return Err(RegisterError::NameTaken { name, holder: node, since_unix_ms });
        }
        let paused = *self.inner.lifecycle.are_stopped.borrow();
        let record = SingletonRecord::new(name, node, role, on_leader).with_paused(paused);
        let (candidacy, (handle, withdrawn)) = (own(&self.inner, &record)?, watch::channel(false));
        names.insert(record.name.clone(), runtime::unix_ms());
        crate::coordination::locks::keeper::start(&self.inner);
        self.inner
            .coordination
            .tasks
            .spawn("singleton", Supervisor { node: self.clone(), record, task, withdrawn }.run(candidacy));
        Ok(SingletonHandle(Some(handle)))
    }

    /// All singletons and jobs that have a candidate, by name. A local read.
    ///
    /// # Errors
    ///
    /// While the node restarts, loads its tables, or is in no cluster.
    pub fn singletons(&self) -> Result<Vec<SingletonInfo>, ReadError> {
        let view = store_view(&self.inner)?;
        let names: BTreeSet<String> =
            read::all::<SingletonRecord>(&view)?.into_iter().map(|row| row.record.name).lean_collect();
        names.iter().map(|name| SingletonInfo::of(&view, name)).collect()
    }

    /// Pins a singleton to a node: it runs there whenever that node is eligible. `None` removes the pin. The hand-over
    /// follows in the background.
    ///
    /// # Errors
    ///
    /// [`Rejection::Singleton`] if that node cannot run it now; else as any write.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped, the pin may or may not change.
    pub async fn move_singleton(&self, name: &str, to: Option<&NodeName>) -> Result<(), WriteError> {
        yield_if_retryable(async {
            let mut op = SystemOp::delete::<PinRecord>(name);
            if let Some(node) = to {
                self.check_move(name, node).map_err(|why| {
                    Rejection::Singleton(format!("singleton {name} cannot move to {node}: {why}"))
                })?;
                create_system_table(&self.inner, PinRecord::table_def()).await?;
                op = SystemOp::put(&PinRecord::new(name.to_owned(), node.clone()));
            }
            self.inner.write_op(Op::System(op)).await.map(drop)
        })
        .await
    }

    fn check_move(&self, name: &str, to: &NodeName) -> Result<(), String> {
        let info = store_view(&self.inner).and_then(|view| SingletonInfo::of(&view, name));
        match info.map_err(|error| error.to_string())? {
            info if info.on_leader => {
                Err("it follows the leader; use `store-admin cluster transfer-leader`".to_owned())
            }
            info if info.eligible.contains(to) => Ok(()),
            mut info => Err(info.excluded.remove(to).unwrap_or_else(|| {
                "that node has no such task; see `store-admin singletons list`".to_owned()
            })),
        }
    }
}
