//! The application on each node: it carries out the commands of the driver, and answers in the history.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use tabularaft::Node;
use tabularaft::internal::system_tables::ServiceRecord;
use tabularaft::locks::LockGuard;
use tabularaft::needs::Component;
use tabularaft::services::{Offer, Registration};
use tokio::sync::{Mutex, mpsc};

use super::history::{Event, Recorder};
use super::workload::{Failure, Workload, pause};
use crate::tables::DiscWord;
use crate::wait::PATIENCE;

/// How many commands may wait for a paused node.
pub(crate) const COMMANDS_MAX: usize = 1_024;
/// How many locks or names are requested at once.
const IN_FLIGHT: usize = 1_000;

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Waits until the node is one of three voters, and has written.
    Ready,
    Workload {
        seed: u64,
    },
    /// Only the singleton of the workload, with more writes.
    Singleton,
    /// Starts writes that use no lock.
    PlainWrites,
    /// Acquires the lock of the contenders and keeps it. Answers with the token.
    Hold,
    /// Writes as the holder of that lock, lost or not, and releases it.
    Finish,
    TakeLocks(u64),
    CountHeldLocks,
    TakeNames(u64),
    DropNames,
    /// Answers with the number of names in the cluster.
    CountNames,
    /// Begins to wait for this offer.
    Need(u64),
    Offer(u64),
    /// Makes this node the leader. Answers with 1 if it was not.
    Lead,
    Drain,
    Undrain,
    Shutdown,
}

struct Application {
    workload: Workload,
    locks: Mutex<Vec<LockGuard>>,
    names: Mutex<Vec<Registration>>,
}

/// Carries out commands, each with its id, concurrently.
pub(crate) async fn run(node: Node, history: Recorder, mut commands: mpsc::Receiver<(u64, Command)>) {
    let application = Arc::new(Application {
        workload: Workload { node, history },
        locks: Mutex::default(),
        names: Mutex::default(),
    });
    while let Some((id, command)) = commands.recv().await {
        let application = Arc::clone(&application);
        tokio::spawn(async move {
            let result = application.carry_out(command).await.map_err(|error| error.to_string());
            application.workload.history.record(&format!("{command:?}"), Event::Done { id, result });
        });
    }
}

impl Application {
    async fn carry_out(self: &Arc<Self>, command: Command) -> Result<u64, Failure> {
        let Workload { node, history } = &self.workload;
        match command {
            Command::Ready => self.await_ready().await?,
            Command::Workload { seed } => self.workload.start(seed)?,
            Command::Singleton => self.workload.start_singleton(10)?,
            Command::PlainWrites => drop(tokio::spawn(write_plainly(self.workload.clone()))),
            Command::Hold => return Arc::clone(self).hold().await,
            Command::Finish => {
                let guard = self.locks.lock().await.pop();
                if let Some(guard) = guard {
                    self.workload.finish(guard).await;
                }
            }
            Command::TakeLocks(count) => {
                let take =
                    |number| async move { node.lock(&format!("lock {number}")).acquire(PATIENCE).await };
                *self.locks.lock().await =
                    stream::iter(0..count).map(take).buffer_unordered(IN_FLIGHT).try_collect().await?;
            }
            Command::CountHeldLocks => {
                return Ok(self.locks.lock().await.iter().filter(|guard| guard.is_held()).count() as u64);
            }
            Command::TakeNames(count) => {
                let take = |number| node.offer(Offer::unique(format!("name {number}")));
                *self.names.lock().await =
                    stream::iter(0..count).map(take).buffer_unordered(IN_FLIGHT).try_collect().await?;
            }
            Command::DropNames => self.names.lock().await.clear(),
            Command::CountNames => return Ok(node.table::<ServiceRecord>()?.count()?),
            Command::Need(number) => {
                let (name, history) = (number.to_string(), history.clone());
                let declaration = node.declare(Component::new(&name).needs(name.as_str()))?;
                tokio::spawn(async move {
                    if declaration.await_needs(PATIENCE).await.is_ok() {
                        history.record(&name, Event::Satisfied);
                    }
                    // Its withdrawal would be a write, which brings the commit to the other nodes sooner.
                    declaration.keep();
                });
            }
            Command::Offer(number) => {
                history.record(&number.to_string(), Event::Offer);
                node.offer(Offer::group(number.to_string())).await?.keep();
            }
            Command::Lead if node.is_leader() => return Ok(0),
            Command::Lead => node.transfer_leader(Some(node.name())).await?,
            Command::Drain => drop(node.drain().await?),
            Command::Undrain => node.undrain().await?,
            Command::Shutdown => node.shutdown().await,
        }
        Ok(1)
    }

    async fn await_ready(&self) -> Result<(), Failure> {
        let node = &self.workload.node;
        node.when_up().await.map_err(|cause| format!("{cause:?}"))?;
        while node.voters().len() < 3 || !node.reachability().unreachable.is_empty() {
            pause(20).await;
        }
        node.create_table::<DiscWord>().await?;
        node.wait_for_tables(&[], PATIENCE).await?;
        node.table::<DiscWord>()?.insert(&DiscWord::new("ready", "")).await?;
        Ok(())
    }

    async fn hold(self: Arc<Self>) -> Result<u64, Failure> {
        let guard = self.workload.acquire(PATIENCE).await?;
        let token = guard.token().number();
        self.locks.lock().await.push(guard);
        tokio::spawn(async move {
            while self.locks.lock().await.last().is_some_and(|guard| self.workload.is_held(guard)) {
                pause(10).await;
            }
        });
        Ok(token)
    }
}

/// A write that fails is repeated, and counts as one slow write.
async fn write_plainly(Workload { node, history }: Workload) -> Result<(), Failure> {
    let table = node.table::<DiscWord>()?;
    loop {
        let began = history.now();
        while table.insert(&DiscWord::new("plain", began)).await.is_err() {
            pause(1).await;
        }
        history.record("", Event::PlainWrite { began });
        pause(2).await;
    }
}
