//! The part of a member's report that the advice of the status rests on.

use std::collections::BTreeSet;
use std::path::Path;

use serde::{Deserialize, Serialize};
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::raft::{Hearing, RaftHandle, Stage};
use tabularaft_engine::replica::{Replica, waiting};
use tabularaft_engine::transfer::room::unsaved_text;
use tabularaft_schema::__private::LeanCollect;
use tabularaft_schema::{NodeId, TableId};
use tabularaft_store::{Position, TableView};

use crate::membership::standing::node_standing::NodeStanding;
use crate::node::health::indexes::no_room_text;
use crate::node::shared::NodeShared;

/// An election takes far less.
pub(crate) const LEADERLESS_MS: u64 = 10_000;
const ROOM_WARNINGS_MAX: usize = 10;

/// What the advice of the status needs to know about a member.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AdviceReport {
    /// The leader that it hears, if a majority follows that leader. It names itself only once it has committed an entry.
    pub(crate) leader: Option<NodeId>,
    pub(crate) applied: Option<Position>,
    pub(crate) data_dir: Option<String>,
    pub(crate) listen: String,
    /// Whether the last error is about a missing file.
    pub(crate) lacks_files: bool,
    /// Whether the last error is about a rejoin.
    pub(crate) fails_to_rejoin: bool,
    /// Whether it leads, and refuses records for the disk.
    pub(crate) refuses_disc_writes: bool,
    /// Whether it knows of any member with a disk, which may be silent by now.
    pub(crate) knows_of_disk: bool,
    /// Whether it has followed a leader with a majority within [`LEADERLESS_MS`].
    pub(crate) had_leader: bool,
    /// Whether it leaves the first election after a power loss to a voter with a newer log.
    pub(crate) awaits_newer_log: bool,
    /// Of a leader: the followers that answer it.
    pub(crate) heard_followers: Option<BTreeSet<NodeId>>,
    /// Of a leader: the followers that do not acknowledge its log, each with the last error.
    pub(crate) follower_errors: Vec<(NodeId, String)>,
    /// Why it takes no entries although it is in Raft.
    pub(crate) why_stuck: Option<String>,
    /// The tables that are not on its disk, because their first save or their copy was given up.
    pub(crate) unsaved_tables: Vec<TableId>,
    /// About the first of those tables, and of the indexes that wait for room.
    pub(crate) room_warnings: Vec<String>,
    /// The tables that it is still copying to its disk.
    pub(crate) arriving_tables: Vec<TableId>,
    /// The tables whose first save is under way.
    pub(crate) saving_tables: Vec<TableId>,
    /// Whether its log has waited for the disk for an election timeout. Such a disk may count as hung in a moment.
    pub(crate) awaits_disk: bool,
    /// The members that have asked this member for a join without their data.
    pub(crate) lost_members: BTreeSet<NodeId>,
}

/// The report of this node, and its last error.
pub(super) fn advice_report(
    node: &NodeShared,
    replica: Option<&Replica>,
    disk_error: Option<String>,
) -> (AdviceReport, Option<String>) {
    let own = NodeStanding::with(node, replica);
    let disk_error = own.reopening_failure.clone().or(disk_error);
    let is_in_raft = own.has_started_raft() && replica.is_some_and(|replica| replica.own_status().is_some());
    let rejoin_error =
        node.membership.rejoins.lock().last_error.clone().filter(|_| disk_error.is_none() && !is_in_raft);
    let missing_file = node.why_files_missing().filter(|_| disk_error.is_none() && rejoin_error.is_none());

    let raft = replica.and_then(Replica::raft);
    let view = replica.map(|replica| replica.store.view());
    let copies: Vec<_> = view.iter().flat_map(|view| view.tables()).collect();

    let standing = AdviceReport {
        had_leader: raft.is_some_and(|raft| {
            matches!(
                raft.hearing(node.config.patience_ms(LEADERLESS_MS)),
                Hearing::Majority(_) | Hearing::LeadsMajority
            )
        }),
        awaits_newer_log: raft.is_some_and(|raft| !raft.may_campaign()) && own.may_lack_entries,
        heard_followers: replica.and_then(heard_followers),
        follower_errors: raft.map(RaftHandle::follower_errors).unwrap_or_default(),
        why_stuck: raft.and_then(why_stuck),
        unsaved_tables: copies
            .iter()
            .filter(|copy| copy.why_unsaved().is_some())
            .map(|copy| copy.id())
            .chain(replica.into_iter().flat_map(waiting::without_room))
            .collect(),
        arriving_tables: copies
            .iter()
            .filter(|copy| copy.is_loading() && copy.mode().is_on_disk())
            .map(|copy| copy.id())
            .collect(),
        saving_tables: copies.iter().filter(|copy| copy.is_being_saved()).map(|copy| copy.id()).collect(),
        awaits_disk: replica.and_then(Replica::sync_pending_for)
            >= Some(runtime::ms(node.config.election_ms)),
        room_warnings: copies
            .iter()
            .filter_map(|copy| lack_of_room(node, copy))
            .take(ROOM_WARNINGS_MAX)
            .collect(),
        leader: replica.and_then(|replica| {
            let heard = replica.hearing().leader(replica.node());
            heard.filter(|leader| *leader != replica.node() || replica.is_leading())
        }),
        applied: replica.and_then(|replica| replica.store.view().applied()),
        data_dir: node.storage.dir().map(|dir| absolute(dir.path())),
        listen: node.listen_address.to_string(),
        lacks_files: missing_file.is_some(),
        fails_to_rejoin: rejoin_error.is_some(),
        refuses_disc_writes: replica
            .is_some_and(|replica| replica.is_leading() && replica.voter_space.lock().is_nearly_full),
        lost_members: replica.map(|replica| replica.electorate().gone).unwrap_or_default(),
        knows_of_disk: replica.is_some_and(|replica| replica.member_disks.knows_of_disk()),
    };
    (
        standing,
        disk_error
            .or(rejoin_error)
            .or(missing_file)
            .or_else(|| own.why_stopped_for_old_files().map(str::to_owned)),
    )
}

/// `None` unless this node leads.
fn heard_followers(replica: &Replica) -> Option<BTreeSet<NodeId>> {
    let contacts = replica.raft().filter(|_| replica.is_leading())?.last_contacts();
    let within = runtime::ms(replica.config.election_ms);
    Some(
        contacts
            .into_iter()
            .filter(|(_, at)| at.is_some_and(|at| runtime::now() < at + within))
            .map(|(node, _)| node)
            .lean_collect(),
    )
}

fn why_stuck(raft: &RaftHandle) -> Option<String> {
    let stall = raft.stalls.longest().filter(|stall| stall.stage == Stage::Apply);
    raft.why_no_snapshot().or_else(|| Some(stall?.to_string()))
}

fn lack_of_room(node: &NodeShared, copy: &TableView) -> Option<String> {
    if let Some(why) = copy.why_unsaved() {
        return Some(unsaved_text(&node.name, why));
    }
    let free_bytes = copy.indexes().iter().filter_map(|index| index.awaited_free_bytes()).max()?;
    Some(no_room_text(&copy.def().name, &node.name, free_bytes))
}

/// The operator has another working directory than the node.
pub(crate) fn absolute(path: &Path) -> String {
    // It would differ between two runs of a seed.
    let absolute = std::path::absolute(path).ok().filter(|_| !simulation::is_running());
    absolute.as_deref().unwrap_or(path).display().to_string()
}
