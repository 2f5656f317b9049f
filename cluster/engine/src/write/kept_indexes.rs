//! Finds the indexes whose values a migration leaves as they are, so that no node has to build them again.

use std::sync::Arc;

use tabularaft_schema::{IndexKeys, IndexValues, Layout, SchemaChange, TableDef};
use tabularaft_store::{Effect, RowRef, TableView};

/// The indexes in which no record has changed its values so far.
#[derive(Default)]
pub(super) struct KeptIndexes {
    candidates: Vec<KeptIndex>,
    /// Reused for each record.
    before: IndexValues,
    after: IndexValues,
}

struct KeptIndex {
    confirmation: SchemaChange,
    present: IndexKeys,
    next: IndexKeys,
}

impl KeptIndexes {
    /// The leader cannot speak for the functions of other programs, or for the local content of other nodes.
    pub(super) fn of(copy: &TableView, next: &TableDef, layout: &Arc<Layout>) -> Self {
        let comparable = copy
            .indexes()
            .iter()
            .filter(|index| index.is_active() && index.def().can_be_stored() && !next.options.local_content);
        let candidates = comparable.filter_map(|index| {
            let renamed = index.def().renamed(copy.layout(), layout)?;
            let successor = next.indexes.iter().find(|successor| renamed.stands_for(successor))?;
            Some(KeptIndex {
                confirmation: SchemaChange::ActivateIndex {
                    table: copy.def().name.clone(),
                    index: index.def().name.clone(),
                },
                present: index.keys()?.clone(),
                next: IndexKeys::with_layout(next, layout, successor).ok()?,
            })
        });
        Self { candidates: candidates.collect(), ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.candidates.is_empty()
    }

    /// `migrated` is `None` if the row cannot be migrated.
    pub(super) fn compare(
        &mut self,
        copy: &TableView,
        row: RowRef<'_>,
        next: &TableDef,
        migrated: Option<&[u8]>,
    ) {
        if self.is_empty() {
            return;
        }
        let Some((record, migrated)) = copy.record_of(row).ok().zip(migrated) else {
            return self.candidates.clear();
        };

        self.candidates.retain(|index| {
            index.present.values(&copy.def().shape, &record, &mut self.before).is_ok()
                && index.next.values(&next.shape, migrated, &mut self.after).is_ok()
                && self.before == self.after
        });
    }

    /// See [`Effect::Schema`].
    pub(super) fn confirmations(&self) -> Vec<Effect> {
        self.candidates.iter().map(|index| Effect::Schema(index.confirmation.clone())).collect()
    }
}
