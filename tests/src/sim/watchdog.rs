//! Invariants that are checked while the cluster runs.

use std::collections::{BTreeMap, BTreeSet};

use tabularaft::Node;
use tabularaft::internal::Standing;
use tabularaft::internal::store::TableDigest;

use super::execute::{ACCOUNTS, Account, DEPOSIT, LEASE_MS, Lease};
use super::large::ENTRY_BYTES_MAX;
use super::world::World;

/// How many indexes back the contents of tables are remembered.
const CONTENTS_KEPT: usize = 256;

/// Which cluster: a node that leaves founds one of its own.
type Cluster = u128;
type Contents = BTreeMap<String, TableDigest>;

/// Remembers what it has seen, and reports contradictions.
#[derive(Debug, Default)]
pub(super) struct Watchdog {
    /// The leader of each term.
    leaders: BTreeMap<(Cluster, u64), u64>,
    /// What is committed at each index: a term and a checksum.
    committed: BTreeMap<(Cluster, u64), (u64, u32)>,
    /// The last committed entry that had to be synced. All before it are on the disks of a majority.
    synced: BTreeMap<Cluster, u64>,
    /// Up to where each node's log was compared.
    compared: BTreeMap<(Cluster, u64), u64>,
    /// Leases whose time has not passed: when their writers began, and the first index at which they were seen.
    leases: BTreeMap<(Cluster, u64), (u64, u64)>,
    /// The contents of the tables at an index, and the node that had them first.
    contents: BTreeMap<(Cluster, u64), (String, Contents)>,
    /// Nodes that had no vote when all voters lost power, with their term at that time: their contents may
    /// differ from those of the others until they have an entry of a later term.
    doubted: BTreeMap<(Cluster, u64), u64>,
}

impl Watchdog {
    /// Checks all running nodes.
    ///
    /// # Errors
    ///
    /// The invariant that is violated.
    pub(super) fn look(&mut self, world: &World) -> Result<(), String> {
        for (_, node) in world.nodes() {
            // Nodes that are founding different clusters have no id yet by which they could be told apart.
            let Some(standing) = node.standing().filter(|standing| standing.cluster != 0) else { continue };
            let checked = self.check_leader(&standing).and_then(|()| check_order(&standing));
            checked.map_err(|why| format!("{}: {why}", node.name()))?;
            if self.is_doubted(node, &standing) {
                continue;
            }
            let checked = Ok(())
                .and_then(|()| self.check_log(node, &standing))
                .and_then(|()| self.check_contents(node, &standing))
                .and_then(|()| check_money(node))
                .and_then(|()| self.check_leases(node, standing.cluster, world.now_ms() * 1_000));
            checked.map_err(|why| format!("{}: {why}", node.name()))?;
        }
        Ok(())
    }

    /// Notes that all machines, or all voters, lose power at once. Committed entries after the last one that had
    /// to be synced may be lost.
    pub(super) fn lose_what_was_not_synced(&mut self) {
        let synced = &self.synced;
        let lasts = |(cluster, index): &(Cluster, u64)| synced.get(cluster).is_some_and(|last| index <= last);
        self.committed.retain(|at, _| lasts(at));
        self.contents.retain(|at, _| lasts(at));
        for ((cluster, _), compared) in &mut self.compared {
            *compared = (*compared).min(synced.get(cluster).copied().unwrap_or(0));
        }
    }

    /// Notes that all voters lose power. Each node without a vote may hold entries that they lose: in memory, or in
    /// a log that happened to reach its disk.
    pub(super) fn doubt(&mut self, world: &World) {
        for (host, node) in world.nodes() {
            let Some(standing) = node.standing() else { continue };
            let voters = node.voters();
            let learners = node.raft_group().into_iter().filter(|id| !voters.contains(id));
            for learner in learners.chain(world.learners.contains(&host).then_some(standing.node)) {
                let term = self.doubted.entry((standing.cluster, learner)).or_default();
                *term = standing.term.max(*term);
            }
        }
    }

    fn is_doubted(&mut self, node: &Node, standing: &Standing) -> bool {
        let key = (standing.cluster, standing.node);
        let Some(term) = self.doubted.get(&key) else { return false };
        let last = node.log_entries(standing.last..standing.last + 1);
        if last.last().is_some_and(|last| last.term > *term) {
            self.doubted.remove(&key);
            return false;
        }
        true
    }

    /// At most one leader per term.
    fn check_leader(&mut self, standing: &Standing) -> Result<(), String> {
        if !standing.leads {
            return Ok(());
        }
        let leader = *self.leaders.entry((standing.cluster, standing.term)).or_insert(standing.node);
        if leader == standing.node {
            return Ok(());
        }
        Err(format!("nodes {leader} and {} both lead in term {}", standing.node, standing.term))
    }

    /// The committed entry at an index is the same on all nodes and never changes.
    fn check_log(&mut self, node: &Node, standing: &Standing) -> Result<(), String> {
        let compared = self.compared.entry((standing.cluster, standing.node)).or_default();
        let committed = standing.committed.min(standing.last);
        for entry in node.log_entries(*compared + 1..committed + 1) {
            let at = (standing.cluster, entry.index);
            let known = *self.committed.entry(at).or_insert((entry.term, entry.checksum));
            if known != (entry.term, entry.checksum) {
                return Err(format!(
                    "the committed entry {} has term {}, another node has committed one of term {} there",
                    entry.index, entry.term, known.0
                ));
            }
            if entry.bytes > ENTRY_BYTES_MAX {
                return Err(format!(
                    "entry {} has {} bytes: it was not closed in time",
                    entry.index, entry.bytes
                ));
            }
            if entry.synced {
                let synced = self.synced.entry(standing.cluster).or_default();
                *synced = entry.index.max(*synced);
            }
        }
        *compared = committed.max(*compared);
        Ok(())
    }

