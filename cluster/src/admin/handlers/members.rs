//! Changes of the membership by administrative request.

use std::sync::Arc;

use tabularaft_engine::rpc::member_outcome::{Joined, RemoveOptions, Removed};
use tabularaft_schema::NodeName;

use super::operations::Reporter;
use super::response::{start_operation, with_sources};
use crate::admin::AdminError;
use crate::admin::backup::BackupFailure;
use crate::admin::protocol::control_request::{ControlRequest, FoundingOptions};
use crate::admin::protocol::{AdminReply, AdminResult, Outcome};
use crate::data::member_view::snapshot::Membership;
use crate::membership::changes::{self, LocalData};
use crate::membership::formation::status::DiscoveryPhase;
use crate::node::handle::Node;
use crate::node::lifecycle::Lifecycle;
use crate::node::reason::Reason;
use crate::node::shared::NodeShared;
use crate::node::shutdown_hooks::HookFailed;

pub(crate) fn join(node: &Arc<NodeShared>, peer: String, local_data: LocalData) -> AdminResult {
    start_operation(node, "joining", |node, reporter| join_and_report(node, peer, local_data, reporter))
}

pub(crate) fn leave(node: &Arc<NodeShared>) -> AdminResult {
    start_operation(node, "leaving", |node, _| async move {
        changes::leave(&node).await?;
        Ok(Outcome::Done)
    })
}

pub(crate) fn remove(node: &Arc<NodeShared>, name: NodeName, options: RemoveOptions) -> AdminResult {
    start_operation(node, "removing", |node, _| async move {
        let removed = changes::remove_member(&node, &name, options).await?;
        Ok(Outcome::Removed { changed: removed == Removed::Removed })
    })
}

pub(crate) fn let_vote(node: &Arc<NodeShared>, name: NodeName, may_vote: bool) -> AdminResult {
    start_operation(node, "changing the voters", |node, _| async move {
        changes::let_vote(&node, &name, may_vote).await?;
        Ok(Outcome::Done)
    })
}

pub(crate) fn list(node: &NodeShared) -> AdminResult {
    Ok(AdminReply::Membership(Membership::of(&super::response::replica(node)?.store.view())))
}

/// A node that sends no probes must not answer that nobody is unreachable.
pub(crate) fn reachability(node: &NodeShared) -> AdminResult {
    super::response::replica(node).map(|_| AdminReply::Reachability(node.membership.reachability.snapshot()))
}

pub(crate) fn control(node: &Arc<NodeShared>, request: ControlRequest) -> AdminResult {
    start_operation(node, "working", |inner, _| async move {
        let node = Node { inner };
        let has_discovery = node.discovery_status().borrow().phase != DiscoveryPhase::Off;
        match request {
            ControlRequest::FormCluster => node.form_cluster().await?,
            ControlRequest::FormClusterFrom(options) => return form_from_backup(&node, options).await,
            ControlRequest::TransferLeader(to) => node.transfer_leader(to.as_ref()).await?,
            ControlRequest::PrepareShutdown => node.prepare_shutdown().await?,
            ControlRequest::PauseDiscovery | ControlRequest::ResumeDiscovery if !has_discovery => {
                return Err(AdminError::refused("this node has no discovery; start it with --discovery"));
            }
            ControlRequest::PauseDiscovery => node.pause_discovery(),
            ControlRequest::ResumeDiscovery => node.resume_discovery(),
            ControlRequest::SetLabel(label) => node.set_label(label).await?,
            ControlRequest::SetAddress(address) => node.set_address(&address).await?,
            ControlRequest::Drain => {
                if let Some(HookFailed { hook, why }) = node.drain().await?.first() {
                    return Err(AdminError::internal(format!(
                        "the node is drained, but hook {hook} failed: {why}"
                    )));
                }
            }
            ControlRequest::UpgradeCluster => drop(node.upgrade_cluster().await?),
            ControlRequest::Compact => node.compact().await?,
            ControlRequest::Undrain => node.undrain().await?,
            ControlRequest::AwaitSafeToStop(timeout) => node.await_safe_to_stop(timeout).await?,
            ControlRequest::PrepareStop { serve_for, wait_at_most } => {
                node.prepare_stop(serve_for, wait_at_most).await?
            }
        }
        Ok(Outcome::Done)
    })
}

async fn form_from_backup(node: &Node, options: FoundingOptions) -> Result<Outcome, AdminError> {
    match node.form_cluster_from(options).await {
        Ok(outcome) => serde_json::to_string(&outcome).map(Outcome::Restored).map_err(AdminError::internal),
        Err(BackupFailure::Node(error)) => Err(error),
        Err(failure) => Err(AdminError::refused(with_sources(&failure))),
    }
}

async fn join_and_report(
    node: Arc<NodeShared>,
    peer: String,
    local_data: LocalData,
    reporter: Reporter,
) -> Result<Outcome, AdminError> {
    let _suspended = node.membership.formation.suspend().await;
    let mut events = node.lifecycle.subscribe();
    let joining = changes::join(&node, &peer, local_data, Reason::Join);
    tokio::pin!(joining);
    let joined = loop {
        tokio::select! {
            biased;
            // The join is polled in place; a missed event only delays the progress report.
            joined = &mut joining => break joined?,
            Ok(event) = events.recv() => report(&reporter, event),
        }
    };
    Ok(match joined {
        Joined::Ignored => Outcome::Joined { changed: false, exported: Vec::new() },
        Joined::Joined { exported } => {
            let exported = exported.iter().map(|path| path.display().to_string()).collect();
            Outcome::Joined { changed: true, exported }
        }
        other => unreachable!("the engine of the same release has no outcome {other:?}"),
    })
}

fn report(reporter: &Reporter, event: Lifecycle) {
    match event {
        Lifecycle::Copying { table, progress } => reporter.working("copying", &table, progress),
        Lifecycle::Retired => reporter.phase("local data moved away"),
        Lifecycle::Admitted { node } => reporter.phase(&format!("admitted as node {node}")),
        Lifecycle::CatchingUp => reporter.phase("catching up"),
        _ => {}
    }
}
