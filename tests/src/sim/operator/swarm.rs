//! What a seed has of all that a run may have. With few kinds in each run, rare combinations are frequent.

use tabularaft::NodeConfig;

use super::kind::{NodeKind, TableKind};
use crate::sim::fault::Fault;
use crate::sim::network::Host;
use crate::sim::random::Random;

/// With slower disks, nodes that join at once exceed the time for their admission: see `docs/reference/limits.md`.
const DISK_PERIOD_MS_MAX: u64 = 1_200;

pub(in crate::sim) struct Swarm {
    seed: u64,
}

impl Swarm {
    pub(in crate::sim) fn new(seed: u64) -> Self {
        Self { seed }
    }

    /// Whether this seed has something that one in this many seeds has.
    fn has(&self, what: &str, one_in: u64) -> bool {
        Random::new(self.seed, what).once_in(one_in)
    }

    pub(in crate::sim) fn configure(&self, config: &mut NodeConfig) {
        config.heartbeat_ms = config.election_ms / 4;
        config.ram_grace_ms = NodeConfig::default().ram_grace_ms;
        config.write_timeout_ms = self.write_timeout_ms();
        if self.writes_much() {
            config.checkpoint_bytes = 512 * 1024;
        }
        if self.has("voters that are replaced soon", 3) {
            config.membership.replace_voter_after_ms = 4_000;
            config.membership.stabilization_ms = 1_000;
        }
    }

    pub(in crate::sim) fn write_timeout_ms(&self) -> u64 {
        if self.has_slow_disks() { 10_000 } else { 4_000 }
    }

    pub(in crate::sim) fn has_slow_disks(&self) -> bool {
        self.has("slow disks", 8)
    }

    pub(in crate::sim) fn stalls_the_leader(&self) -> bool {
        self.has("stalled leader", 5)
    }

    /// Whether the learner, if there is one, has a `hold_only` list.
    pub(in crate::sim) fn has_hold_only_list(&self) -> bool {
        self.has("hold-only list", 2)
    }

    pub(super) fn deploys(&self) -> bool {
        self.has("deployments", 2)
    }

    pub(in crate::sim) fn stores_indexes(&self) -> bool {
        self.has("stored indexes", 2)
    }

    /// The machine whose clock is an hour ahead.
    pub(super) fn wrong_clock(&self) -> Option<Host> {
        let mut random = Random::new(self.seed, "wrong clock");
        (self.deploys() && random.once_in(2)).then(|| random.below(3) as Host)
    }

    pub(super) fn writes_much(&self) -> bool {
        self.has("large writes", 5)
    }

    /// The machine without a disk. It is neither the founder nor its first peer.
    pub(in crate::sim) fn diskless(&self) -> Option<Host> {
        let mut random = Random::new(self.seed, "diskless");
        random.once_in(3).then(|| random.between(2, 3) as Host)
    }

    /// Whether all machines are members from the beginning, so that there may be a spare one.
    pub(in crate::sim) fn uses_all_machines(&self) -> bool {
        self.has("all machines", 2)
    }

    /// How the machines differ for the whole run.
    pub(in crate::sim) fn conditions(&self, machines: usize, election_ms: u64) -> Vec<Fault> {
        let mut random = Random::new(self.seed, "conditions");
        let far = self.has("slow link", 3).then(|| random.below(machines as u64) as Host);
        let mut conditions = Vec::new();
        for host in 0..machines {
            // Work waits for half of the period on average.
            if self.has_slow_disks() && !random.once_in(5) {
                let period_ms = random.between(election_ms, election_ms * 3 / 2);
                conditions.push(Fault::DiskPeriod(host, period_ms.min(DISK_PERIOD_MS_MAX)));
            }
            if self.has("small volumes", 6) && !random.once_in(4) {
                conditions.push(Fault::SmallVolume(host, random.between(1 << 20, 32 << 20)));
            }
            if let Some(far) = far.filter(|far| *far != host) {
                conditions.push(Fault::Narrow {
                    between: (far, host),
                    bytes_per_ms: random.between(30, 200),
                    delay_ms: random.below(40),
                });
            }
        }
        conditions
    }

    pub(super) fn has_fault(&self, kind: &str) -> bool {
        self.has(kind, 2)
    }

    pub(super) fn node_kinds(&self) -> Vec<NodeKind> {
        let mut kinds: Vec<_> =
            NodeKind::ALL.iter().copied().filter(|kind| self.has(kind.accepted(), 3)).collect();
        // These are accepted only after another one.
        for (kind, before) in
            [(NodeKind::Join, NodeKind::Leave), (NodeKind::RevokeToken, NodeKind::CreateToken)]
        {
            if kinds.contains(&kind) {
                kinds.extend([before, kind]);
            }
        }
        // A prepared node has to restart, which ends a cluster whose only member has no disk.
        if self.diskless().is_some()
            && kinds.iter().any(|kind| matches!(kind, NodeKind::Leave | NodeKind::Remove))
        {
            kinds.retain(|kind| *kind != NodeKind::PrepareShutdown);
        }
        kinds
    }

    /// Each with a weight of its own, since some states take several requests of one kind.
    pub(super) fn table_kinds(&self) -> Vec<TableKind> {
        let mut random = Random::new(self.seed, "weights");
        let kinds = TableKind::ALL.iter().copied().filter(|kind| self.has(kind.accepted(), 3));
        kinds.flat_map(|kind| vec![kind; 1 << random.below(4)]).collect()
    }
}
