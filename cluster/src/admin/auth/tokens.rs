//! Tokens for HTTP. The cluster keeps their hashes in a system table.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use blake2::{Blake2s256, Digest as _};
use tabularaft_engine::base::text::hex;
use tabularaft_engine::base::{runtime, simulation};
use tabularaft_engine::error::WriteError;
use tabularaft_engine::system::op::SystemOp;
use tabularaft_engine::system::read;
use tabularaft_engine::system::token_record::TokenRecord;
use tabularaft_engine::transport::Secret;
use tabularaft_engine::write::{Guard, Op, Rejection, Request};
use tabularaft_schema::{Record, TableName};

use super::caller::Caller;
use crate::admin::handlers::records;
use crate::admin::handlers::response::replica;
use crate::admin::protocol::error::{AdminError, AdminErrorKind};
use crate::admin::protocol::token_role::TokenRole;
use crate::admin::protocol::{
    AdminReply, AdminResult, ReadMode, TokenInfo, TokenRequest, TokenScope, WatchPage,
};
use crate::coordination::registry::access::{create_system_table, store_view};
use crate::data::ddl::spread::await_members;
use crate::node::shared::NodeShared;

/// A token is this, its name, a dot, and 32 random bytes. Persistent: never change.
const PREFIX: &str = "trt1.";
const TOKEN_NAME_BYTES_MAX: usize = 64;
const TOKENS_MAX: usize = 1_000;
const TOKEN_TABLES_MAX: usize = 256;

/// `None`: its role or its scope is of a later release.
fn token_of(record: TokenRecord) -> Option<TokenInfo> {
    let (role, scope) = match record.role.split_once(' ') {
        Some((role, scope)) => (role, serde_json::from_str(scope).ok()?),
        None => (record.role.as_str(), TokenScope::default()),
    };
    Some(TokenInfo {
        role: role.parse().ok()?,
        name: record.name,
        created_unix_ms: record.created_unix_ms,
        scope,
    })
}

fn hash(token: &str) -> String {
    hex(&Blake2s256::digest(token))
}

/// The token with this text, as far as this node has applied the log. A removed node accepts none.
pub(crate) fn find(node: &NodeShared, token: &str) -> Result<Option<TokenInfo>, AdminError> {
    let found = record_of(node, token)?.and_then(token_of);
    Ok(found.filter(|found| !has_ended(&found.scope)))
}

/// Whether the text could be a token of which this node has not heard.
pub(crate) fn is_unknown(node: &NodeShared, token: &str) -> Result<bool, AdminError> {
    Ok(token.starts_with(PREFIX) && record_of(node, token)?.is_none())
}

fn record_of(node: &NodeShared, token: &str) -> Result<Option<TokenRecord>, AdminError> {
    let Some((name, _)) = token.strip_prefix(PREFIX).and_then(|rest| rest.split_once('.')) else {
        return Ok(None);
    };
    let record = read::get::<TokenRecord>(&*store_view(node)?, name)?;
    Ok(record.filter(|record| record.hash == hash(token)))
}

fn has_ended(scope: &TokenScope) -> bool {
    scope.expires_unix_ms.is_some_and(|end| end <= runtime::unix_ms())
}

pub(crate) fn role_to_read(table: &TableName) -> TokenRole {
    if table.as_str() == TokenRecord::TABLE { TokenRole::Admin } else { TokenRole::Read }
}

/// For more than a read the token must be valid at the quorum too: a node that is cut off would hold the request of a revoked
/// token until it is back, and then carry it out.
pub(super) async fn confirm(node: &NodeShared, caller: &Caller) -> Result<(), AdminError> {
    if caller.token.is_some() {
        records::wait(node, &*replica(node)?, ReadMode::Linearizable).await?;
    }
    check_valid(node, caller)
}

/// Fails if the caller's token has been revoked or has expired, as far as this node knows.
pub(crate) fn check_valid(node: &NodeShared, caller: &Caller) -> Result<(), AdminError> {
    let Some(token) = &caller.token else { return Ok(()) };
    find(node, token)?.map(drop).ok_or_else(|| {
        AdminError::new(AdminErrorKind::Forbidden, "the token has been revoked, or has expired")
    })
}

/// The table may have had another name at the time of a change.
pub(crate) fn check_watched(node: &NodeShared, caller: &Caller, page: &WatchPage) -> Result<(), AdminError> {
    page.changes
        .iter()
        .filter_map(|change| change.table.as_ref())
        .try_for_each(|table| caller.require_opened(node, role_to_read(table), Some(table), "watch"))
}

