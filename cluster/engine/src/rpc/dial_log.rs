//! Logs that a peer cannot be reached, and that it can be again.

use std::sync::Arc;

use tabularaft_schema::NodeId;
use tabularaft_store::{Member, MemberStatus, Store, SystemState};

use crate::base::logging;
use crate::transport::fault_log::{FaultLog, Report};
use crate::transport::{ConnectError, Observer, Refusal, Wanted};

pub(super) fn observer(faults: Arc<FaultLog>, store: Arc<Store>) -> Observer {
    Arc::new(move |address, wanted, outcome| {
        let view = store.view();
        let system = view.system();
        // The dials that name a member report on that member.
        if *wanted == Wanted::Any && system.members.values().any(|member| member.address == address) {
            return;
        }
        if is_former_member(system, wanted) {
            return;
        }

        let (member, is_disposable) = match member(system, wanted) {
            Some((id, member)) => (Some(member), system.is_disposable(id)),
            None => (None, false),
        };
        let peer = member.map_or("", |member| member.name.as_str());
        let subject = member.map_or(address, |member| member.name.as_str());
        match outcome {
            Ok(()) if faults.over(subject) => logging::info!(peer, address, "a peer is reachable again"),
            Ok(()) | Err(ConnectError::Cancelled { .. }) => {}
            Err(error) => match faults.note(subject, error.cause()) {
                // A restart is over before the second report, which comes a minute later.
                Some(Report { times: 1, .. }) if is_restarting(member, error) => {
                    logging::info!(peer, address, "a peer has stopped, or is starting");
                }
                Some(_) if is_disposable => {
                    logging::info!(peer, address, %error, "a disposable peer is away")
                }
                Some(Report { times, .. }) => {
                    logging::warn!(peer, address, times, %error, "a peer is unreachable");
                }
                None => {}
            },
        }
    })
}

fn member<'a>(system: &'a SystemState, wanted: &Wanted) -> Option<(NodeId, &'a Member)> {
    match wanted {
        Wanted::Any => None,
        Wanted::Id(id) => system.members.get(id).map(|member| (*id, member)),
        Wanted::Name(name) => system.member_named(name),
    }
}

/// A dial may end after the removal of its member.
fn is_former_member(system: &SystemState, wanted: &Wanted) -> bool {
    match wanted {
        Wanted::Any => false,
        Wanted::Id(id) => system.removed.contains_key(id),
        Wanted::Name(name) => system.member_named(name).is_none(),
    }
}

/// Whether the peer says that it is starting, or has told the cluster that it stops.
fn is_restarting(member: Option<&Member>, error: &ConnectError) -> bool {
    matches!(error.refusal(), Some(Refusal::NotReady { .. }))
        || member.is_some_and(|member| has_said_goodbye(member.status))
}

/// Whether a member with this status has stopped in an orderly way, or is about to.
pub fn has_said_goodbye(status: MemberStatus) -> bool {
    matches!(status, MemberStatus::Down | MemberStatus::ReadyForShutdown)
}
