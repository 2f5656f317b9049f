//! Which members have the records of a table that this node lacks, or may have them.

use futures::future::join_all;
use tabularaft_schema::{CopyMode, NodeName, Table, TableId};
use tabularaft_store::LogIndex;

use super::Replica;
use super::progress::Waiting;
use crate::base::text::joined;
use crate::engine::rpc::client::KnownMember;
use crate::engine::rpc::message::{Answer, Call, Description};

const ANSWER_MS: u64 = 1_000;

/// Another member, and what it says that it holds.
pub(crate) struct Source {
    pub(crate) member: KnownMember,
    /// `None`: it has not answered.
    pub(crate) description: Option<Box<Description>>,
}

impl Source {
    pub(crate) async fn ask(replica: &Replica, member: KnownMember) -> Self {
        let within_ms = replica.config.patience_ms(ANSWER_MS);
        let description = match replica.peers.call_within(&member.address, &Call::Describe, within_ms).await {
            Ok(Answer::Describe(description)) if description.name == member.name => Some(description),
            _ => None,
        };
        Self { member, description }
    }

    /// Asks all other members at once.
    pub(crate) async fn ask_all(replica: &Replica) -> Vec<Self> {
        let others = replica.peers.members().into_iter().filter(|member| member.id != replica.node());
        join_all(others.map(|member| Self::ask(replica, member))).await
    }

    pub(crate) fn applied(&self) -> Option<LogIndex> {
        self.description.as_ref().map(|description| description.applied)
    }

    pub(crate) fn loaded(&self) -> impl Iterator<Item = TableId> {
        let tables = self.description.iter().flat_map(|description| &description.tables);
        tables.filter(|held| !held.loading).map(|held| held.id)
    }

    pub(crate) fn has_loaded(&self, table: TableId) -> bool {
        self.loaded().any(|loaded| loaded == table)
    }

    /// The records of its copy and about the bytes of their keys and values, if the copy is loaded.
    pub(crate) fn size_of(&self, table: TableId) -> Option<(u64, u64)> {
        let held = self.description.as_ref()?.tables.iter().find(|held| held.id == table && !held.loading)?;
        // A copy in memory reports its heap, whose pages may be half empty.
        let bytes = if held.mode == CopyMode::DiscOnly { held.bytes } else { held.bytes / 2 };
        Some((held.records, bytes))
    }

    /// Whether the schema says that it holds the table on disk.
    pub(crate) fn keeps_on_disk(&self, table: &Table) -> bool {
        table.mode_on(&self.member.name).is_some_and(CopyMode::is_on_disk)
    }
}

/// Whether a table waits for a member's disk, because no copy has reached the index `needed`.
pub(super) fn why_waiting(
    replica: &Replica,
    table: &Table,
    sources: &[Source],
    needed: LogIndex,
) -> Option<Waiting> {
    let view = replica.store.view();
    let name = &table.def.name;
    if is_dropped_at_leader(replica, table.id, sources) {
        return None;
    }

    let newest =
        sources.iter().filter(|source| source.has_loaded(table.id)).max_by_key(|source| source.applied());
    if newest.is_some_and(|newest| newest.applied() >= Some(needed)) {
        return None;
    }
    let absent = sources.iter().filter(|source| source.description.is_none() && source.keeps_on_disk(table));
    let absent: Vec<NodeName> = absent.map(|source| source.member.name.clone()).collect();
    // Such a node may have returned to former data under its former id. More often it is new and has nothing, so
    // every other member is named before it.
    let is_half_joined =
        |node: &&NodeName| view.system().member_named(node).is_some_and(|(_, member)| member.start == 0);
    let first =
        absent.iter().find(|node| !is_half_joined(node)).or(absent.first().filter(|_| newest.is_none()));
    if let Some(first) = first {
        let gives_up = match replica.hearing().leader(replica.node()) {
            Some(_) => format!("`store-admin cluster remove {first} --force` gives that copy up"),
            None => "that copy can be given up as soon as the cluster has a leader".to_owned(),
        };
        let why = if is_half_joined(&first) {
            format!(
                "table {name} waits for {first}, whose join was interrupted: start that node; if it does not \
                 rejoin, {}; if its disk is lost, {gives_up}",
                how_to_rescue(name.as_str(), name.as_str())
            )
        } else {
            format!(
                "table {name} waits for its copy on the disk of {}: start that node; if its disk is lost, \
                 {gives_up}",
                joined(&absent, " or ")
            )
        };
        return Some(Waiting { why, absent });
    }
    // The schema does not say whether the holder has it on disk: it may have missed a change of the copy mode.
    let holder = newest?.description.as_ref()?;
    // The holder may have missed a renaming too.
    let known_as = &holder.tables.iter().find(|held| held.id == table.id)?.name;
    let why = format!(
        "table {name} waits for {}, whose copy may lack the newest writes; if that node does not catch up, {}",
        holder.name,
        how_to_rescue(known_as, name.as_str())
    );
    Some(Waiting { why, absent })
}

/// Whether the table was dropped or replaced in an entry that this node has not applied yet. The leader holds every table.
///
/// Such a table waits only for the log. An advice to rescue the table would overwrite its successor of the same name.
fn is_dropped_at_leader(replica: &Replica, table: TableId, sources: &[Source]) -> bool {
    let leader = replica.hearing().leader(replica.node());
    let applied = replica.store.view().applied_index();

    sources
        .iter()
        .filter(|source| Some(source.member.id) == leader)
        .filter_map(|source| source.description.as_ref())
        .any(|leader| leader.applied > applied && leader.tables.iter().all(|held| held.id != table))
}

/// How the cluster gets the table `name` from a node that knows it as `known_as`.
fn how_to_rescue(known_as: &str, name: &str) -> String {
    let into = if known_as == name { String::new() } else { format!(" --into {known_as}={name}") };
    format!(
        "run `store-admin backup FILE --table {known_as} --read local` there, and `store-admin restore FILE \
         --replace{into}` at the leader"
    )
}