    /// Two nodes at one index hold the same records in the tables they share.
    fn check_contents(&mut self, node: &Node, standing: &Standing) -> Result<(), String> {
        let Some(view) = node.store_view() else { return Ok(()) };
        let mut contents = Contents::new();
        for copy in view.tables().filter(|copy| copy.is_ready()) {
            let digest = match copy.digest() {
                Ok(digest) => digest,
                // The read has met a fault of the disk, and the node knows.
                Err(_) if node.standing().is_some_and(|now| now.disk_failed) => return Ok(()),
                Err(error) => return Err(error.to_string()),
            };
            contents.insert(copy.def().name.to_string(), digest);
        }
        let at = (standing.cluster, view.applied_index().0);
        let (other, known) =
            self.contents.entry(at).or_insert_with(|| (node.name().to_string(), Contents::new()));
        for (table, digest) in contents {
            let known = known.entry(table.clone()).or_insert(digest);
            if *known != digest {
                return Err(format!(
                    "table {table} at index {} differs from that of {other}: {digest:?}, {known:?}",
                    at.1
                ));
            }
        }
        let of_cluster = self.contents.range((standing.cluster, 0)..=(standing.cluster, u64::MAX));
        if let Some((&oldest, _)) = of_cluster.rev().nth(CONTENTS_KEPT) {
            self.contents.remove(&oldest);
        }
        Ok(())
    }
}

impl Watchdog {
    /// No record is deleted before its time to live has passed.
    fn check_leases(&mut self, node: &Node, cluster: Cluster, now_us: u64) -> Result<(), String> {
        let Ok(view) = node.view() else { return Ok(()) };
        let Ok(held) = view.table::<Lease>().and_then(|leases| leases.all()) else { return Ok(()) };
        let index = view.log_index().0;
        let is_young = |began_us: u64| now_us < began_us + LEASE_MS * 1_000;
        for lease in held.iter().filter(|lease| is_young(lease.began_us)) {
            let (_, seen_at) = self.leases.entry((cluster, lease.number)).or_insert((lease.began_us, index));
            *seen_at = index.min(*seen_at);
        }
        self.leases.retain(|_, (began_us, _)| is_young(*began_us));
        let held: BTreeSet<u64> = held.iter().map(|lease| lease.number).collect();
        let gone = self.leases.iter().find(|((of, number), (_, seen_at))| {
            *of == cluster && *seen_at <= index && !held.contains(number)
        });
        match gone {
            Some(((_, number), (began_us, seen_at))) => Err(format!(
                "lease {number}, seen at index {seen_at}, is gone at index {index} after {} of {LEASE_MS} ms",
                (now_us - began_us) / 1_000
            )),
            None => Ok(()),
        }
    }
}

/// Whether no node has a lease any more.
pub(super) fn leases_are_gone(world: &World) -> bool {
    let is_empty = |node: &Node| {
        let leases = node.view().and_then(|view| view.table::<Lease>().and_then(|leases| leases.count()));
        leases.is_ok_and(|leases| leases == 0)
    };
    world.nodes().all(|(_, node)| is_empty(node))
}

/// purged <= checkpointed <= applied <= end of the log
fn check_order(standing: &Standing) -> Result<(), String> {
    let Standing { purged, checkpointed, applied, last, .. } = *standing;
    if purged <= checkpointed && checkpointed <= applied && applied <= last {
        return Ok(());
    }
    Err(format!("purged {purged}, checkpointed {checkpointed}, applied {applied}, end of log {last}"))
}

/// Every view shows a moment between two transactions.
fn check_money(node: &Node) -> Result<(), String> {
    let Ok(view) = node.view() else { return Ok(()) };
    let Ok(accounts) = view.table::<Account>().and_then(|accounts| accounts.all()) else { return Ok(()) };
    let total: u64 = accounts.iter().map(|account| account.balance).sum();
    if accounts.is_empty() || total == ACCOUNTS * DEPOSIT {
        return Ok(());
    }
    Err(format!("all accounts together hold {total}: {accounts:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_of_all_power_takes_only_what_was_committed_after_the_last_entry_that_had_to_be_synced() {
        let mut watchdog = Watchdog::default();
        for index in 1..=5 {
            watchdog.committed.insert((7, index), (1, 0));
            watchdog.contents.insert((7, index), ("n1@localhost".to_owned(), Contents::new()));
        }
        watchdog.compared.extend([((7, 1), 5), ((7, 2), 2)]);
        watchdog.synced.insert(7, 3);
        watchdog.leaders.insert((7, 1), 1);
        watchdog.lose_what_was_not_synced();
        let kept: Vec<_> = (1..=3).map(|index| (7, index)).collect();
        assert!(watchdog.committed.keys().eq(&kept) && watchdog.contents.keys().eq(&kept));
        assert_eq!(watchdog.compared, BTreeMap::from([((7, 1), 3), ((7, 2), 2)]));
        assert_eq!(watchdog.leaders.len(), 1, "votes are synced");
    }
}