/// Whether the request makes a token that ends after the caller's.
pub(super) fn would_outlast(request: &TokenRequest, caller: &Caller) -> bool {
    let Some(own) = caller.scope.expires_unix_ms else { return false };
    match request {
        TokenRequest::Create { scope, .. } => scope.expires_unix_ms.is_none_or(|end| end > own),
        TokenRequest::Revoke(_) | TokenRequest::List => false,
    }
}

pub(crate) async fn answer(node: &NodeShared, request: TokenRequest) -> AdminResult {
    replica(node)?;
    match request {
        TokenRequest::Create { name, role, scope } => {
            create(node, name, role, scope).await.map(AdminReply::Token)
        }
        TokenRequest::Revoke(name) => revoke(node, &name).await.map(|()| AdminReply::Done),
        TokenRequest::List => list(node).map(AdminReply::Tokens),
    }
}

fn list(node: &NodeShared) -> Result<Vec<TokenInfo>, AdminError> {
    let rows = read::all::<TokenRecord>(&*store_view(node)?)?;
    Ok(rows.into_iter().filter_map(|row| token_of(row.record)).collect())
}

fn check_name(name: &str) -> Result<(), AdminError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if (1..=TOKEN_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(AdminError::invalid(format!(
        "the name of a token has 1 to {TOKEN_NAME_BYTES_MAX} ASCII letters, digits, `-` and `_`"
    )))
}

/// The field `role` of the record.
fn stored_role(role: TokenRole, scope: &TokenScope) -> Result<String, AdminError> {
    if *scope == TokenScope::default() {
        return Ok(role.to_string());
    }
    if !scope.tables.is_empty() && !matches!(role, TokenRole::Read | TokenRole::Write) {
        return Err(AdminError::invalid("a token for named tables has the role read or write"));
    }
    if scope.tables.len() > TOKEN_TABLES_MAX {
        return Err(AdminError::invalid(format!("a token names at most {TOKEN_TABLES_MAX} tables")));
    }
    if has_ended(scope) {
        return Err(AdminError::invalid(
            "by the clock of this node the end of the token has passed; give a later one",
        ));
    }
    Ok(format!("{role} {}", serde_json::json!(scope)))
}

pub(crate) async fn create(
    node: &NodeShared,
    name: String,
    role: TokenRole,
    scope: TokenScope,
) -> Result<String, AdminError> {
    check_name(&name)?;
    let role = stored_role(role, &scope)?;
    if list(node)?.len() >= TOKENS_MAX {
        return Err(AdminError::refused(format!(
            "a cluster has at most {TOKENS_MAX} tokens; revoke one first"
        )));
    }
    let token = format!("{PREFIX}{name}.{}", URL_SAFE_NO_PAD.encode(random_part()?));
    let record = TokenRecord { name, role, hash: hash(&token), created_unix_ms: runtime::unix_ms() };
    create_system_table(node, TokenRecord::table_def()).await?;
    let table =
        replica(node)?.table_id(&TableName::new(TokenRecord::TABLE).map_err(AdminError::internal)?)?;
    let is_new = Guard::Version { table, key: record.key().into_bytes().into(), version: 0 };
    let request = Request::guarded(is_new, Op::System(SystemOp::put(&record)));
    match node.write(request, runtime::after(node.config.write_timeout())).await {
        // Tokens are checked by local reads.
        Ok(committed) => await_members(node, committed.index).await,
        Err(WriteError::Rejected(Rejection::VersionDiffers { .. })) => {
            let name = record.name;
            return Err(AdminError::refused(format!(
                "there is a token {name} already; revoke it, or choose another name"
            )));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(token)
}

async fn revoke(node: &NodeShared, name: &str) -> Result<(), AdminError> {
    check_name(name)?;
    let committed = node.write_op(Op::System(SystemOp::delete::<TokenRecord>(name))).await?;
    if !committed.had_effect() {
        return Err(AdminError::not_found(format!(
            "there is no token {name}; `store-admin token list` lists them"
        )));
    }
    await_members(node, committed.index).await;
    Ok(())
}

fn random_part() -> Result<Vec<u8>, AdminError> {
    // A simulation makes the same tokens in each run of a seed.
    if let Some(simulated) = simulation::random_u64() {
        return Ok(simulated.to_le_bytes().repeat(4));
    }
    Ok(Secret::generate().map_err(AdminError::internal)?.bytes().to_vec())
}
