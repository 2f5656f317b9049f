//! Users and bans.

use tabularaft::{Node, ReadError};

use super::tables::{Ban, User};

pub(crate) fn password_hash(node: &Node, user: &str) -> Result<Option<String>, ReadError> {
    Ok(node.view()?.table::<User>()?.get(user)?.map(|user| user.password_hash))
}

pub(crate) fn is_banned(node: &Node, subject: &str, now_ms: u64) -> Result<bool, ReadError> {
    let ban = node.view()?.table::<Ban>()?.get(subject)?;
    Ok(ban.is_some_and(|ban| ban.until_ms.is_none_or(|until_ms| now_ms < until_ms)))
}
