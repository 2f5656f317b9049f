//! The machines of a run, and the writes that the cluster has acknowledged.
//!
//! There is no watchdog: two histories may exist until their nodes meet.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::{LocalData, Node, NodeConfig, RemoveOptions};
use tokio::task::JoinHandle;

use crate::sim::marks::counting_world;
use crate::sim::network::Host;
use crate::sim::restores::recoveries::recover_offline;
use crate::sim::world::World;
use crate::tables::DiscWord;

/// The last machine is for drills.
pub(super) const MACHINES: usize = 5;
pub(super) const FOUNDER: Host = 0;
const PATIENCE_MS: u64 = 60_000;

/// Gives the key if the write is acknowledged.
pub(super) type PendingWrite = JoinHandle<Option<String>>;

pub(super) struct Site {
    pub(super) world: World,
    pub(super) members: BTreeSet<Host>,
    pub(super) acknowledged: BTreeSet<String>,
    pub(super) trace: Vec<String>,
    begun_writes: u64,
}

impl Site {
    pub(super) fn new(seed: u64) -> Self {
        let world = counting_world(seed, MACHINES, NodeConfig::default());
        Self {
            world,
            members: BTreeSet::new(),
            acknowledged: BTreeSet::new(),
            trace: Vec::new(),
            begun_writes: 0,
        }
    }

    pub(super) fn note(&mut self, what: impl std::fmt::Display) {
        self.trace.push(format!("{:>7} ms  {what}", self.world.now_ms()));
    }

    pub(super) fn pass(&mut self, ms: u64) {
        self.world.wait(ms, |_| false);
    }

    pub(super) fn start(&mut self, host: Host, peer: Option<Host>) -> Result<(), String> {
        self.note(format_args!("machine {host} starts"));
        let peer = peer.map(|peer| self.world.machine(peer).address.to_string());
        let machine = self.world.machine(host);
        machine.kill();
        machine.power_up();
        machine.start(u64::MAX, |builder| peer.into_iter().fold(builder, |builder, peer| builder.join(peer)));

        self.world.wait(PATIENCE_MS, |world| world.machines().iter().all(|machine| !machine.is_starting()));
        self.world
            .machine(host)
            .start_error()
            .map_or(Ok(()), |why| Err(format!("machine {host} does not start: {why}")))
    }

    /// Starts the first member, and creates the table.
    pub(super) fn found(&mut self) -> Result<(), String> {
        self.start(FOUNDER, None)?;
        self.members.insert(FOUNDER);
        self.run(FOUNDER, |node| async move { Ok(node.create_table::<DiscWord>().await?) })?;
        Ok(())
    }

    /// Removes a running member through the member `asked`, and wipes its machine.
    pub(super) fn remove(&mut self, host: Host, asked: Host) -> Result<(), String> {
        self.note(format_args!("machine {host} is removed"));
        let name = self.world.machine(host).name.clone();
        let options = RemoveOptions { live: true, force: true };
        self.run(asked, |node| async move { Ok(node.remove(&name, options).await?) })?;

        self.members.remove(&host);
        self.wipe(host);
        Ok(())
    }

    /// Gives up all other members but the restored node, which keeps running.
    pub(super) fn recover(&mut self, survivor: Host, restored: Host) -> Result<(), String> {
        self.note(format_args!("machine {survivor} is recovered"));
        let former = std::mem::replace(&mut self.members, [survivor, restored].into());
        for host in former.into_iter().filter(|host| *host != restored) {
            self.world.machine(host).kill();
        }

        recover_offline(self.world.machine(survivor)).map_err(|error| error.to_string())?;
        self.start(survivor, None)
    }

    /// Makes a node a member again: by the join that its status names, or else without its data.
    pub(super) fn bring_back(&mut self, host: Host, peer: Host) -> Result<(), String> {
        if !self.why_not_ready(host).contains("cluster join") {
            self.wipe(host);
            return self.start(host, Some(peer));
        }

        let address = self.world.machine(peer).address.to_string();
        self.run(host, |node| async move { Ok(node.join_with(&address, LocalData::Discard).await?) })
            .map(drop)
    }

    pub(super) fn wipe(&mut self, host: Host) {
        self.world.machine(host).kill();
        self.world.machine(host).disk.wipe();
    }

