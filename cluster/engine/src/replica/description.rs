//! What a replica reports about itself and its tables.

use super::Replica;
use crate::rpc::message::{DescribedTable, Description};

pub fn describe(replica: &Replica) -> Description {
    let view = replica.store.view();
    let tables = view.tables().map(|copy| DescribedTable {
        id: copy.id(),
        name: copy.def().name.to_string(),
        mode: copy.effective_mode(),
        loading: !copy.is_ready(),
        records: copy.len(),
        bytes: copy.bytes(),
        progress: replica.loading.progress(copy.id()),
    });
    Description {
        name: replica.name.clone(),
        incarnation: replica.incarnation,
        applied: view.applied_index(),
        tables: tables.collect(),
    }
}
