//! A change, as subscribers receive it.

use std::sync::Arc;

use tabularaft_engine::error::ReadError;
use tabularaft_schema::{Key, Layout, Record, TableDef, TableName};
use tabularaft_store::{LogIndex, TableEvent};

use super::feed::SelectedChange;
use crate::data::member_view::event::MemberEvent;

/// One change. `R` is the record type, or [`AnyRecord`](crate::events::AnyRecord) in a subscription to all tables.
#[derive(Debug, Clone, PartialEq)]
pub struct Change<R> {
    /// The log index of the change. All changes of one transaction have the same index, and so may other
    /// transactions that were committed together with it.
    pub index: LogIndex,
    /// Another change of the same log index follows.
    pub more: bool,
    /// The table; `None` for a change of the members.
    pub table: Option<TableName>,
    /// What happened.
    pub kind: ChangeKind,
    /// The encoded key of the record, for a put or a delete.
    pub key: Option<Key>,
    /// The record before the change.
    pub old: Option<R>,
    /// The record after the change.
    pub new: Option<R>,
    /// The version of the record after the change; 0 without one.
    pub version: u64,
}

/// What a change did.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ChangeKind {
    /// A record was inserted, or replaced if there is an old one.
    Put,
    /// A record was deleted.
    Delete,
    /// All records of the table were deleted; none of them is listed.
    Clear,
    /// The table was created, without records.
    Created,
    /// The table's definition was changed: its name, an option, an index, or the shape of its records.
    Altered,
    /// The table was dropped with its records. A subscription to it ends.
    Dropped,
    /// This node has completed a copy of the table. Its records are in the view; none of them is listed.
    CopyLoaded,
    /// This node has deleted its copy of the table. A subscription to it ends.
    CopyGivenUp,
    /// The cluster was created.
    Founded,
    /// A member of the cluster has changed.
    Member(Box<MemberEvent>),
}

/// Decodes a record into the type that a subscriber receives.
pub(crate) type Reading<R> = fn(&Arc<TableDef>, &Arc<Layout>, &[u8]) -> Result<R, ReadError>;

pub(super) fn as_type<R: Record>(
    def: &Arc<TableDef>,
    layout: &Arc<Layout>,
    bytes: &[u8],
) -> Result<R, ReadError> {
    Ok(layout.decode(def, bytes)?)
}

impl<R> Change<R> {
    pub(crate) fn of(given: &SelectedChange, reading: Reading<R>) -> Result<Self, ReadError> {
        let change = &given.change;
        let def = change.def();
        let read = |record: Option<(&[u8], u64)>| {
            let (Some(def), Some(layout), Some((bytes, _))) = (def, change.layout(), record) else {
                return Ok(None);
            };
            reading(def, layout, bytes).map(Some)
        };
        if let Some(def) = def.filter(|_| change.has_unmigrated_record()) {
            return Err(ReadError::Store(format!(
                "this program lacks the migration for a replaced record of table {}",
                def.name
            )));
        }
        Ok(Self {
            index: given.index,
            more: given.more,
            table: def.map(|def| def.name.clone()),
            kind: ChangeKind::of(change),
            key: change.key().map(|key| Key::from_bytes(key.to_vec())),
            old: read(change.old_record())?,
            new: read(change.new_record())?,
            version: change.new_record().map_or(0, |(_, version)| version),
        })
    }
}

impl ChangeKind {
    pub(crate) fn of(change: &tabularaft_store::Change) -> Self {
        use tabularaft_store::Change as Stored;
        match change {
            Stored::Put { .. } => Self::Put,
            Stored::Delete { .. } => Self::Delete,
            Stored::Clear { .. } => Self::Clear,
            Stored::Table { event, .. } => match event {
                TableEvent::Created => Self::Created,
                TableEvent::Dropped => Self::Dropped,
                TableEvent::CopyLoaded => Self::CopyLoaded,
                TableEvent::CopyGivenUp => Self::CopyGivenUp,
                _ => Self::Altered,
            },
            Stored::Member(_) => MemberEvent::of(change).map(Box::new).map_or(Self::Founded, Self::Member),
        }
    }
}
