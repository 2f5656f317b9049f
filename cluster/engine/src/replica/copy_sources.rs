//! Which members have the records of a table that this node lacks, or may have them.

use tabularaft_schema::{CopyMode, NodeName, Table, TableId};
use tabularaft_store::LogIndex;

use super::Replica;
use super::awaited_holder::AwaitedHolder;
use super::progress::{Obstacle, ObstacleCause};
use crate::base::concurrent::join_all;
use crate::base::runtime::{self, Boxed};
use crate::rpc::client::KnownMember;
use crate::rpc::message::{Answer, Call, Description};

const ANSWER_MS: u64 = 1_000;

/// Another member, and what it says that it holds.
pub struct Source {
    pub member: KnownMember,
    /// `None`: it has not answered.
    pub description: Option<Box<Description>>,
}

impl Source {
    pub fn ask(replica: &Replica, member: KnownMember) -> Boxed<'_, Self> {
        runtime::boxed(async move {
            let within_ms = replica.config.patience_ms(ANSWER_MS);
            let description = match replica.peers.call_within(&member, &Call::Describe, within_ms).await {
                Ok(Answer::Describe(description)) if description.name == member.name => Some(description),
                _ => None,
            };
            Self { member, description }
        })
    }

    /// Asks all other members at once.
    pub(crate) async fn ask_all(replica: &Replica) -> Vec<Self> {
        let others = replica.peers.members().into_iter().filter(|member| member.id != replica.node());
        join_all(others.map(|member| Self::ask(replica, member))).await
    }

    pub(crate) fn applied(&self) -> Option<LogIndex> {
        self.description.as_ref().map(|description| description.applied)
    }

    pub fn loaded(&self) -> impl Iterator<Item = TableId> {
        let tables = self.description.iter().flat_map(|description| &description.tables);
        tables.filter(|held| !held.loading).map(|held| held.id)
    }

    pub(crate) fn has_loaded(&self, table: TableId) -> bool {
        self.loaded().any(|loaded| loaded == table)
    }

    /// The records of its copy and about the bytes of their keys and values, if the copy is loaded.
    pub(crate) fn size_of(&self, table: TableId) -> Option<(u64, u64)> {
        let held = self.description.as_ref()?.tables.iter().find(|held| held.id == table && !held.loading)?;
        Some((held.records, held.payload_bytes()))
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
) -> Option<Obstacle> {
    let view = replica.store.view();
    let newest =
        sources.iter().filter(|source| source.has_loaded(table.id)).max_by_key(|source| source.applied());
    if newest.is_some_and(|newest| newest.applied() >= Some(needed)) {
        return None;
    }

    let absent = sources.iter().filter(|source| source.description.is_none() && source.keeps_on_disk(table));
    let absent: Vec<_> = absent.map(|source| source.member.name.clone()).collect();

    // Such a node may have returned to former data under its former id. More often it is new and has nothing, so
    // every other member is named before it.
    let is_half_joined =
        |node: &&NodeName| view.system().member_named(node).is_some_and(|(_, member)| member.start == 0);
    let first =
        absent.iter().find(|node| !is_half_joined(node)).or(absent.first().filter(|_| newest.is_none()));
    let holder = match first {
        Some(first) if is_half_joined(&first) => AwaitedHolder::HalfJoined(first.clone()),
        Some(first) => AwaitedHolder::Absent(first.clone()),
        // The schema does not say whether the holder has it on disk: it may have missed a change of the copy mode.
        None => AwaitedHolder::Outdated(newest?.member.name.clone()),
    };
    Some(Obstacle { cause: ObstacleCause::Holder(holder), absent })
}
