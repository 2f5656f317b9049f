//! Which changes a subscriber wants.

use tabularaft_schema::TableId;
use tabularaft_store::{Change, HistoryScope, Incarnation, IndexBounds, MemberChange, TableEvent};

/// A pure filter on changes.
#[derive(Debug, Clone)]
pub(crate) enum Selector {
    /// All changes of all tables, and of the members.
    Store,
    /// The changes of the members.
    Members,
    /// The changes of the system tables.
    System,
    /// Deletions of records that this incarnation owns, and the [`MemberChange::Purged`] that the leader writes
    /// with them.
    LossesOf(Incarnation),
    /// The changes of one table, of its records only those whose storage keys lie between the bounds.
    Table { id: TableId, bounds: IndexBounds },
}

impl Selector {
    /// The one table that is wanted.
    pub(super) fn table(&self) -> Option<TableId> {
        match self {
            Selector::Table { id, .. } => Some(*id),
            Selector::Store | Selector::Members | Selector::System | Selector::LossesOf(_) => None,
        }
    }

    /// The part of the history that holds every wanted change.
    pub(super) fn scope(&self) -> HistoryScope {
        match self {
            Selector::Table { id, .. } => HistoryScope::Table(*id),
            Selector::Members => HistoryScope::Members,
            Selector::Store | Selector::System | Selector::LossesOf(_) => HistoryScope::All,
        }
    }

    pub(super) fn wants(&self, change: &Change) -> bool {
        match self {
            Selector::Store => true,
            Selector::Members => matches!(change, Change::Member { .. }),
            Selector::System => change.def().is_some_and(|def| def.is_system()),
            Selector::LossesOf(owner) => match change {
                // The node restores its records in system tables by itself.
                Change::Delete { old, def, .. } => old.owner() == Some(*owner) && !def.is_system(),
                Change::Member(changed) => {
                    changed.change == MemberChange::Purged { node: owner.node, start: owner.start }
                }
                _ => false,
            },
            Selector::Table { id, bounds } => {
                // A subscription to a table begins with a complete copy, so it does not report that the copy was
                // loaded.
                let news = !matches!(change, Change::Table { event: TableEvent::CopyLoaded, .. });
                change.table() == Some(*id)
                    && news
                    && change.storage_key().is_none_or(|key| bounds.contain(key))
            }
        }
    }

    /// Whether this is the last change: the table was dropped, or this node's copy of it was deleted.
    pub(super) fn ends_with(&self, change: &Change) -> bool {
        let Selector::Table { id, .. } = self else { return false };
        let end = |event: &TableEvent| matches!(event, TableEvent::Dropped | TableEvent::CopyGivenUp);
        matches!(change, Change::Table { table, event, .. } if table == id && end(event))
    }
}
