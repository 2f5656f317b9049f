//! What a change of the feature level means for the tables of this node.

use std::sync::Arc;

use crate::apply::writer_state::State;
use crate::error::StoreError;
use crate::indexes;
use crate::store_shared::Shared;

impl State {
    /// Moves indexes after a change of the cluster's feature level. A table can have the option below the level that it needs,
    /// if an older release has restored the table from a backup.
    pub(super) fn follow_feature_level(&mut self, shared: &Arc<Shared>) -> Result<(), StoreError> {
        let is_allowed = self.allows_stored_indexes();
        let outdated = self.tables.values_mut().filter(|table| table.may_store_indexes != is_allowed);

        let mut changed = Vec::new();
        for table in outdated {
            table.may_store_indexes = is_allowed;
            if table.layout.stores_indexes() {
                table.place_indexes();
                changed.push(table.id);
            }
        }

        changed.iter().for_each(|id| self.note_changed(*id));
        indexes::start_wanted_of(shared, self, &changed)
    }
}
