//! Decides the health of one node from what it knows about itself. A pure core.

use std::time::Duration;

use tabularaft_engine::raft::{Hearing, Stage, Stall};

use super::indexes::awaiting_space_text;

/// What a node knows about itself.
pub(super) struct Facts {
    pub(super) failed_task: Option<&'static str>,
    pub(super) has_stopped: bool,
    pub(super) is_stopping: bool,
    pub(super) why_down: Option<String>,
    pub(super) is_draining: bool,
    /// It has left its cluster, and is still alone.
    pub(super) has_left: bool,
    pub(super) is_unformed: bool,
    pub(super) reopening_failure: Option<String>,
    pub(super) replica: Option<ReplicaFacts>,
}

pub(super) struct ReplicaFacts {
    /// Why the node does not take part in Raft.
    pub(super) why_excluded: Option<String>,
    pub(super) disk_failure: Option<String>,
    pub(super) disk_hung_for: Option<Duration>,
    pub(super) unloaded_tables: usize,
    pub(super) unbuilt_indexes: usize,
    /// How far the build of one of those indexes is.
    pub(super) index_percent: Option<u64>,
    /// The free space on the volume for which one of those builds waits.
    pub(super) index_free_bytes: Option<u64>,
    pub(super) hearing: Hearing,
    /// The name of the leader that it hears, if no majority answers that one.
    pub(super) minority_leader: String,
    /// It leads, and has applied an entry of its own term.
    pub(super) is_leading: bool,
    /// It has applied the entry that announces this incarnation, and so all that was committed before its start.
    pub(super) is_announced: bool,
    /// A leader has lately said what is committed.
    pub(super) has_heard_commit: bool,
    pub(super) is_behind: bool,
    pub(super) has_no_room_for_snapshot: bool,
    pub(super) stall: Option<Stall>,
}

/// Why each check fails; `None` if it passes. The texts name no table, so they may be shown without authentication.
pub(crate) struct Verdict {
    pub(crate) process: Option<String>,
    pub(crate) tables: Option<String>,
    pub(crate) member: Option<String>,
    pub(crate) disk: Option<String>,
    pub(crate) quorum: Option<String>,
    pub(crate) caught_up: Option<String>,
    /// Why it should get no clients, although its store may work.
    pub(crate) serving: Option<String>,
    is_stopping: bool,
}

pub(crate) const RESTARTING: &str = "this node is restarting";
const STOPPING: &str = "this node is stopping";

pub(super) fn judge(facts: &Facts) -> Verdict {
    let absent = if facts.is_unformed { "this node is in no cluster yet" } else { RESTARTING };
    let absent = facts.reopening_failure.as_deref().unwrap_or(absent);
    let of_replica = |check: fn(&ReplicaFacts) -> Option<String>| {
        facts.replica.as_ref().map_or_else(|| Some(absent.to_owned()), check)
    };
    Verdict {
        process: process(facts),
        tables: of_replica(tables),
        member: of_replica(|replica| replica.why_excluded.clone()),
        disk: facts.replica.as_ref().and_then(disk),
        quorum: of_replica(quorum),
        caught_up: of_replica(caught_up),
        serving: serving(facts),
        is_stopping: facts.is_stopping,
    }
}

impl Verdict {
    /// Why the node acknowledges no entry.
    pub(crate) fn why_out_of_raft(&self) -> Option<&str> {
        self.member.as_deref().or(self.disk.as_deref())
    }

    /// Why not even its loaded tables can be relied on for current reads and for writes.
    pub(crate) fn why_not_current(&self) -> Option<&str> {
        [&self.process, &self.member, &self.disk, &self.quorum, &self.caught_up]
            .into_iter()
            .find_map(Option::as_deref)
    }

    /// Whether the quorum is the first problem of [`why_not_current`](Self::why_not_current).
    pub(crate) fn lacks_quorum_first(&self) -> bool {
        self.process.is_none() && self.why_out_of_raft().is_none() && self.quorum.is_some()
    }

    /// Why its store is not ready: the first problem of any check but `serving`.
    pub(crate) fn why_not_ready(&self) -> Option<&str> {
        self.why_not_current().or(self.tables.as_deref())
    }

    /// Why the cluster cannot count on it if another voter fails.
    pub(crate) fn why_unfit(&self) -> Option<&str> {
        self.why_not_ready().or(self.is_stopping.then_some(STOPPING))
    }
}

/// A failed disk is no reason for a restart: the node recovers by itself, and keeps its ram tables.
fn process(facts: &Facts) -> Option<String> {
    match facts.failed_task {
        // No restart helps a node whose data is damaged, and the failure names the remedy.
        Some(_) if facts.reopening_failure.is_some() => facts.reopening_failure.clone(),
        Some(task) => Some(format!("the task `{task}` has panicked or ended; restart the node")),
        None => facts.has_stopped.then(|| "this node has stopped".to_owned()),
    }
}

fn tables(replica: &ReplicaFacts) -> Option<String> {
    let progress = replica.index_percent.map(|percent| format!(", the current build is at {percent}%"));
    let lack_of_space = replica.index_free_bytes.map(|bytes| format!(", and {}", awaiting_space_text(bytes)));
    match (replica.unloaded_tables, replica.unbuilt_indexes) {
        (0, 0) => None,
        (0, count) => Some(format!(
            "secondary indexes that are still being built: {count}{}",
            progress.or(lack_of_space).unwrap_or_default()
        )),
        (count, _) => Some(format!("tables that are still being loaded: {count}")),
    }
}

fn disk(replica: &ReplicaFacts) -> Option<String> {
    let hung = |waited| Stall { stage: Stage::Sync, waited }.to_string();
    replica.disk_failure.clone().or_else(|| replica.disk_hung_for.map(hung))
}

fn quorum(replica: &ReplicaFacts) -> Option<String> {
    Some(match replica.hearing {
        Hearing::LeadsMajority if replica.is_leading => return None,
        Hearing::Majority(_) if replica.has_heard_commit => return None,
        Hearing::Majority(_) => "no leader yet: the elected node has committed no entry".to_owned(),
        Hearing::LeadsMajority => "no leader yet: this node was just elected".to_owned(),
        Hearing::LeadsMinority => "no leader: no majority of the voters answers this node".to_owned(),
        Hearing::Minority(_) => {
            format!("no leader: no majority of the voters answers {}", replica.minority_leader)
        }
        Hearing::Silence => "no leader: a majority of the voters is needed".to_owned(),
    })
}

fn caught_up(replica: &ReplicaFacts) -> Option<String> {
    // The checks `disk` and `quorum` report the other stages.
    if let Some(stall @ Stall { stage: Stage::Decide | Stage::Apply, .. }) = replica.stall {
        Some(stall.to_string())
    } else if replica.is_leading {
        None
    } else if replica.has_no_room_for_snapshot {
        Some("this node needs a snapshot, and its volume has no room for it; free some space".to_owned())
    } else if !replica.is_announced {
        Some("this node has not caught up with the log yet".to_owned())
    } else {
        replica.is_behind.then(|| "this node is far behind the leader's log".to_owned())
    }
}

fn serving(facts: &Facts) -> Option<String> {
    if facts.is_stopping {
        Some(STOPPING.to_owned())
    } else if let Some(why) = &facts.why_down {
        Some(format!("the services of this node are down: {why}"))
    } else if facts.has_left {
        Some("this node has left its cluster; `store-admin cluster join` or `discovery resume` lets it join again, and `cluster form` lets it serve alone".to_owned())
    } else {
        facts.is_draining.then(|| "this node is drained".to_owned())
    }
}
