//! Callers on three simulated nodes, of which one after the other dies and starts again.
//! `PROPTEST_CASES=100` runs 100 seeds.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tabularaft::{Error, Node, NodeConfig};
use tabularaft_testing::Cluster;
use tokio::task::JoinHandle;

pub(super) const NODES: usize = 3;
pub(super) const OWNER_GRACE: Duration = Duration::from_secs(3);
const CALLERS_PER_NODE: u64 = 2;
/// Between two restarts.
const CALM: Duration = Duration::from_millis(1_500);
const CLOCK_STEP: Duration = Duration::from_millis(10);

pub(super) fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("PROPTEST_CASES").map_or(1, |cases| cases.parse().unwrap())
}

/// A recipe, with a record of what its callers were told.
pub(super) trait Application: Clone + Send + 'static {
    /// Opens the recipe, and calls it while the caller goes on.
    fn call(self, node: Node, caller: Caller) -> impl Future<Output = Result<(), Error>> + Send;

    fn node_has_died(&self, _at: usize) {}
}

#[derive(Default)]
struct Shared {
    now_ms: AtomicU64,
    is_over: AtomicBool,
    broken_promises: Mutex<Vec<String>>,
}

pub(super) struct Caller {
    pub(super) at: usize,
    /// Among the callers of its node.
    pub(super) number: u64,
    random: StdRng,
    shared: Arc<Shared>,
}

impl Caller {
    /// Pauses between two calls.
    pub(super) async fn goes_on(&mut self) -> bool {
        tokio::time::sleep(Duration::from_millis(self.below(100))).await;
        !self.shared.is_over.load(Ordering::Relaxed)
    }

    pub(super) fn below(&mut self, limit: u64) -> u64 {
        self.random.random_range(0..limit)
    }

    pub(super) fn now(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_millis(self.shared.now_ms.load(Ordering::Relaxed))
    }

    /// A panic would be lost with the caller's process.
    pub(super) fn require(&self, holds: bool, promise: impl FnOnce() -> String) {
        if !holds {
            self.shared.broken_promises.lock().push(format!("node {}: {}", self.at, promise()));
        }
    }
}

pub(super) struct Trial<A> {
    pub(super) cluster: Cluster,
    application: A,
    random: StdRng,
    shared: Arc<Shared>,
    callers: [Vec<JoinHandle<Result<(), Error>>>; NODES],
}

impl<A: Application> Trial<A> {
    /// Restarts each node once, while the callers go on. The leader is the first.
    pub(super) fn through_restarts(seed: u64, application: A) -> Self {
        let config = NodeConfig { owner_grace_ms: OWNER_GRACE.as_millis() as u64, ..NodeConfig::default() };
        let mut trial = Self {
            cluster: Cluster::with_config(NODES, seed, config),
            application,
            random: StdRng::seed_from_u64(seed),
            shared: Arc::default(),
            callers: Default::default(),
        };
        (0..NODES).for_each(|at| trial.start_callers(at));

        let leader = trial.cluster.leader().unwrap();
        for at in (leader..leader + NODES).map(|at| at % NODES) {
            trial.advance(CALM);
            trial.restart(at);
        }
        trial.advance(CALM);
        trial
    }

    pub(super) fn advance(&mut self, duration: Duration) {
        for _ in 0..duration.as_millis() / CLOCK_STEP.as_millis() {
            self.cluster.advance(CLOCK_STEP);
            self.set_clock_ahead(CLOCK_STEP);
        }
    }

    /// Only the callers read this clock.
    pub(super) fn set_clock_ahead(&self, duration: Duration) {
        self.shared.now_ms.fetch_add(duration.as_millis() as u64, Ordering::Relaxed);
    }

    /// Lets the callers finish, and checks that none of them has seen a broken promise.
    pub(super) fn end_calls(&mut self) {
        self.shared.is_over.store(true, Ordering::Relaxed);
        for (at, callers) in std::mem::take(&mut self.callers).into_iter().enumerate() {
            for caller in callers {
                self.cluster.run(at, |_| caller).unwrap().unwrap();
            }
        }
        assert_eq!(*self.shared.broken_promises.lock(), [""; 0]);
    }

    fn restart(&mut self, at: usize) {
        if self.random.random() {
            self.cluster.kill(at);
        } else {
            self.cluster.lose_power(at);
        }
        self.application.node_has_died(at);

        let absence = Duration::from_millis(self.random.random_range(0..1_000));
        self.advance(absence);
        self.cluster.restart(at);
        self.start_callers(at);
        self.cluster.wait_ready();
    }

    fn start_callers(&mut self, at: usize) {
        self.callers[at].clear();
        for number in 0..CALLERS_PER_NODE {
            let random = StdRng::seed_from_u64(self.random.random());
            let caller = Caller { at, number, random, shared: Arc::clone(&self.shared) };
            let application = self.application.clone();
            self.callers[at].push(
                self.cluster.with_node(at, |node| tokio::spawn(application.call(node.clone(), caller))),
            );
        }
    }
}
