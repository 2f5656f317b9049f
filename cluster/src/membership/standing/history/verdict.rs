//! Which side of two different histories stops. Each voter decides for itself, from the two summaries.
//!
//! Each start has a count and a nonce, such as `2b`. A history has the starts that were announced in it, so the starts show
//! which side has begun on a copy:
//!
//! ```text
//! n1 founds the cluster in start 1a, and its volume is copied -> n2 and n3 join, and clients write
//!
//! restored: n1 is lost, and begins start 2b on the copy -> n1 is the sole voter there, and elects itself
//!           n1 sees three voters that lack its start 2b -> n1 stops; n2 and n3 see fewer voters, and continue
//! drill:    n1 keeps running in start 1a, and a clone begins start 2b on the copy
//!           n1 finds its own start 1a in the clone's history -> n1 continues; the clone does not find 2b, and stops
//! ```

use tabularaft_engine::replica::Replica;
use tabularaft_store::Incarnation;

use super::summary::{HistorySummary, NodeHistory, StartRecord};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HistoryVerdict {
    /// The peer's side runs on a copy.
    Continue,
    /// This node runs on old files, and waits for an operator.
    Stop,
    /// The same, but the other history expects this node, so it rejoins unless this start has accepted a write.
    StopAndRejoin,
}

/// The voter that decides.
pub(super) struct Deciding<'a> {
    incarnation: Incarnation,
    address: &'a str,
    /// Unless the state keeps former starts, the summary lacks the start before the present start.
    former_start: Option<u64>,
}

impl<'a> Deciding<'a> {
    pub(super) fn of(replica: &'a Replica) -> Self {
        Self {
            incarnation: replica.incarnation,
            address: &replica.advertise,
            former_start: replica.former_start.get().copied(),
        }
    }

    pub(super) fn verdict(&self, own: &HistorySummary, theirs: &HistorySummary) -> HistoryVerdict {
        let Incarnation { node, start } = self.incarnation;
        let Some(here) = own.node(node) else { return HistoryVerdict::Continue };
        let removed_long_ago =
            NodeHistory { id: node, name: here.name.clone(), address: None, starts: Vec::new() };
        let there = theirs.node(node).unwrap_or(&removed_long_ago);
        // A node that the other history has never admitted did not exist when the files were copied.
        if node >= theirs.next_node_id || here.name != there.name {
            return HistoryVerdict::Continue;
        }

        let runs_elsewhere = there.address.as_deref().is_some_and(|address| address != self.address);
        // The other history has this very start, so its files were copied from this running node.
        let is_clone = match there.record_of(start) {
            StartRecord::Present => true,
            StartRecord::Absent => false,
            StartRecord::Forgotten => runs_elsewhere && !theirs.keeps_former_starts,
        };
        // So it looks to both sides when a drill uses a copy from before the original's last restart.
        let is_undecidable = theirs.voters == own.voters && runs_elsewhere && here.lacks_a_start_of(there);
        if is_clone || is_undecidable || theirs.voters < own.voters {
            return HistoryVerdict::Continue;
        }

        // Only a sole voter knows of all writes, and only of those since its start.
        let knows_all_writes = own.voters == 1 && self.is_first_start_on_old_files(here, there);
        // Perhaps under a later id.
        let is_expected = theirs
            .nodes
            .iter()
            .any(|member| member.name == here.name && member.address.as_deref() == Some(self.address));
        if knows_all_writes && is_expected { HistoryVerdict::StopAndRejoin } else { HistoryVerdict::Stop }
    }

    /// Needs proof that the other history has the start just before the present start. A start that either side has
    /// forgotten may have run on the old files, and acknowledged writes.
    fn is_first_start_on_old_files(&self, here: &NodeHistory, there: &NodeHistory) -> bool {
        here.starts.iter().chain(&self.former_start).any(|&start| {
            let is_previous =
                Incarnation { start, ..self.incarnation }.starts() + 1 == self.incarnation.starts();
            is_previous && there.starts.contains(&start)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::HistoryVerdict::{Continue, Stop, StopAndRejoin};
    use super::*;

    /// Each start is its count, and a letter as its nonce. The text is the wire format.
    fn history(voters: u64, address: &str, starts: &str) -> HistorySummary {
        let starts: Vec<u64> = starts
            .split(' ')
            .map(str::as_bytes)
            .map(|start| u64::from(start[0] - b'0') << 32 | u64::from(start[1]))
            .collect();
        let json = format!(
            r#"{{"cluster_id":7,"applied":{{"term":1,"index":9}},"last_synced":null,"voters":{voters},"next_node_id":2,
                "keeps_former_starts":true,"term_bounds":[],"nodes":[{{"id":1,"name":"n1@host","address":"{address}","starts":{starts:?}}}]}}"#
        );
        serde_json::from_str(&json).unwrap()
    }

    #[test]
    fn the_side_on_old_files_stops_and_an_original_continues() {
        for (case, (voters, starts), theirs, expected) in [
            ("restored founder", (1, "1a 2b"), history(3, "here", "1a"), StopAndRejoin),
            ("the original had restarted", (1, "1a 2b"), history(3, "here", "1a 2c 3c"), StopAndRejoin),
            ("the same below level 5", (1, "2b"), history(3, "here", "3c"), Stop),
            ("the peers have forgotten that start", (1, "1a 2b 3b"), history(3, "here", "8c 9c"), Stop),
            ("second start on the old files", (1, "1a 2b 3b"), history(3, "here", "1a"), Stop),
            ("restored at another address", (1, "1a 2b"), history(3, "there", "1a 2c"), Stop),
            ("restored majority", (3, "1a 2b"), history(5, "here", "1a"), Stop),
            ("the clone of a drill", (1, "1a 2b"), history(1, "there", "1a"), Stop),
            ("its original", (1, "1a"), history(3, "there", "1a 2b"), Continue),
            (
                "its original below level 5",
                (1, "1a"),
                HistorySummary { keeps_former_starts: false, ..history(3, "there", "2b") },
                Continue,
            ),
            ("many restarts ago, and moved", (1, "1a 2b"), history(3, "there", "8c 9c"), Stop),
            (
                "many removals ago",
                (1, "1a 2b"),
                HistorySummary { nodes: Vec::new(), ..history(3, "", "1a") },
                Stop,
            ),
            ("its original after a restart", (1, "1a 2c"), history(1, "there", "1a 2b"), Continue),
            ("a peer of a restored founder", (3, "1a 2c"), history(1, "here", "1a"), Continue),
        ] {
            let own = history(voters, "here", starts);
            let incarnation = Incarnation { node: 1, start: *own.nodes[0].starts.last().unwrap() };
            let deciding = Deciding { incarnation, address: "here", former_start: None };
            assert_eq!(deciding.verdict(&own, &theirs), expected, "{case}");
        }
    }

    #[test]
    fn below_level_5_only_the_start_just_before_allows_a_rejoin() {
        for (case, starts, their_start, expected) in [
            ("first start on the old files", "1a 2b", "1a", StopAndRejoin),
            ("second start, and the original had restarted", "2b 3b", "4c", Stop),
            ("second start, and the replay has ended before the first start", "1a 3b", "1a", Stop),
        ] {
            let mut own = history(1, "here", starts);
            let former_start = Some(own.nodes[0].starts.remove(0));
            let incarnation = Incarnation { node: 1, start: own.nodes[0].starts[0] };

            let deciding = Deciding { incarnation, address: "here", former_start };
            assert_eq!(deciding.verdict(&own, &history(3, "here", their_start)), expected, "{case}");
        }
    }
}
