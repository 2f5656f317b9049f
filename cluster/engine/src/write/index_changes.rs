//! Index entries that a request adds or removes, for the guards of transactions that have read through an index.

use std::sync::Arc;

use bytes::Bytes;
use litemap::LiteMap;
use tabularaft_schema::{IndexValues, TableId};
use tabularaft_store::os::activity::note_step;
use tabularaft_store::{IndexView, TableView};

use super::guard::Space;
use super::overlay::PendingRow;
use super::pending_effects::PendingEffects;
use super::rejection::Rejection;

/// The indexes that transactions read through, each with the version from which the leader tracks its changes.
///
/// Few indexes are read in transactions, and finding the entries that a write moves costs as much as applying it.
/// So an index is tracked from its first guard on. Guards of older views are checked by the records that have changed.
#[derive(Debug, Default)]
pub(crate) struct Followed(LiteMap<TableId, LiteMap<Arc<str>, u64>>);

/// An index entry that was added or removed, or a record that was deleted with all others under its key.
pub(super) struct ChangedEntry {
    pub(super) table: TableId,
    pub(super) space: Space,
    pub(super) entry: Bytes,
}

impl Followed {
    /// Whether all changes after version `at` are known. An index that was not tracked is, from `next_version` on.
    pub(super) fn reaches_back(
        &mut self,
        table: TableId,
        index: &Arc<str>,
        at: u64,
        next_version: u64,
    ) -> bool {
        let since = next_version.saturating_sub(1);
        let indexes = self.0.entry(table).or_default();
        *indexes.entry(Arc::clone(index)).or_insert(since) <= at
    }
}

/// The entries of tracked indexes that a request adds or removes, and the records that it deletes by their key.
pub(super) fn changed_entries(
    pending: &PendingEffects,
    followed: &Followed,
) -> Result<Vec<ChangedEntry>, Rejection> {
    // The deletion of a key is one effect, but guards cover the single records under it.
    let emptied = pending.emptied.iter().cloned();
    let mut entries: Vec<ChangedEntry> =
        emptied.map(|(table, entry)| ChangedEntry { table, space: Space::Primary, entry }).collect();
    let (mut old, mut new) = (IndexValues::default(), IndexValues::default());
    for ((table, key), row) in &pending.rows {
        note_step();
        let Some(followed) = followed.0.get(table) else { continue };
        let Some(copy) = pending.state.view.table(*table) else { continue };
        let before = pending.state.row(copy, key)?;
        for index in copy.indexes() {
            let Some(name) = followed.keys().find(|name| name.as_ref() == index.def().name.as_str()) else {
                continue;
            };
            gather(copy, index, before.as_ref(), &mut old);
            gather(copy, index, row.as_ref(), &mut new);
            let gone = old.iter().filter(|value| !new.contains(value));
            let come = new.iter().filter(|value| !old.contains(value));
            entries.extend(gone.chain(come).map(|value| ChangedEntry {
                table: *table,
                space: Space::Index(Arc::clone(name)),
                entry: [value, key.as_ref()].concat().into(),
            }));
        }
    }
    Ok(entries)
}

/// Replaces `values` by those that the record has in the index.
pub(super) fn gather(
    copy: &TableView,
    index: &IndexView,
    row: Option<&PendingRow>,
    values: &mut IndexValues,
) {
    match row {
        Some(row) => copy.index_values(index, &row.value, values),
        None => values.clear(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_index_is_followed_from_its_first_guard_on() {
        let mut followed = Followed::default();
        let index: Arc<str> = "i".into();
        assert!(!followed.reaches_back(TableId(1), &index, 5, 10));
        assert!(!followed.reaches_back(TableId(1), &index, 8, 12));
        assert!(followed.reaches_back(TableId(1), &index, 9, 12));
        assert!(!followed.0.contains_key(&TableId(2)));
    }
}
