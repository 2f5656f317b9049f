//! Gathers the facts from which `copy_safety` judges a command.

use tabularaft_schema::Table;
use tabularaft_store::{CopyState, LogIndex};

use super::Replica;
use super::copy_sources::Source;
use crate::base::concurrent::join_all;
use crate::base::runtime::{self, Boxed};
use crate::copy_safety::{CopyContent, MemberCopy};
use crate::rpc::client::KnownMember;

const ANSWER_MS: u64 = 1_000;

/// What the other members have said about their copies. In the default, all of them are silent.
#[derive(Default)]
pub struct MemberSurvey(pub Vec<Source>);

impl MemberSurvey {
    pub fn of_all(replica: &Replica) -> Boxed<'_, Self> {
        runtime::boxed(async move {
            let members = replica.peers.members();
            let (sources, ()) = futures::join!(Source::ask_all(replica), learn_disks(replica, &members));
            Self(sources)
        })
    }

    /// One entry for each member, this node included.
    pub fn placement(&self, replica: &Replica, table: &Table) -> Vec<MemberCopy> {
        let view = replica.store.view();
        let electorate = replica.electorate();
        // A copy is current if this node could load it.
        let (own_content, needed) = match view.table(table.id).map(|copy| copy.state()) {
            Some(CopyState::Loading { floor, .. }) => (CopyContent::Unloaded, floor),
            Some(_) => (CopyContent::Current, LogIndex(0)),
            None => (CopyContent::Unloaded, LogIndex(0)),
        };

        let copies = view.system().members.iter().map(|(&node, member)| {
            let source = self.0.iter().find(|source| source.member.id == node);
            let description = source.and_then(|source| source.description.as_ref());
            let loaded = description
                .and_then(|its| its.tables.iter().find(|held| held.id == table.id && !held.loading));
            let mut mode = table.mode_on(&member.name);

            let content = match (description, loaded) {
                _ if node == replica.node() => {
                    mode = view.table(table.id).map(|copy| copy.effective_mode()).or(mode);
                    own_content
                }
                (None, _) => CopyContent::Unknown,
                (Some(_), None) => CopyContent::Unloaded,
                (Some(its), Some(held)) => {
                    // The member may not have applied a change to a mode on disk yet, or have no room for the table.
                    mode = mode.map(|mode| if held.mode.is_on_disk() { mode } else { held.mode });
                    if its.applied < needed { CopyContent::Outdated } else { CopyContent::Current }
                }
            };
            MemberCopy {
                node,
                mode,
                has_disk: replica.member_disks.has_disk(node),
                votes: electorate.has(node),
                content,
            }
        });
        copies.collect()
    }
}

/// Asks these members whether they have a disk, unless they have answered before.
pub fn learn_disks<'a>(replica: &'a Replica, members: &'a [KnownMember]) -> Boxed<'a, ()> {
    runtime::boxed(async move {
        let mut questions = Vec::new();
        for member in members.iter().filter(|member| replica.member_disks.has_disk(member.id).is_none()) {
            questions.push(learn_disk(replica, member));
        }
        join_all(questions).await;
    })
}

async fn learn_disk(replica: &Replica, member: &KnownMember) {
    let presence = replica.peers.presence_at(member, replica.config.patience_ms(ANSWER_MS)).await;

    // The node may run under another id.
    if let Some(presence) = presence.filter(|presence| presence.node == member.id) {
        replica.member_disks.note(member.id, !presence.diskless);
    }
}
