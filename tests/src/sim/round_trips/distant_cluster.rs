//! Three voters and a learner, with the same round trip between all machines.

use std::time::Duration;

use futures::FutureExt as _;
use serde::{Deserialize, Serialize};
use tabularaft::{Node, NodeConfig, Record};
use tokio::time::Instant;

use crate::sim::network::Host;
use crate::sim::world::World;

pub(super) const ROUND_TRIP_MS: u64 = 40;
pub(super) const ROUND_TRIP: Duration = Duration::from_millis(ROUND_TRIP_MS);
pub(super) const LEADER: Host = 0;
pub(super) const FOLLOWER: Host = 1;
pub(super) const LEARNER: Host = 3;
/// It runs no node at first.
pub(super) const SPARE: Host = 4;
const PATIENCE_MS: u64 = 120_000;

pub(super) type Outcome<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

#[derive(Record, Serialize, Deserialize, Clone)]
#[record(table = "item", kind = "ordered-set", copy = "ram")]
pub(super) struct Item {
    #[key]
    pub(super) id: u64,
    pub(super) count: u64,
}

impl Item {
    pub(super) fn new(id: u64) -> Self {
        Self { id, count: 0 }
    }
}

pub(super) struct DistantCluster {
    pub(super) world: World,
}

impl DistantCluster {
    /// The nodes have no disks, whose time would count as distance.
    pub(super) fn form() -> Self {
        let mut world = World::new(1, SPARE + 1, NodeConfig::default());
        world.network.wires().fix_delay(ROUND_TRIP_MS / 2);
        world.learners.extend([LEARNER, SPARE]);

        let mut cluster = Self { world };
        for host in LEADER..SPARE {
            cluster.start(host);
        }
        // The founder forgets how quick it was alone.
        cluster.world.wait(10_000, |_| false);
        cluster.run(LEADER, |node| async move {
            node.create_table::<Item>().await?;
            Ok(node.table::<Item>()?.insert_all((0..10).map(Item::new)).await?)
        });

        cluster.world.wait(1_000, |_| false);
        assert_eq!(cluster.world.leader(), Some(LEADER));
        cluster
    }

    /// Returns the round trips until the node runs.
    pub(super) fn start(&mut self, host: Host) -> f64 {
        self.world.machine(host).is_diskless = true;
        self.world.start(host, (host != LEADER).then_some(LEADER));
        self.trips_until(|world| world.nodes().any(|(running, _)| running == host))
    }

    pub(super) fn trips_until(&mut self, is_so: impl FnMut(&World) -> bool) -> f64 {
        let began_ms = self.world.now_ms();
        assert!(self.world.wait(PATIENCE_MS, is_so), "an operation has no end");
        (self.world.now_ms() - began_ms) as f64 / ROUND_TRIP_MS as f64
    }

    pub(super) fn run<T: Send + 'static, F>(&mut self, host: Host, act: impl FnOnce(Node) -> F) -> T
    where
        F: Future<Output = Outcome<T>> + Send + 'static,
    {
        let task = self.world.machine(host).spawn(act).expect("the node runs");
        self.trips_until(|_| task.is_finished());
        task.now_or_never().expect("it has ended").expect("it does not panic").expect("it succeeds")
    }
}

/// The round trips of a call, within a node's task.
pub(super) async fn trips_of<T, E>(call: impl Future<Output = Result<T, E>>) -> Result<f64, E> {
    let began = Instant::now();
    call.await.map(|_| began.elapsed().div_duration_f64(ROUND_TRIP))
}
