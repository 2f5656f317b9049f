//! What `table create` and `table set` say about the option `stored_indexes`.
//!
//! These are only remarks, so a definition that cannot be read does not fail the command.

use std::collections::BTreeSet;

use tabularaft::admin::AdminClient;
use tabularaft::{CopyMode, TableName};

use super::changed_table::Part;
use crate::args::SetArgs;

/// The present state of a table, as far as it decides where the indexes are.
pub(super) struct IndexStorage {
    pub(super) has_option: bool,
    pub(super) has_disc_only_copy: bool,
}

impl IndexStorage {
    pub(super) async fn read(client: &AdminClient, table: &TableName) -> Option<Self> {
        let info = client.table(table).await.ok()?;
        let layout = client.layout(&info).await.ok()?;

        Some(Self {
            has_option: layout.stores_indexes(),
            has_disc_only_copy: info.copies.iter().any(|copy| copy.mode == CopyMode::DiscOnly),
        })
    }

    /// What these settings mean for the indexes.
    fn note_on(&self, args: &SetArgs) -> Option<String> {
        let table = &args.table;
        let gets_option = args.to.stored_indexes.unwrap_or(self.has_option);
        // `--copy` also changes the copies that have a mode of their own.
        let gets_disc_only_copy =
            args.to.copy.map_or(self.has_disc_only_copy, |mode| mode == CopyMode::DiscOnly);
        let is_stored = self.has_option && self.has_disc_only_copy;

        match (gets_option, gets_disc_only_copy) {
            (true, false) => Some(no_effect_note(table)),
            (true, true) => Some(format!(
                "the nodes build the stored indexes in the background; `store-admin index list {table}` shows the progress"
            )),
            (false, _) => is_stored.then(|| {
                format!(
                    "without stored_indexes, the indexes of {table} need memory on every node that holds the table, and \
                     are rebuilt at each start; `store-admin index list {table}` shows their entries"
                )
            }),
        }
    }
}

/// The notes for `table set`, each once for all parts. They are read before the change.
pub(super) async fn notes_on_settings(parts: &[Part], args: &SetArgs) -> BTreeSet<String> {
    let mut notes = BTreeSet::new();
    if args.to.stored_indexes.is_none() && args.to.copy.is_none() {
        return notes;
    }

    for part in parts {
        let storage = IndexStorage::read(&part.client, &part.table).await;
        notes.extend(storage.and_then(|storage| storage.note_on(args)));
    }
    notes
}

pub(super) fn no_effect_note(table: &TableName) -> String {
    format!(
        "stored_indexes has no effect while {table} has no disc-only copy, so the indexes are held in memory; to store \
         them, run `store-admin table set {table} --copy disc-only`"
    )
}
