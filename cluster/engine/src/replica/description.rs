//! What a replica reports about itself and its tables.

use tabularaft_schema::CopyMode;
use tabularaft_store::{IndexState, IndexView, TableView};

use super::Replica;
use crate::base::progress::Progress;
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
        mode_change: mode_change(copy),
        index_builds: copy.indexes().iter().filter_map(|index| index_build(copy, index)).collect(),
    });
    Description {
        name: replica.name.clone(),
        incarnation: replica.incarnation,
        applied: view.applied_index(),
        tables: tables.collect(),
    }
}

fn mode_change(copy: &TableView) -> Option<Progress> {
    if copy.is_read_from_disk() && copy.mode() != CopyMode::DiscOnly {
        let (records, records_total) = copy.refill_progress().unwrap_or_default();
        return Some(Progress::of_records(records, records_total));
    }
    copy.is_moving_to_disk().then(Progress::default)
}

/// An index that this node has built still waits for the other nodes, and for the check of its uniqueness.
fn index_build(copy: &TableView, index: &IndexView) -> Option<(String, Progress)> {
    let (records, records_total) = match index.state() {
        IndexState::Building { records, records_total } => (records, records_total),
        IndexState::Ready if !index.is_active() => (copy.len(), copy.len()),
        _ => return None,
    };
    Some((index.def().name.clone(), Progress::of_records(records, records_total)))
}
