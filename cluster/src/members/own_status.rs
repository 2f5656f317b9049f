//! What an incarnation writes to the log about itself.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::BoxFuture;
use tabularaft_store::{Incarnation, LogIndex, Member, MemberChange, MemberStatus, View};

use crate::error::{MembershipError, WriteError};
use crate::node::shared::NodeShared;
use crate::replica::Replica;
use crate::replica::reconcile::{Next, Reconcile};
use crate::runtime;
use crate::write::{Op, Request};

const RETRY_MS: u64 = 200;
const CATCH_UP_MS: u64 = 1_000;

impl Replica {
    /// Announces that this incarnation has begun. For a joining node it also means that it is a permanent member,
    /// and may become a voter.
    pub(crate) fn announce(self: &Arc<Self>) {
        self.spawn(announce(Arc::downgrade(self)));
    }

    /// Waits until this node has applied the entry that announces this incarnation.
    pub(crate) async fn announced(&self, within: Duration) {
        self.wait_until(within, |view| self.own_member(view).is_some()).await;
    }

    /// This incarnation in the log, once it is announced.
    pub(crate) fn own_member<'v>(&self, view: &'v View) -> Option<&'v Member> {
        view.system().members.get(&self.node()).filter(|member| member.start == self.incarnation.start)
    }

    pub(crate) fn own_status(&self) -> Option<MemberStatus> {
        self.own_member(&self.store.view()).map(|member| member.status)
    }

    /// Whether the whole cluster is about to stop. Its members and voters stay as they are then.
    pub(crate) fn is_shutting_down(&self) -> bool {
        self.own_status().is_some_and(MemberStatus::is_shutting_down)
    }

    /// Applies all that is committed now, and returns its index. `None` without a quorum.
    pub(crate) async fn catch_up(&self) -> Option<LogIndex> {
        self.read_index()?.wait(runtime::now() + runtime::ms(CATCH_UP_MS)).await.ok()
    }

    pub(crate) async fn set_own_status(&self, status: MemberStatus) -> Result<(), MembershipError> {
        self.change_members(vec![MemberChange::Status { of: self.incarnation, status }]).await
    }

    /// Writes the changes in one entry, and waits until it is applied here.
    pub(crate) fn change_members(
        &self,
        changes: Vec<MemberChange>,
    ) -> BoxFuture<'_, Result<(), MembershipError>> {
        let request = Request::transaction(Vec::new(), changes.into_iter().map(Op::Member).collect(), None);
        Box::pin(async move {
            self.write_for_task(request).await.map(drop).map_err(|error| match error {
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
        if let Ok(after) = after {
            let mut changes = vec![started];
            if replica.config.membership.has_minimum(&after) {
                changes.push(MemberChange::Status { of: replica.incarnation, status: MemberStatus::Up });
            }
            if let Err(error) = replica.change_members(changes).await {
                tracing::debug!(%error, "this incarnation is not announced yet");
            }
        }
        drop(replica);
        runtime::sleep(runtime::ms(RETRY_MS)).await;
    }
}

/// Keeps the status of this incarnation in the log up to date.
pub(crate) struct OwnStatus(pub(crate) Weak<NodeShared>);

impl Reconcile for OwnStatus {
    const PAUSE_MS: u64 = RETRY_MS;

    async fn reconcile(&mut self, replica: &Arc<Replica>) -> Next {
        let own = replica.own_member(&replica.store.view()).map(|own| (own.status, own.draining));
        let (Some(node), Some((status, was_draining))) = (self.0.upgrade(), own) else {
            return Next::OnChange;
        };
        if replica.store.view().system().members.len() > 1
            && node.storage.identity().is_some_and(|own| own.left)
        {
            let own = Arc::clone(&node);
            let _ = runtime::blocking(move || own.storage.clear_left()).await;
            node.coordination.wake_all();
        }
        let draining = node.lifecycle.is_draining();
        let has_minimum = || replica.config.membership.has_minimum(replica.store.view().system());
        let written = match status {
            _ if !status.is_active() => {
                node.downing_wake.notify_one();
                Ok(())
            }
            _ if draining != was_draining => {
                replica
                    .change_members(vec![MemberChange::Draining { of: replica.incarnation, draining }])
                    .await
            }
            MemberStatus::WeaklyUp if has_minimum() => replica.set_own_status(MemberStatus::Up).await,
            MemberStatus::PreparingForShutdown => get_ready_for_shutdown(node, replica).await,
            _ => Ok(()),
        };
        let Err(error) = written else { return Next::OnChange };
        tracing::debug!(%error, "the status of this node is not written yet");
        Next::Soon
    }
}

/// The log is synced before the identity says so. In the other order a power loss could go unnoticed.
async fn get_ready_for_shutdown(node: Arc<NodeShared>, replica: &Replica) -> Result<(), MembershipError> {
    let failed = |error: &dyn std::fmt::Display| MembershipError::NotDone(error.to_string());
    crate::raft::sync_every_entry(&replica.log).await.map_err(|error| failed(&error))?;
    let incarnation = replica.incarnation;
    let noted = runtime::blocking(move || node.storage.note_all_synced(incarnation)).await;
    noted.map_err(|error| failed(&error))?.map_err(|error| failed(&error))?;
    replica.set_own_status(MemberStatus::ReadyForShutdown).await
}
