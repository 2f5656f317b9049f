//! Reads of the system tables in a view. A table that does not exist yet is empty.

use std::sync::Arc;

use tabularaft_schema::{Key, KeyFor, Record};
use tabularaft_store::{Incarnation, Member, MemberStatus, TableView, View};

use crate::error::ReadError;
use crate::replica::readable::{decoded, ready};

/// A record with what its row says about it.
pub struct SystemRow<R> {
    pub record: R,
    pub version: u64,
    /// The default if the table is not owned.
    pub owner: Incarnation,
}

pub fn copy<'v>(view: &'v View, name: &str) -> Result<Option<&'v Arc<TableView>>, ReadError> {
    view.schema().table(name).map(|table| ready(view.table(table.id), &table.def.name)).transpose()
}

pub fn get<R: Record>(view: &View, key: impl KeyFor<R::Key>) -> Result<Option<R>, ReadError> {
    let Some(copy) = copy(view, R::TABLE)? else { return Ok(None) };
    Ok(copy.get_with(key.to_key().as_bytes(), |row| R::decode(row.value()))?.transpose()?)
}

/// The records whose first key field is `name`.
pub fn named<R: Record>(view: &View, name: &str) -> Result<Vec<SystemRow<R>>, ReadError> {
    with_prefix(view, name_key(name).as_bytes())
}

pub fn all<R: Record>(view: &View) -> Result<Vec<SystemRow<R>>, ReadError> {
    with_prefix(view, &[])
}

pub fn name_key(name: &str) -> Key {
    KeyFor::<String>::to_key(name)
}

fn with_prefix<R: Record>(view: &View, prefix: &[u8]) -> Result<Vec<SystemRow<R>>, ReadError> {
    let Some(copy) = copy(view, R::TABLE)? else { return Ok(Vec::new()) };
    copy.prefix(prefix)
        .map(|stored| {
            let stored = stored?;
            let (version, owner) = (stored.version(), stored.owner().unwrap_or_default());
            Ok(SystemRow { record: decoded(copy, Ok(stored))?, version, owner })
        })
        .collect()
}

/// The member of this incarnation, unless the log says that the incarnation is over.
pub fn running_member(view: &View, incarnation: Incarnation) -> Option<&Member> {
    view.system()
        .members
        .get(&incarnation.node)
        .filter(|member| member.start == incarnation.start && member.status != MemberStatus::Down)
}
