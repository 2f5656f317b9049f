//! Warnings of calls that are valid, but seldom do what their caller means. Each is logged once per table.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tabularaft_engine::replica::Replica;
use tabularaft_engine::write::{Op, Request};
use tabularaft_schema::TableId;
use tabularaft_store::TableView;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Caution {
    EditTakesRecord,
    WrittenFromOutside,
    PlainReadInTransaction,
}

/// The warnings that this node has logged.
#[derive(Default)]
pub(crate) struct Cautions(Mutex<BTreeSet<(Caution, TableId)>>);

impl Cautions {
    /// This node is about to edit the record under a storage key, which takes an owned record from its owner.
    pub(crate) fn note_edit(&self, replica: &Replica, table: TableId, storage_key: &[u8]) {
        let view = replica.store.view();
        let Some(copy) = view.table(table).filter(|copy| copy.def().options.owned) else { return };
        let Ok(Some(Some(owner))) = copy.get_with(storage_key, |row| row.owner()) else { return };

        if owner.node != replica.node() && self.is_first(Caution::EditTakesRecord, copy) {
            tracing::warn!(
                table = %copy.def().name,
                former_owner = replica.name_of(owner.node),
                "this node edits an owned record of another node, so the record now ends with this node; let the owner \
                 make the edit, or keep the edited field in a table that is not owned"
            );
        }
    }

    /// As [`note_edit`](Self::note_edit), for each update of a request.
    pub(crate) fn note_updates(&self, replica: &Replica, request: &Request) {
        for op in &request.ops {
            if let Op::Update { table, key, .. } = op {
                self.note_edit(replica, *table, key);
            }
        }
    }

    /// This node is about to write for a caller that is no member, such as an HTTP client.
    pub(crate) fn note_outside_write(&self, replica: &Replica, request: &Request) {
        let view = replica.store.view();
        let written = request.ops.iter().filter(|op| matches!(op, Op::Put { .. }));
        for copy in written.filter_map(|op| view.table(op.table()?)) {
            if copy.def().options.owned && self.is_first(Caution::WrittenFromOutside, copy) {
                tracing::warn!(
                    table = %copy.def().name,
                    "a caller from outside writes to an owned table, so its records end with this node; write owned \
                     records from the program of the node that they belong to"
                );
            }
        }
    }

    /// A transaction's closure has read the table through a plain handle, and written it through the transaction.
    pub(crate) fn note_plain_read(&self, copy: &TableView) {
        if self.is_first(Caution::PlainReadInTransaction, copy) {
            tracing::warn!(
                table = %copy.def().name,
                "a transaction writes a table that its closure has read through a plain handle or a view; such a read \
                 is not checked, so updates can be lost; read through `tx.open` or `tx.table`"
            );
        }
    }

    fn is_first(&self, caution: Caution, copy: &TableView) -> bool {
        self.0.lock().insert((caution, copy.id()))
    }
}
