//! The one step that each request of a client passes, be it of `store-admin`, of HTTP or of a remote table.
//!
//! A protocol describes its request as a [`Demand`]. [`admit`] checks the caller's rights, refuses writes on a stopping
//! node, confirms the token and takes memory from the budget. The resulting [`Admitted`] records the audit event.

use std::sync::Arc;

use tabularaft_engine::base::budget::{Part, Share};
use tabularaft_schema::TableName;
use tokio::sync::watch;

use super::caller::Caller;
use super::tokens::{self, role_to_read};
use crate::admin::handlers::response::{no_table, replica, room};
use crate::admin::protocol::TableRef;
use crate::admin::protocol::error::{AdminError, AdminErrorKind};
use crate::admin::protocol::token_role::TokenRole;
use crate::node::health;
use crate::node::journal::Journal;
use crate::node::shared::NodeShared;

/// What a request needs before it may run.
pub(crate) struct Demand {
    /// Names a request without an audit event in the log of refusals.
    pub(crate) name: &'static str,
    pub(crate) kind: RequestKind,
    /// The caller needs each of these roles for its target.
    pub(crate) rights: Vec<(TokenRole, Target)>,
    /// The text of the request's audit event.
    pub(crate) audit: Option<String>,
    /// The part of the budget that the answer counts against.
    pub(crate) part: Part,
    /// The size of the answer, as far as it is known in advance.
    pub(crate) answer_bytes: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// The token is checked on this node alone, so a read works without a quorum.
    Read,
    /// A quorum confirms the token. A stopping node refuses the request, or waits until it has ended.
    Write,
    /// A quorum confirms the token. A stopping node still serves its operator.
    Administer,
}

/// What a role is needed for.
pub(crate) enum Target {
    /// The cluster as a whole, which no token for named tables covers.
    Cluster,
    /// Any table of the caller.
    SomeTable,
    /// The table that the caller has named.
    Table(TableName),
    /// The present name of a table that the caller knows by its id. No refusal tells that name.
    Opened(TableName),
    /// The table with this id, under its present name. The name that the request carries proves nothing.
    TableById(TableRef),
}

/// A request that may run. It is kept until the request has its answer.
pub(crate) struct Admitted {
    share: Share,
    audit: Option<AuditEntry>,
    /// A stopping node waits until this is dropped.
    _write: Option<watch::Receiver<bool>>,
}

/// An audit event that lacks only the outcome.
pub(crate) struct AuditEntry {
    journal: Arc<Journal>,
    who: String,
    from: String,
    what: String,
}

/// Lets a request run, or refuses it. A refused request has changed nothing.
pub(crate) async fn admit(
    node: &NodeShared,
    caller: &Caller,
    demand: Demand,
) -> Result<Admitted, AdminError> {
    // The rights come first: callers without them must cost no quorum round, and must not displace audit events.
    demand.check_rights(node, caller)?;

    let write = match demand.kind {
        RequestKind::Read => tokens::check_valid(node, caller).map(|()| None)?,
        RequestKind::Write => Some(accept_write(node, caller).await?),
        RequestKind::Administer => tokens::confirm(node, caller).await.map(|()| None)?,
    };
    // The confirmation has brought this node up to date, and a table may have left the token's scope by a rename.
    if demand.kind != RequestKind::Read && caller.token.is_some() {
        demand.check_rights(node, caller)?;
    }

    let mut share = node.transport.budget.share(demand.part);
    if !share.try_resize(demand.answer_bytes) {
        room(node, &mut share, demand.answer_bytes).await?;
    }

    let audit = demand.audit.map(|what| AuditEntry {
        journal: Arc::clone(&node.lifecycle.journal),
        who: caller.who.clone(),
        from: caller.from.clone(),
        what,
    });
    Ok(Admitted { share, audit, _write: write })
}

impl Demand {
    /// A demand without an audit event, whose answer is small or of an unknown size.
    pub(crate) fn new(
        name: &'static str,
        kind: RequestKind,
        rights: Vec<(TokenRole, Target)>,
        part: Part,
    ) -> Self {
        Self { name, kind, rights, audit: None, part, answer_bytes: 0 }
    }

    fn check_rights(&self, node: &NodeShared, caller: &Caller) -> Result<(), AdminError> {
        let what = self.audit.as_deref().unwrap_or(self.name);
        for (role, target) in &self.rights {
            match target {
                Target::Cluster => caller.require(node, *role, None, what)?,
                Target::SomeTable => caller.require(node, *role, caller.scope.tables.first(), what)?,
                Target::Table(name) => caller.require(node, *role, Some(name), what)?,
                Target::Opened(name) => caller.require_opened(node, *role, Some(name), what)?,
                Target::TableById(table) => {
                    let name = present_name(node, caller, table)?;
                    let needed = name.as_ref().map_or(*role, |name| role_to_read(name).max(*role));
                    caller.require_opened(node, needed, name.as_ref(), what)?;
                }
            }
        }
        Ok(())
    }
}

/// `None`: the table is gone, and the caller may use any table, so the handler says what is wrong.
fn present_name(
    node: &NodeShared,
    caller: &Caller,
    table: &TableRef,
) -> Result<Option<TableName>, AdminError> {
    let view = node.replica().map(|replica| replica.store.view());
    match view.as_ref().and_then(|view| view.schema().table_by_id(table.id)) {
        Some(found) => Ok(Some(found.def.name.clone())),
        None if caller.covers(None) => Ok(None),
        None => replica(node).and(Err(no_table(&table.name))),
    }
}

async fn accept_write(node: &NodeShared, caller: &Caller) -> Result<watch::Receiver<bool>, AdminError> {
    let accepted = node.admin.accept_write().ok_or_else(|| {
        AdminError::not_ready("this node is stopping, and nothing was written; use another one")
    })?;

    let unconfirmed = Unconfirmed(node);
    tokens::confirm(node, caller).await?;
    std::mem::forget(unconfirmed);
    Ok(accepted)
}

/// Counts a write that never reaches the engine for want of a quorum, also if its client gives up first.
struct Unconfirmed<'n>(&'n NodeShared);

impl Drop for Unconfirmed<'_> {
    fn drop(&mut self) {
        self.0.transport.counters.writes_without_quorum.add(health::of(self.0).quorum.is_some().into());
    }
}

impl Admitted {
    /// What the answer holds of the budget.
    pub(crate) fn share(&mut self) -> &mut Share {
        &mut self.share
    }

    /// Takes memory for an answer of this size, unless that would have to wait.
    pub(crate) fn try_hold(&mut self, bytes: usize) -> bool {
        self.share.try_resize(bytes)
    }

    /// Waits for memory for an answer that did not fit, and for some growth. The caller drops that answer first, and
    /// reads it again afterwards.
    pub(crate) async fn wait_for_room(&mut self, node: &NodeShared, bytes: usize) -> Result<(), AdminError> {
        room(node, &mut self.share, bytes + bytes / 8).await
    }

    /// Records the audit event, if the request has one. The entry is returned for an operation that may fail later.
    pub(crate) fn conclude(&mut self, error: impl FnOnce() -> Option<AdminErrorKind>) -> Option<AuditEntry> {
        let entry = self.audit.take()?;
        entry.record(error());
        Some(entry)
    }

    /// Ends the request. The share stays with the answer until that is sent.
    pub(crate) fn into_share(self) -> Share {
        self.share
    }
}

impl AuditEntry {
    pub(crate) fn record(&self, error: Option<AdminErrorKind>) {
        self.journal.audit(&self.who, &self.from, &self.what, error.map(AdminErrorKind::text));
    }
}
