//! What one node has learned about all members, as the rules for recovering and advising need it.

use litemap::LiteMap;
use tabularaft_engine::copy_safety::MemberCopy;
use tabularaft_engine::replica::awaited_holder::AwaitedHolder;
use tabularaft_engine::voters::Voters;
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::Position;

use super::voting::Candidate;

#[derive(Debug, Clone)]
pub(crate) struct ClusterFacts {
    /// The node that has gathered the facts.
    pub(crate) asked: NodeId,
    /// Whether the asked node is stopped for its old files. Its members, voters and tables are outdated then.
    pub(crate) is_on_old_files: bool,
    /// The members whose release speaks another version of the protocol.
    pub(crate) of_other_protocol: Vec<NodeId>,
    /// The leader that a majority follows, if any member that answers knows such a leader.
    pub(crate) leader: Option<NodeId>,
    pub(crate) voters: Voters,
    pub(crate) voters_max: usize,
    pub(crate) members: Vec<MemberFacts>,
    /// The replicated tables.
    pub(crate) tables: LiteMap<TableId, TableFacts>,
    /// Whether a table waits for a member: at the leader, or without a leader at any member.
    pub(crate) has_waiting_table: bool,
    /// Whether no member that answers has had a leader for far longer than an election takes.
    pub(crate) stays_leaderless: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Attendance {
    Running,
    /// A process answers, but reports nothing: it restarts, or it joins.
    Starting,
    /// No process listens at the member's address.
    Stopped,
    /// The member may still run, behind a cut.
    Unreachable,
    /// A process runs at the member's address without the member's data.
    WithoutData,
    /// A node of the member's name runs at its address, in another cluster.
    InOtherCluster,
    /// The member's node runs on files of another history, and has stopped for those files.
    OnOldFiles,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MemberFault {
    /// The member resumes by itself once the cause is gone, as on a full disk.
    Passing,
    /// The member works, but would not start again.
    MissingFiles,
    /// The member cannot open its data again.
    Damaged,
    /// A process answers, but does not acknowledge the leader's log.
    Stuck,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct MemberFacts {
    pub(crate) node: NodeId,
    pub(crate) attendance: Attendance,
    /// Whether its settings and its copies allow the member a vote.
    pub(crate) may_vote: bool,
    /// Nobody has to start such a member again, or to remove it.
    pub(crate) is_disposable: bool,
    /// Whether the member takes part in Raft now. It does not after a crash of its machine.
    pub(crate) is_in_raft: bool,
    pub(crate) has_disk: Option<bool>,
    /// The end of its log, which a recovery would keep.
    pub(crate) last: Option<Position>,
    /// What a backup at the member would have.
    pub(crate) applied: Option<Position>,
    pub(crate) fault: Option<MemberFault>,
    /// False if its report is missing.
    pub(crate) gives_advice: bool,
    /// Whether a restore at the member can keep the live records. False if its report is missing.
    pub(crate) can_merge_restore: bool,
    /// Whether the member may answer the leader, although it does not answer the asked node. Its removal would be refused.
    pub(crate) may_answer_leader: bool,
    /// Whether a copy or an index waits for room on the member's volume.
    pub(crate) lacks_room: bool,
    /// Whether the member does not stand for election until it restarts, or hears of a leader.
    pub(crate) awaits_newer_log: bool,
    /// Whether the member's log waits for a disk that does not count as hung yet.
    pub(crate) awaits_disk: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct TableFacts {
    /// One for each member.
    pub(crate) copies: Vec<MemberCopy>,
    /// False for the store's own tables, and for records that end with their owner.
    pub(crate) is_restorable: bool,
    /// No client writes to such a table, and no restore merges records into it.
    pub(crate) is_read_only: bool,
    /// Whom the table waits for at the asked node.
    pub(crate) awaited: Option<AwaitedHolder<NodeId>>,
}

impl MemberFacts {
    pub(crate) fn runs(&self) -> bool {
        self.attendance == Attendance::Running
    }

    /// Whether a change of the voters, which the operator orders some seconds later, can count on the member.
    pub(crate) fn takes_entries(&self) -> bool {
        self.is_in_raft && !self.awaits_disk
    }

    pub(crate) fn is_missing(&self) -> bool {
        !matches!(self.attendance, Attendance::Running | Attendance::Starting)
    }
}

impl TableFacts {
    pub(crate) fn is_loaded_at(&self, node: NodeId) -> bool {
        self.copies.iter().any(|copy| copy.node == node && copy.is_loaded())
    }

    /// Whether the member has records of the table that outlast its process.
    pub(crate) fn is_on_disk_of(&self, node: NodeId) -> bool {
        self.copies.iter().any(|copy| copy.node == node && copy.is_loaded() && copy.may_be_on_disk())
    }
}

impl ClusterFacts {
    pub(crate) fn votes(&self, node: NodeId) -> bool {
        self.voters.has(node)
    }

    pub(crate) fn running(&self) -> impl Iterator<Item = &MemberFacts> {
        self.members.iter().filter(|member| member.runs())
    }

    pub(crate) fn is_stuck(&self, node: NodeId) -> bool {
        self.members.iter().any(|member| member.node == node && member.fault == Some(MemberFault::Stuck))
    }

    pub(crate) fn restorable_tables(&self) -> impl Iterator<Item = (TableId, &TableFacts)> {
        self.tables.iter().filter(|(_, table)| table.is_restorable).map(|(id, table)| (*id, table))
    }

    pub(crate) fn may_have_disk_copy(&self, node: NodeId) -> bool {
        let mut copies = self.restorable_tables().flat_map(|(_, table)| &table.copies);
        copies.any(|copy| copy.node == node && copy.may_be_on_disk())
    }

    /// Whether the members that count are a majority of the voters. A joiner that knows no voters yet assumes so.
    pub(crate) fn is_majority(&self, counts: impl Fn(&MemberFacts) -> bool) -> bool {
        let counts = |voter| self.members.iter().any(|member| member.node == voter && counts(member));
        self.voters.is_unknown() || self.voters.has_majority(counts)
    }

    /// The members as the rule for votes sees them, without zones.
    pub(crate) fn candidates(&self) -> Vec<Candidate> {
        let candidates = self.members.iter().map(|member| Candidate {
            node: member.node,
            may_vote: member.may_vote,
            votes: self.votes(member.node),
            is_able: member.runs() && member.is_in_raft,
            leads: self.leader == Some(member.node),
            has_disk: member.has_disk,
            ..Candidate::default()
        });
        candidates.collect()
    }
}
