//! How often each event happened in a run, to show that every kind of fault does happen.

use std::collections::BTreeMap;
use std::fmt;

/// All kinds of faults.
pub const FAULTS: [&str; 38] = [
    // Processes and machines.
    "kill",
    "restart",
    "pause",
    "loss of power",
    "loss of power before a sync",
    "loss of power of all",
    "loss of power of all voters",
    "kill of all",
    "kill of a joiner",
    "clock jump",
    "starved sequencer",
    "move to another address",
    "wrong advertised address",
    // The network.
    "delay and loss",
    "narrow link",
    "partition",
    "partition of the leader",
    "one-way partition",
    "partial partition",
    "star-shaped partition",
    "all links cut",
    "broken connections",
    // Disks.
    "slow disk",
    "full disk",
    "full disks of all",
    "failing sync",
    "failing data directory",
    "backup of a data directory",
    "data directory copied to another machine",
    "lost identity file",
    "missing file or folder",
    "damaged page",
    // The cluster.
    "join",
    "leave",
    "removal",
    "table created or dropped",
    "copy mode",
    "forgetful source of copies",
];

/// Events that only faults cause.
const EFFECTS: [&str; 31] = [
    // The network.
    "packet held up",
    "packet lost and sent again",
    "packet that overtook another",
    "packet held back by a partition",
    "request that came twice",
    // Disks.
    "write refused by a full disk",
    "sync that failed",
    "change of the data directory that failed",
    "sync for which there was no power",
    "file that lost what was not synced",
    "torn write",
    "data directory put back",
    "data directory that was found to be put back",
    "second node on the same data that was refused",
    "start refused without an identity",
    "start refused for a missing file",
    "start refused for a damaged page",
    "founding that was cut off",
    // The cluster.
    "table copied",
    "snapshot taken on",
    "copy refused for its digest",
    "entry dropped by the term fence",
    "entry lost behind one under way",
    "member that came back after a crash",
    "removal completed by the next leader",
    "change of the members whose caller went away",
    "election",
    "look for records that outlived their owners",
    "leader that stepped down without a majority",
    "change of voters",
    "node that had applied what the quorum forgot",
];

fn kinds() -> impl Iterator<Item = &'static str> {
    FAULTS.into_iter().chain(EFFECTS)
}

/// Counts what happened.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventCounts(BTreeMap<&'static str, u64>);

impl EventCounts {
    pub fn count(&mut self, what: &'static str) {
        *self.0.entry(what).or_default() += 1;
    }

    /// Adds what was counted elsewhere.
    pub fn add(&mut self, other: &EventCounts) {
        self.add_all(&other.0);
    }

    pub fn add_all(&mut self, counted: &BTreeMap<&'static str, u64>) {
        for (what, count) in counted {
            *self.0.entry(what).or_default() += count;
        }
    }

    /// How often it happened.
    #[must_use]
    pub fn of(&self, what: &str) -> u64 {
        self.0.get(what).copied().unwrap_or(0)
    }

    /// What never happened.
    pub fn missing(&self) -> impl Iterator<Item = &'static str> {
        kinds().filter(|kind| self.of(kind) == 0)
    }

    /// Counted events that are missing in the lists above.
    pub fn unknown(&self) -> Vec<&'static str> {
        self.0.keys().copied().filter(|what| kinds().all(|kind| kind != *what)).collect()
    }
}

impl fmt::Display for EventCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for kind in kinds().chain(self.unknown()) {
            writeln!(f, "{:>10}  {kind}", self.of(kind))?;
        }
        Ok(())
    }
}
