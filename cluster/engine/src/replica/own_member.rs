//! This incarnation as a member in the log: its announcement and its status.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_schema::NodeId;
use tabularaft_store::{Incarnation, LogIndex, Member, MemberChange, MemberStatus, View};

use super::task_writes::TASK_WRITE_TIMEOUT;
use crate::base::runtime::Boxed;
use crate::base::{logging, runtime};
use crate::error::{MembershipError, WriteError};
use crate::replica::Replica;
use crate::rpc::message::{Answer, Call, IncarnationStatus};
use crate::voters::Voters;
use crate::write::{Op, Request};

const RETRY_MS: u64 = 200;
const CHECK_MS: u64 = 1_500;
const CATCH_UP_MS_MIN: u64 = 1_000;

impl Replica {
    /// Announces that this incarnation has begun. For a joining node it also means that it is a permanent member,
    /// and may become a voter.
    pub fn announce(self: &Arc<Self>) {
        self.tasks.spawn("announcement", announce(Arc::downgrade(self)));
    }

    /// Waits until this node has applied the entry that announces this incarnation.
    pub fn announced(&self, within: Duration) -> Boxed<'_, ()> {
        runtime::boxed(async move {
            self.wait_until(within, |view| self.own_member(view).is_some()).await;
        })
    }

    /// This incarnation in the log, once it is announced.
    pub fn own_member<'v>(&self, view: &'v View) -> Option<&'v Member> {
        view.system().members.get(&self.node()).filter(|member| member.start == self.incarnation.start)
    }

    /// Whether the files on which this incarnation began name no other voter.
    pub fn began_as_sole_voter(&self) -> bool {
        let stored = self.stored_voters.get();
        stored.is_some_and(|stored| Voters::of_addresses(&stored.newest).is_only(self.node()))
    }

    /// The voters of the newest membership, or of the stored log while Raft does not run.
    pub fn voters(&self) -> Voters {
        Voters::of_addresses(&self.electorate().sets)
    }

    /// The name of a member, for a message.
    pub fn name_of(&self, id: NodeId) -> String {
        let view = self.store.view();
        view.system().members.get(&id).map_or_else(|| format!("node {id}"), |member| member.name.to_string())
    }

    pub fn own_status(&self) -> Option<MemberStatus> {
        self.own_member(&self.store.view()).map(|member| member.status)
    }

    /// Whether the whole cluster is about to stop. Its members and voters stay as they are then.
    pub fn is_shutting_down(&self) -> bool {
        self.own_status().is_some_and(MemberStatus::is_shutting_down)
    }

    /// Applies all that is committed now, and returns its index. `None` without a quorum.
    pub fn catch_up(&self) -> Boxed<'_, Option<LogIndex>> {
        runtime::boxed(async move {
            self.catch_up_within(runtime::ms(self.config.election_ms.max(CATCH_UP_MS_MIN))).await
        })
    }

    pub fn catch_up_within(&self, limit: Duration) -> Boxed<'_, Option<LogIndex>> {
        runtime::boxed(async move { self.read_index()?.wait(runtime::after(limit)).await.ok() })
    }

    pub fn set_own_status(&self, status: MemberStatus) -> Boxed<'_, Result<(), MembershipError>> {
        runtime::boxed(async move {
            self.change_members(vec![MemberChange::Status { of: self.incarnation, status }]).await
        })
    }

    /// Writes the changes in one entry, and waits until it is applied here.
    pub fn change_members(&self, changes: Vec<MemberChange>) -> BoxFuture<'_, Result<(), MembershipError>> {
        let request = Request::transaction(Vec::new(), changes.into_iter().map(Op::Member).collect(), None);
        Box::pin(async move {
            let deadline = runtime::after(self.config.patience(TASK_WRITE_TIMEOUT));
            self.write(request, deadline).await.map(drop).map_err(|error| match error {
                WriteError::Rejected(why) => MembershipError::Refused(why.to_string()),
                other => MembershipError::NotDone(other.to_string()),
            })
        })
    }
}

/// Writes this incarnation into the system state, so that peers know its address, and records of earlier
/// incarnations can be deleted.
async fn announce(replica: Weak<Replica>) {
    while let Some(replica) = replica.upgrade().filter(|replica| replica.own_status().is_none()) {
        let Incarnation { node, start } = replica.incarnation;
        let (address, labels) = (replica.advertise.clone(), replica.config.labels());
        let started = MemberChange::Started { node, start, address, labels: Box::new(labels) };
        // This fails until the node has applied its admission.
        let after = replica.store.view().system().apply(&started, LogIndex(0));
        if let Ok(after) = after
            && !may_displace_original(&replica).await
        {
            let mut changes = vec![started];
            if replica.config.membership.has_minimum(&after) {
                changes.push(MemberChange::Status { of: replica.incarnation, status: MemberStatus::Up });
            }
            let request =
                Request::transaction(Vec::new(), changes.into_iter().map(Op::Member).collect(), None);
            if let Err(error) = replica.write_for_task(request).await {
                logging::debug!(%error, "this incarnation is not announced yet");
            }
        }
        drop(replica);
        runtime::sleep(runtime::ms(RETRY_MS)).await;
    }
}

/// An announcement ends the node's other incarnations. So a node that has moved, and that no member has checked, first
/// asks the leader whether another node runs under its id.
async fn may_displace_original(replica: &Replica) -> bool {
    let has_moved = replica
        .store
        .view()
        .system()
        .members
        .get(&replica.node())
        .is_some_and(|own| own.address != replica.advertise);
    if !has_moved || !replica.findings.is_unchecked.load(Ordering::Acquire) {
        return false;
    }

    let mut leadership = replica.leadership.clone();
    let elected = leadership.wait_for(|now| now.is_leading() || now.leader().is_some());
    drop(runtime::within(TASK_WRITE_TIMEOUT, elected).await);

    let leader = leadership.borrow().leader();
    let Some((_, leader)) = leader else { return !replica.is_leading() };
    let check = Call::CheckIncarnation { incarnation: replica.incarnation, last: None };
    let answer = replica.peers.call_within(&leader, &check, replica.config.patience_ms(CHECK_MS)).await;
    !matches!(answer, Ok(Answer::Incarnation(IncarnationStatus::Current)))
}
