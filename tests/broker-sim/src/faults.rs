//! Draws faults, and carries them out on the brokers' machines.

use std::time::Duration;

use tabularaft::Node;
use tabularaft_testing::sim::network::Host;
use tabularaft_testing::sim::random::Random;
use tabularaft_testing::sim::world::World;
use tokio::task::JoinHandle;

use crate::brokers::Brokers;
use crate::history::FaultKind::{BrokenLink, Cut, Deployment, Drain, FullQueue, Kill, Lag, Stall};
use crate::history::{Fault, FaultKind};

pub(crate) const BROKERS: usize = 3;
/// The `store.owner_grace_ms` of the seeds whose faults outlast the grace period.
pub(crate) const SHORT_GRACE_MS: u64 = 8_000;
/// The broker decides differently on the two sides of most of these times.
const DURATIONS_MS: [u64; 9] = [250, 1_000, 1_000, 2_000, 2_000, 3_000, 3_000, 5_000, 10_000];
const KINDS: [FaultKind; 12] =
    [Stall, Stall, Stall, Stall, Stall, Kill, Kill, Cut, Cut, Lag, Drain, Deployment];

/// The faults that a seed has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultMix {
    None,
    Machines,
    /// With [`SHORT_GRACE_MS`].
    LongAbsences,
    FullQueues,
    BrokenLinks,
    /// No fault either. A simulated socket holds too little for a batch above 1 MiB, unless one packet may have that size.
    LargeBatches,
}

impl FaultMix {
    pub(crate) fn draw(random: &mut Random) -> Self {
        match random.below(14) {
            0..4 => Self::None,
            4 => Self::LongAbsences,
            5 => Self::FullQueues,
            12 => Self::BrokenLinks,
            13 => Self::LargeBatches,
            _ => Self::Machines,
        }
    }

    pub(crate) fn has_faults(self) -> bool {
        !matches!(self, Self::None | Self::LargeBatches)
    }

    pub(crate) fn settings(self) -> String {
        match self {
            Self::None | Self::Machines | Self::BrokenLinks => String::new(),
            Self::LongAbsences => format!("store.owner_grace_ms = {SHORT_GRACE_MS}"),
            Self::LargeBatches => {
                "limits.packet_bytes_max = 2000000\nstore.record_bytes_max = 2097152".to_owned()
            }
            Self::FullQueues => "limits.queue_messages_max = 8".to_owned(),
        }
    }

    /// The faults of one round. A second fault begins during the first fault, at another broker.
    pub(crate) fn draw_round(self, random: &mut Random, from_ms: u64) -> Vec<Fault> {
        let broker = random.below(BROKERS as u64) as Host;
        let first = draw_fault(random, &KINDS, broker, from_ms);
        match self {
            Self::None | Self::LargeBatches => Vec::new(),
            Self::FullQueues => {
                vec![Fault { kind: FullQueue, lasts_ms: random.between(500, 3_000), ..first }]
            }
            Self::BrokenLinks => {
                vec![Fault { kind: BrokenLink, lasts_ms: random.between(12_000, 34_000), ..first }]
            }
            Self::LongAbsences => vec![Fault { lasts_ms: SHORT_GRACE_MS + random.below(4_000), ..first }],
            Self::Machines if matches!(first.kind, Stall | Cut | Lag) && random.once_in(6) => {
                let from_ms = from_ms + random.below(first.lasts_ms);
                vec![first, draw_fault(random, &[Stall, Kill], (broker + 1) % BROKERS, from_ms)]
            }
            Self::Machines => vec![first],
        }
    }
}

fn draw_fault(random: &mut Random, kinds: &[FaultKind], broker: Host, from_ms: u64) -> Fault {
    let kind = *random.pick(kinds).expect("there are kinds");
    let about_ms = *random.pick(&DURATIONS_MS).expect("there are durations");
    Fault { kind, broker, from_ms, lasts_ms: about_ms * random.between(75, 125) / 100 }
}

/// A fault from before its beginning until its end.
pub(crate) struct Injection {
    pub(crate) fault: Fault,
    /// The operator's commands, which end before the fault does.
    commands: Option<JoinHandle<()>>,
}

impl Injection {
    pub(crate) fn new(fault: Fault) -> Self {
        Self { fault, commands: None }
    }

    /// Returns whether the fault has yet to end.
    pub(crate) fn tick(&mut self, brokers: &mut Brokers, random: &mut Random) -> bool {
        let now_ms = brokers.world.now_ms();
        if now_ms == self.fault.from_ms {
            tracing::debug!("begins: {:?}, the leader is {:?}", self.fault, brokers.world.leader());
            self.begin(&mut brokers.world, random);
        }

        let is_due = now_ms >= self.fault.from_ms + self.fault.lasts_ms
            && self.commands.as_ref().is_none_or(JoinHandle::is_finished);
        !(is_due && self.end(brokers))
    }

    fn begin(&mut self, world: &mut World, random: &mut Random) {
        let Fault { kind, broker, .. } = self.fault;
        match kind {
            Stall => world.machine(broker).stop(),
            Kill => world.machine(broker).kill(),
            Cut => cut(world, broker, random),
            BrokenLink => break_link(world, random),
            Lag => world.lag(broker, random.between(20, 300)),
            Drain | Deployment => {
                self.commands = world.machine(broker).spawn(|node| drain(node, kind == Deployment))
            }
            FullQueue => {}
        }
    }

    /// Returns false if a further step follows.
    fn end(&mut self, brokers: &mut Brokers) -> bool {
        let Fault { kind, broker, .. } = self.fault;
        match kind {
            Stall => brokers.world.machine(broker).resume(),
            Kill => brokers.start(broker),
            Cut | BrokenLink => brokers.world.network.wires().heal(),
            Lag => brokers.world.network.wires().widen(),
            Deployment if self.commands.take().is_some() => {
                brokers.world.machine(broker).kill();
                brokers.start(broker);
                return false;
            }
            Drain | Deployment => return brokers.world.machine(broker).spawn(undrain).is_some(),
            FullQueue => {}
        }
        tracing::debug!("ends: {:?}", self.fault);
        true
    }
}

/// Cuts the links to one or both other brokers, in one or both directions.
fn cut(world: &World, broker: Host, random: &mut Random) {
    let (outgoing, incoming) =
        *random.pick(&[(true, true), (true, false), (false, true)]).expect("there are directions");
    let peers = if random.once_in(4) { 1 } else { BROKERS - 1 };
    tracing::debug!(outgoing, incoming, peers, "links are cut");

    for other in (1..=peers).map(|step| (broker + step) % BROKERS) {
        if outgoing {
            world.network.wires().block(broker, other);
        }
        if incoming {
            world.network.wires().block(other, broker);
        }
    }
}

/// Cuts the link between the followers, in one or both directions.
fn break_link(world: &World, random: &mut Random) {
    let leader = world.leader().unwrap_or(0);
    let [one, other] = [1, 2].map(|step| (leader + step) % BROKERS);

    world.network.wires().block(one, other);
    if !random.once_in(3) {
        world.network.wires().block(other, one);
    }
}

async fn drain(node: Node, stops: bool) {
    node.drain().await.expect("a healthy cluster drains a node");
    if stops {
        node.shutdown().await;
    }
}

async fn undrain(node: Node) {
    while node.undrain().await.is_err() {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}
