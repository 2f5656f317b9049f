//! The audit event of a change that a service makes for its caller.

use crate::admin::auth::caller::Caller;
use crate::admin::protocol::error::AdminErrorKind;
use crate::coordination::services::context::CallContext;
use crate::node::handle::Node;

impl CallContext {
    /// Records on `node` an administrative change that this call has requested. It is for the project's own programs.
    #[doc(hidden)]
    pub fn __audit(&self, node: &Node, what: &str, has_failed: bool) {
        let from = self.remote.map_or_else(|| "this machine".to_owned(), |remote| remote.to_string());
        let Caller { who, from, .. } = Caller::on_own_port(&node.inner, from);
        node.inner.lifecycle.journal.audit(
            &who,
            &from,
            what,
            has_failed.then_some(AdminErrorKind::Refused.text()),
        );
    }
}
