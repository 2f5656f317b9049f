//! The audit events of an operator's changes.

use tabularaft::Node;
use tabularaft::services::CallContext;

use super::gather::Reply;
use super::protocol::Change;

/// A change whose outcome is yet to be recorded.
pub(super) struct AuditEntry {
    context: CallContext,
    what: String,
}

impl AuditEntry {
    /// Names are quoted, since clients choose some of them. No text has a password's hash.
    pub(super) fn of_change(context: CallContext, change: &Change) -> Self {
        let what = match change {
            Change::AddUser { name, hash: _ } => format!("users add {name:?}"),
            Change::SetPassword { name, hash: _ } => format!("users set {name:?}"),
            Change::ImportUsers(users) => {
                let names: Vec<_> = users.iter().map(|(name, _hash)| format!("{name:?}")).collect();
                format!("users import of {}: {}", names.len(), names.join(" "))
            }
            Change::DeleteUser(name) => format!("users delete {name:?}"),
            Change::Ban { subject, seconds: None } => format!("ban add {subject:?}"),
            Change::Ban { subject, seconds: Some(seconds) } => {
                format!("ban add {subject:?} --for {seconds}s")
            }
            Change::Unban(subject) => format!("ban delete {subject:?}"),
            // The topic is the key of a record.
            Change::DeleteRetained(_) => "retained delete".to_owned(),
            Change::DiscardSession(client) => format!("sessions discard {client:?}"),
        };
        Self { context, what }
    }

    pub(super) fn of_kick(context: CallContext, client: &str) -> Self {
        Self { context, what: format!("kick {client:?}") }
    }

    /// Returns the outcome.
    pub(super) fn record<T>(self, node: &Node, outcome: Reply<T>) -> Reply<T> {
        self.record_outcome(node, outcome.is_err());
        outcome
    }

    pub(super) fn record_outcome(self, node: &Node, has_failed: bool) {
        self.context.__audit(node, &format!("broker {}", self.what), has_failed);
    }
}
