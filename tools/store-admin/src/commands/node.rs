//! `node …` and `discovery …`

use tabularaft::admin::protocol::ControlRequest;
use tabularaft::membership::LabelOverride;

use super::node_run;
use crate::args::{DiscoveryCommand, GlobalArgs, NodeCommand};
use crate::failure::Outcome;
use crate::output;
use crate::session::connect;

pub(super) async fn run(global: &GlobalArgs, command: NodeCommand) -> Outcome {
    let (request, done) = match command {
        NodeCommand::Run(args) => return node_run::run(global, *args).await,
        NodeCommand::SetRole { roles, reset, .. } => {
            let roles = (!reset).then(|| roles.into_iter().collect());
            (ControlRequest::SetLabel(LabelOverride::Roles(roles)), "has its new roles")
        }
        NodeCommand::SetZone { zone, .. } => {
            (ControlRequest::SetLabel(LabelOverride::Zone(zone)), "has its new zone")
        }
        NodeCommand::SetAddress { address } => (
            ControlRequest::SetAddress(address),
            "advertises the address; give it to --advertise for the next start",
        ),
        NodeCommand::Compact => (ControlRequest::Compact, "has compacted its database"),
        NodeCommand::Drain => (ControlRequest::Drain, "is drained"),
        NodeCommand::Undrain => (ControlRequest::Undrain, "no longer drains"),
        NodeCommand::AwaitSafeToStop => (ControlRequest::AwaitSafeToStop(global.timeout), "is safe to stop"),
        NodeCommand::PrepareStop { serve_for, wait_at_most } => {
            (ControlRequest::PrepareStop { serve_for, wait_at_most }, "is drained, and may stop")
        }
    };
    control(global, request, done).await
}

/// Runs a `discovery` command.
///
/// # Cancel safety
/// A change that was sent to a node continues there.
pub(crate) async fn discovery(global: &GlobalArgs, command: DiscoveryCommand) -> Outcome {
    match command {
        DiscoveryCommand::Status { json } => {
            let status = connect(global).await?.discovery_status().await?;
            if json { output::print_json(&status) } else { output::print(&output::discovery_text(&status)) }
        }
        DiscoveryCommand::Pause => {
            control(global, ControlRequest::PauseDiscovery, "has paused its discovery").await
        }
        DiscoveryCommand::Resume => {
            control(global, ControlRequest::ResumeDiscovery, "has resumed its discovery").await
        }
    }
}

/// Sends the request, and prints what the node has `done`.
pub(super) async fn control(global: &GlobalArgs, request: ControlRequest, done: &str) -> Outcome {
    connect(global).await?.control(request).await?;
    output::print(&format!("the node at {} {done}\n", global.node))
}
