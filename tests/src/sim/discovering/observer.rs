//! A subscriber in each process, and the invariants of what all of them see.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tabularaft::membership::{
    MemberEvent, MemberEventKind, MemberInfo, MemberUpdate, Membership, RemovalReason,
};
use tabularaft::{MemberStatus, Node};

#[derive(Clone, Default)]
pub(super) struct Observer(Arc<Mutex<Observed>>);

#[derive(Default)]
pub(super) struct Observed {
    /// By cluster and version: the events, and the members after them.
    pub(super) updates: BTreeMap<(u128, u64), (Vec<MemberEvent>, Vec<MemberInfo>)>,
    pub(super) violation: Option<String>,
}

impl Observer {
    pub(super) fn observed(&self) -> MutexGuard<'_, Observed> {
        self.0.lock()
    }

    pub(super) async fn follow(self, node: Node, voters_min: usize) {
        loop {
            if let Ok((mut membership, mut updates)) = node.subscribe_members() {
                while let Ok(update) = updates.next().await {
                    if let Err(why) = self.check(&mut membership, update, voters_min) {
                        self.observed().violation.get_or_insert(format!("{}: {why}", node.name()));
                    }
                }
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    fn check(
        &self,
        membership: &mut Membership,
        update: MemberUpdate,
        voters_min: usize,
    ) -> Result<(), String> {
        let (before, version) = (membership.position.index(), update.position.index());
        if version <= before {
            return Err(format!("version {version} comes after {before}"));
        }
        membership.position = update.position;
        let members = &mut membership.members;
        for event in &update.events {
            let before = members.extract_if(.., |member| member.id == event.member.id).next();
            if !is_legal(before.as_ref(), event) {
                return Err(format!("{event:?} cannot follow {before:?}"));
            }
            members.extend((event.member.status != MemberStatus::Removed).then(|| event.member.clone()));
            members.sort_by_key(|member| member.id);
            if event.kind == MemberEventKind::Removed(RemovalReason::Autoclean)
                && event.member.incarnation > 0
                && members.len() < voters_min
            {
                return Err(format!("autoclean has left {} members", members.len()));
            }
        }
        let (seen, mut observed) = ((update.events, members.clone()), self.observed());
        let first =
            observed.updates.entry((update.position.cluster_id(), version.0)).or_insert_with(|| seen.clone());
        if *first == seen {
            Ok(())
        } else {
            Err(format!("version {version} is {seen:?} here, and {first:?} elsewhere"))
        }
    }
}

/// No incarnation comes back from the dead, and no removed id at all.
fn is_legal(before: Option<&MemberInfo>, event: &MemberEvent) -> bool {
    let Some(before) = before else { return event.kind == MemberEventKind::Admitted };
    let after = &event.member;
    let is_step = after.status == before.status || before.status.can_become(after.status);
    event.previous == Some(before.status)
        && (after.incarnation > before.incarnation || (after.incarnation == before.incarnation && is_step))
}
