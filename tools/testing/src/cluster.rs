//! The simulated cluster as a test sees it.

use std::marker::PhantomData;
use std::time::Duration;

use futures::FutureExt as _;
use tabularaft::{Node, NodeConfig};

use crate::sim::machine::Machine;
use crate::sim::world::World;

/// How much simulated time a call waits before it panics.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Each node has an address in 127.0.0.0/24.
const NODES_MAX: usize = 254;

/// Simulated nodes, numbered from 0 and named `n1@localhost`, `n2@localhost`, and so on. Each has a machine of its
/// own, and the tables of all linked modules.
///
/// Time passes only inside the methods of the cluster. Use it in a plain `#[test]`, not inside a tokio runtime, and
/// one cluster at a time on a thread. A method panics if there is no node of the given number, or if it has waited
/// for two simulated minutes.
pub struct Cluster {
    world: World,
    /// The clock and the random numbers belong to the thread.
    _not_send: PhantomData<*const ()>,
}

impl Cluster {
    /// Forms a cluster of 1 to 254 nodes with the default settings. The seed decides all delays and random choices.
    #[must_use]
    pub fn new(nodes: usize, seed: u64) -> Self {
        Self::with_config(nodes, seed, NodeConfig::default())
    }

    /// As [`Cluster::new`], with these settings for each node.
    #[must_use]
    pub fn with_config(nodes: usize, seed: u64, config: NodeConfig) -> Self {
        assert!((1..=NODES_MAX).contains(&nodes), "a cluster has 1 to {NODES_MAX} nodes, not {nodes}");
        let mut cluster = Self { world: World::new(seed, nodes, config), _not_send: PhantomData };
        for at in 0..nodes {
            cluster.start(at, (at > 0).then_some(0));
        }
        cluster.wait_ready();
        cluster
    }

    /// Calls `look` with a node, for local reads; no time passes. Its `async` methods need [`Cluster::run`].
    ///
    /// # Panics
    ///
    /// If the node does not run.
    #[track_caller]
    pub fn with_node<T>(&self, at: usize, look: impl FnOnce(&Node) -> T) -> T {
        let Some(seen) = self.world.machines().get(at).and_then(|machine| machine.with_node(look)) else {
            panic!("node {at} does not run");
        };
        seen
    }

    /// The node that leads a majority, if there is one.
    pub fn leader(&self) -> Option<usize> {
        self.world.leader()
    }

