//! Leases of stored indexes.

use std::sync::Arc;

use tabularaft_store::os::files::OsFiles;

use super::script::{Script, TABLE, open};
use crate::whole_node::flips::scratch;

#[test]
fn a_lease_keeps_its_entries_while_indexes_are_written_moved_dropped_and_cleared() {
    let script = Script::eventful();
    let dir = scratch();
    let store = open(dir.path(), Arc::new(OsFiles)).unwrap();

    let mut leases = Vec::new();
    for end in 1..=script.entries() {
        script.play_up_to(&store, end).unwrap();
        leases.push(store.lease_with_indexes(TABLE));
    }

    let mut indexes = leases.iter().filter_map(|lease| lease.table(TABLE)).flat_map(|table| table.indexes());
    assert!(indexes.any(|index| index.is_stored()));
    leases.iter().for_each(|lease| script.check_view(lease).unwrap());
}
