//! The sender of a request, and what its token allows.

use std::time::Duration;

use tabularaft_engine::base::runtime;
use tabularaft_engine::base::text::joined;
use tabularaft_schema::{Record, TableName};

use crate::admin::protocol::TokenScope;
use crate::admin::protocol::error::{AdminError, AdminErrorKind};
use crate::admin::protocol::token_role::TokenRole;
use crate::data::ddl::sequence::Counter;
use crate::data::ddl::sharded::is_of_shards;
use crate::node::shared::NodeShared;

/// A node logs at most one refusal in this time.
const LOG_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Caller {
    /// For audit events and messages: `token NAME`, `cluster secret` or `default secret`.
    pub(crate) who: String,
    pub(crate) from: String,
    pub(crate) role: TokenRole,
    pub(crate) scope: TokenScope,
    pub(crate) token: Option<String>,
}

impl Caller {
    pub(crate) fn without_token(who: &str, from: String, role: TokenRole) -> Self {
        Self { who: who.to_owned(), from, role, scope: TokenScope::default(), token: None }
    }

    /// A peer on the node's own port. The handshake has proved that it has the secret.
    pub(crate) fn on_own_port(node: &NodeShared, from: String) -> Self {
        let who = if node.transport.secret.is_default() { "default secret" } else { "cluster secret" };
        Self::without_token(who, from, TokenRole::Admin)
    }

    /// Fails unless the caller has this role, or a higher one, for the table; without a table, for the whole cluster.
    /// The error names the table, so the caller must have named it. `what` is for the log.
    pub(crate) fn require(
        &self,
        node: &NodeShared,
        needed: TokenRole,
        table: Option<&TableName>,
        what: &str,
    ) -> Result<(), AdminError> {
        self.check(node, needed, table, what, || {
            table.map(|name| format!(", not for {name}")).unwrap_or_default()
        })
    }

    /// As [`Self::require`], for a table that the caller knows by its id. The caller does not learn the table's present name.
    pub(crate) fn require_opened(
        &self,
        node: &NodeShared,
        needed: TokenRole,
        table: Option<&TableName>,
        what: &str,
    ) -> Result<(), AdminError> {
        self.check(node, needed, table, what, || {
            "; if the table was renamed, open the table again by its name".to_owned()
        })
    }

    /// `scope_detail` continues the sentence that lists the caller's tables.
    fn check(
        &self,
        node: &NodeShared,
        needed: TokenRole,
        table: Option<&TableName>,
        what: &str,
        scope_detail: impl FnOnce() -> String,
    ) -> Result<(), AdminError> {
        let Self { who, from, role, scope, .. } = self;
        let is_raised =
            needed == TokenRole::Write && table.is_some_and(|table| is_written_by_store(node, table));
        let needed = if is_raised { TokenRole::Admin } else { needed };
        let why = if *role < needed {
            format!(
                "this needs the role {needed}, and {who} has the role {role}; `store-admin token create NAME --role {needed}` \
                 makes such a token"
            )
        } else if !self.covers(table) {
            format!(
                "{who} is only for the tables {}{}; `store-admin token create` makes another token",
                joined(&scope.tables, ", "),
                scope_detail()
            )
        } else {
            return Ok(());
        };
        let mut logged = node.admin.refusal_logged.lock();
        if logged.is_none_or(|at| runtime::now() >= at + LOG_PAUSE) {
            *logged = Some(runtime::now());
            let what = format!("{what:.200}");
            let table = table.map(TableName::as_str);
            tracing::warn!(who, from, what, table, %needed, "a request was refused for its rights");
        }
        Err(AdminError::new(AdminErrorKind::Forbidden, why))
    }

    pub(crate) fn covers(&self, table: Option<&TableName>) -> bool {
        self.scope.tables.is_empty() || table.is_some_and(|table| self.scope.tables.contains(table))
    }
}

/// The counters of sequences and the tables of shards. A write to them can repeat ids or hide records of other tables.
pub(crate) fn is_written_by_store(node: &NodeShared, table: &TableName) -> bool {
    *table == Counter::TABLE
        || node.replica().is_some_and(|replica| is_of_shards(replica.store.read().schema(), table))
}