    /// Runs a task in the process of a node, and returns its result. The task may use tokio's timers and channels,
    /// but no real sockets. What it spawns keeps running until the process ends.
    ///
    /// # Panics
    ///
    /// If the node does not run, or the task panics.
    #[track_caller]
    pub fn run<F>(&mut self, at: usize, task: impl FnOnce(Node) -> F) -> F::Output
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let Some(task) = self.world.machine(at).spawn(task) else { panic!("node {at} does not run") };
        self.wait_until("the task has ended", |_| task.is_finished());
        let ended = task.now_or_never().expect("the task has ended");
        ended.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
    }

    /// Lets time pass until the condition holds; it is checked each millisecond. `what` names it if it never does.
    #[track_caller]
    pub fn wait_until(&mut self, what: &str, mut condition: impl FnMut(&Self) -> bool) {
        let deadline = self.elapsed() + TIMEOUT;
        while !condition(self) {
            assert!(self.elapsed() < deadline, "not within {TIMEOUT:?} of simulated time: {what}");
            self.world.tick();
        }
    }

    /// Lets time pass until each running node has its tables and a leader.
    #[track_caller]
    pub fn wait_ready(&mut self) {
        for at in self.world.nodes().map(|(at, _)| at).collect::<Vec<_>>() {
            if let Err(why) = self.run(at, |node| async move { node.wait_for_tables(&[], TIMEOUT / 2).await })
            {
                panic!("node {at}: {why}");
            }
        }
    }

    /// Lets this much time pass, in whole milliseconds.
    pub fn advance(&mut self, duration: Duration) {
        (0..duration.as_millis()).for_each(|_| self.world.tick());
    }

    /// The simulated time since the first node began to start.
    pub fn elapsed(&self) -> Duration {
        Duration::from_millis(self.world.now_ms())
    }

    /// Kills a node's process, as SIGKILL does. Its peers see their connections close.
    pub fn kill(&mut self, at: usize) {
        self.world.machine(at).kill();
    }

    /// Pauses a node's process, as SIGSTOP does. The node's connections stay open, and the node does not run until [`Cluster::resume`].
    pub fn pause(&mut self, at: usize) {
        self.world.machine(at).stop();
    }

    /// Resumes a paused process, whose clock has advanced meanwhile.
    pub fn resume(&mut self, at: usize) {
        self.world.machine(at).resume();
    }

    /// Cuts the power of a node's machine. Its disk loses what was not synced, and its peers get no answers.
    pub fn lose_power(&mut self, at: usize) {
        self.world.machine(at).lose_power();
    }

    /// Starts a node on its data; a running one is killed first. It may not be [ready](Cluster::wait_ready) yet.
    ///
    /// # Panics
    ///
    /// If the start fails.
    #[track_caller]
    pub fn restart(&mut self, at: usize) {
        self.kill(at);
        self.world.machine(at).power_up();
        self.start(at, None);
    }

    /// Cuts all links between these nodes and the others, until [`Cluster::heal`].
    #[track_caller]
    pub fn partition(&mut self, nodes: &[usize]) {
        let count = self.world.machines().len();
        assert!(nodes.iter().all(|at| *at < count), "{nodes:?}: the nodes are numbered 0 to {}", count - 1);
        self.world.partition(nodes);
    }

    /// Ends all partitions.
    pub fn heal(&mut self) {
        self.world.network.wires().heal();
    }

    #[track_caller]
    fn start(&mut self, at: usize, join: Option<usize>) {
        self.world.start(at, join);
        let has_ended = |machine: &Machine| machine.node().is_some() || machine.start_error().is_some();
        self.wait_until("the node has started", |cluster| {
            cluster.world.machines().get(at).is_some_and(has_ended)
        });
        if let Some(why) = self.world.machine(at).start_error() {
            panic!("node {at} did not start: {why}");
        }
    }
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};
    use tabularaft::Record;

    use super::*;

    #[derive(Record, Serialize, Deserialize)]
    #[record(table = "job", kind = "set", copy = "disc")]
    struct Job {
        #[key]
        id: u64,
    }

    /// Returns the next leader, and the time at the end.
    fn survive_faults(seed: u64) -> (Option<usize>, Duration) {
        let mut cluster = Cluster::new(3, seed);
        cluster.run(0, |node| async move {
            node.create_table::<Job>().await.unwrap();
            node.table::<Job>().unwrap().insert(&Job { id: 1 }).await.unwrap();
        });
        cluster.run(1, |_| tokio::time::sleep(Duration::from_millis(100)));
        cluster.kill(cluster.leader().unwrap());
        cluster.wait_until("another node leads", |cluster| cluster.leader().is_some());
        let next = cluster.leader();
        (0..3).for_each(|at| cluster.lose_power(at));
        cluster.advance(Duration::from_secs(1));
        (0..3).for_each(|at| cluster.restart(at));
        cluster.wait_ready();
        let has_job = |node: &Node| node.table::<Job>().is_ok_and(|jobs| jobs.contains(1_u64).unwrap());
        cluster.wait_until("all have the job", |cluster| (0..3).all(|at| cluster.with_node(at, has_job)));
        (next, cluster.elapsed())
    }

    #[test]
    fn a_write_survives_a_kill_and_a_power_loss_and_the_seed_decides_the_run() {
        assert_eq!(survive_faults(1), survive_faults(1));
        assert_ne!(survive_faults(1), survive_faults(2));
    }

    #[test]
    fn a_node_that_is_looked_at_has_the_simulated_time() {
        let mut cluster = Cluster::new(1, 0);
        let before = cluster.with_node(0, |_| tokio::time::Instant::now());
        cluster.advance(Duration::from_secs(5));
        assert_eq!(cluster.with_node(0, |_| before.elapsed()), Duration::from_secs(5));
    }

    #[test]
    #[should_panic(expected = "of the task")]
    fn a_panic_of_a_task_fails_the_test() {
        Cluster::new(1, 0).run(0, |node| async move { assert!(!node.is_leader(), "of the task") });
    }

    #[test]
    #[should_panic(expected = "of simulated time: there is a leader")]
    fn a_condition_that_never_holds_is_named() {
        let mut cluster = Cluster::new(1, 0);
        cluster.kill(0);
        cluster.wait_until("there is a leader", |cluster| cluster.leader().is_some());
    }

    #[test]
    #[should_panic(expected = "election_ms is 1,")]
    fn a_node_that_does_not_start_says_why() {
        let _ = Cluster::with_config(1, 0, NodeConfig { election_ms: 1, ..NodeConfig::default() });
    }
}
