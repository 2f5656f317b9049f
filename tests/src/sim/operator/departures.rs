//! The operator's leaves and removals, with their answers. A leave that was refused never takes effect.

use std::collections::BTreeMap;

use tabularaft::admin::{AdminError, AdminErrorKind};
use tabularaft::internal::wire::AdminRequest;
use tabularaft::membership::RemovalReason;
use tabularaft::{Node, NodeName};

use crate::sim::fleet_state::FleetState;

/// The requests that were not refused, by the number of their session.
#[derive(Default)]
pub(super) struct Departures(BTreeMap<u64, Departure>);

struct Departure {
    member: NodeName,
    reason: RemovalReason,
    is_confirmed: bool,
}

impl Departures {
    /// Notes a request before it is sent to the node `at`.
    pub(super) fn begin(&mut self, session: u64, at: &NodeName, request: &AdminRequest) {
        let (member, reason) = match request {
            AdminRequest::Leave => (at.clone(), RemovalReason::Left),
            AdminRequest::Remove { name, .. } => (name.clone(), RemovalReason::Operator),
            _ => return,
        };
        self.0.insert(session, Departure { member, reason, is_confirmed: false });
    }

    /// Notes the answer. A session that dies with its process gets none.
    pub(super) fn end(&mut self, session: u64, request: &AdminRequest, error: Option<&AdminError>) {
        if !matches!(request, AdminRequest::Leave | AdminRequest::Remove { .. }) {
            return;
        }
        match error.map(|error| error.kind) {
            None => drop(self.0.entry(session).and_modify(|departure| departure.is_confirmed = true)),
            Some(AdminErrorKind::Refused) => drop(self.0.remove(&session)),
            Some(_) => {}
        }
    }

    pub(super) fn has_unknown(&self) -> bool {
        self.0.values().any(|departure| !departure.is_confirmed)
    }

    /// Each member that has left needs a leave that was not refused. A diskless member also leaves when it stops.
    pub(super) fn check(&self, stage: &FleetState, diskless: Option<&NodeName>) -> Result<(), String> {
        let Some(view) = stage.newest().and_then(Node::store_view) else { return Ok(()) };
        let left = view.system().removed.values().filter(|removed| removed.reason == RemovalReason::Left);
        for name in left.map(|removed| &removed.name).filter(|name| Some(*name) != diskless) {
            if !self.0.values().any(|sent| sent.member == *name && sent.reason == RemovalReason::Left) {
                return Err(format!("{name} has left, although each of its leaves was refused"));
            }
        }
        Ok(())
    }
}