    /// Whether a join has left the former files in the data directory.
    pub(super) fn has_kept_old_files(&mut self, host: Host) -> bool {
        let folders = self.world.machine(host).disk.paths_in(Path::new("/data"));
        folders.iter().any(|folder| folder.to_string_lossy().contains("old-files-"))
    }

    pub(super) fn run<T: Send + 'static, F>(
        &mut self,
        host: Host,
        task: impl FnOnce(Node) -> F,
    ) -> Result<T, String>
    where
        F: Future<Output = Result<T, tabularaft::Error>> + Send + 'static,
    {
        let task = self.world.machine(host).spawn(task).ok_or(format!("machine {host} does not run"))?;
        self.world.wait(PATIENCE_MS, |_| task.is_finished());

        let ended = task
            .now_or_never()
            .and_then(Result::ok)
            .ok_or(format!("a task at machine {host} does not end"))?;
        ended.map_err(|error| format!("machine {host}: {error}"))
    }

    /// The key, if the write is acknowledged.
    pub(super) fn write(&mut self, host: Host) -> Option<String> {
        let write = self.begin_write(host)?;
        self.end_write(write)
    }

    /// `None` if the machine does not run.
    pub(super) fn begin_write(&mut self, host: Host) -> Option<PendingWrite> {
        self.begun_writes += 1;
        let key = format!("at {} ms on machine {host}, as number {}", self.world.now_ms(), self.begun_writes);

        self.world.machine(host).spawn(|node| async move {
            let words = node.table().ok()?.with_timeout(Duration::from_secs(2));
            words.insert(&DiscWord::new(&key, 0)).await.ok().map(|_| key)
        })
    }

    /// The key, if the write is acknowledged.
    pub(super) fn end_write(&mut self, write: PendingWrite) -> Option<String> {
        self.world.wait(PATIENCE_MS, |_| write.is_finished());
        write.now_or_never()?.ok()?
    }

    /// Promotes or demotes a member through the member `asked`.
    pub(super) fn set_vote(&mut self, host: Host, votes: bool, asked: Host) -> Result<(), String> {
        let name = self.world.machine(host).name.clone();
        let changed = self.run(asked, |node| async move {
            Ok(if votes { node.promote(&name).await } else { node.demote(&name).await }?)
        });

        self.note(format_args!("machine {host} is to vote: {votes}; {changed:?}"));
        changed.map(drop)
    }

    /// Tries to make the member the leader.
    pub(super) fn transfer_leader(&mut self, host: Host) {
        let name = self.world.machine(host).name.clone();
        let transferred = self.run(host, |node| async move { Ok(node.transfer_leader(Some(&name)).await?) });
        self.note(format_args!("machine {host} is to lead: {transferred:?}"));
    }

    /// Each write that is acknowledged here must stay.
    pub(super) fn write_everywhere(&mut self) {
        for host in self.members.clone() {
            let key = self.write(host);
            self.acknowledged.extend(key);
        }
    }

    pub(super) fn is_ready(&mut self, host: Host) -> bool {
        self.world.machine(host).with_node(Node::is_ready) == Some(true)
    }

    pub(super) fn why_not_ready(&mut self, host: Host) -> String {
        let health = self.world.machine(host).with_node(Node::health);
        health
            .into_iter()
            .flat_map(|health| health.checks)
            .filter_map(|check| check.problem)
            .collect::<Vec<_>>()
            .join("; ")
    }

    pub(super) fn voters(&mut self, asked: Host) -> usize {
        self.world.machine(asked).node().map_or(0, |node| node.voters().len())
    }

    /// Waits until all members serve, and checks that each has every acknowledged write, and the same records.
    pub(super) fn audit(&mut self) -> Result<(), String> {
        let mut first = None;
        for host in self.members.clone() {
            let keys = self.run(host, read_keys)?;
            if let Some(lost) = self.acknowledged.difference(&keys).next() {
                return Err(format!("machine {host} lacks the write that was acknowledged {lost}"));
            }
            if *first.get_or_insert_with(|| keys.clone()) != keys {
                return Err(format!("machine {host} holds {keys:?}, and another member {first:?}"));
            }
        }
        Ok(())
    }
}

async fn read_keys(node: Node) -> Result<BTreeSet<String>, tabularaft::Error> {
    node.wait_for_tables(&["disc_word"], Duration::from_secs(40)).await?;
    let words = node.table::<DiscWord>()?;
    words.linearize().await?;
    words.iter()?.map(|word| Ok(word?.key)).collect()
}
