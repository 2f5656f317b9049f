//! Each readable index on each node has exactly the entries that the records of the same view ask for, and an enforced
//! unique index has no value twice. The expected entries come from the decoded records, without the product's code for indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use tabularaft::Record;
use tabularaft::internal::store::{IndexBounds, IndexView, StoreError, TableView};
use tabularaft::schema::{TableId, Value};

use super::badges::{self, Badge};
use super::deployments;
use super::records::{FAMILIES, Item};
use crate::sim::fleet_state::FleetState;
use crate::sim::network::Host;

/// The encoded value, and the storage key.
type Entry = (Vec<u8>, Vec<u8>);

#[derive(Default)]
pub(super) struct IndexOracle {
    /// The last view of each copy that was checked. A write or a checkpoint makes a new view.
    checked: BTreeMap<(Host, TableId), Weak<TableView>>,
}

impl IndexOracle {
    /// Returns how many entries of stored indexes it has checked.
    pub(super) fn look(&mut self, stage: &FleetState) -> Result<u64, String> {
        let mut stored_entries = 0;
        for (host, node) in stage.world.nodes() {
            let Some(view) = node.store_view() else { continue };
            for copy in view.tables().filter(|copy| copy.is_ready() && is_operated(copy)) {
                let before = self.checked.insert((host, copy.id()), Arc::downgrade(copy));
                if before.is_some_and(|before| before.as_ptr() == Arc::as_ptr(copy)) {
                    continue;
                }

                let place =
                    format!("{}, table {} at index {}", node.name(), copy.def().name, view.applied_index().0);
                match first_fault(copy) {
                    Ok(None) => {}
                    Ok(Some(fault)) => return Err(format!("{place}: {fault}")),
                    // The read has met a fault of the disk, and the node knows.
                    Err(_) if reports_failed_disk(stage, host) => break,
                    Err(error) => return Err(format!("{place}: {error}")),
                }
                let stored = copy.indexes().iter().filter(|index| index.is_stored());
                stored_entries += stored.map(|index| index.len() as u64).sum::<u64>();
            }
        }
        Ok(stored_entries)
    }
}

/// Asks the metrics, since a node that its cluster has removed still has its tables, but no state of Raft.
fn reports_failed_disk(stage: &FleetState, host: Host) -> bool {
    let machine = stage.world.machines().get(host);
    machine.and_then(|machine| machine.with_node(|node| node.metrics().disk_failed)) == Some(true)
}

fn is_operated(copy: &TableView) -> bool {
    let name = copy.def().name.as_str();
    let mut names = FAMILIES.into_iter().chain([badges::TABLE, deployments::TABLE]);
    !copy.indexes().is_empty() && names.any(|known| name.contains(known))
}

fn first_fault(copy: &TableView) -> Result<Option<String>, StoreError> {
    let mut records = Vec::new();
    for stored in copy.rows() {
        let stored = stored?;
        records.push((stored.key().to_vec(), copy.record_bytes(&stored)?.into_owned()));
    }

    for index in copy.indexes().iter().filter(|index| index.is_ready()) {
        let name = &index.def().name;
        let mut found = entries_of(index)?;
        let mut expected = BTreeSet::new();
        let mut knows_values = true;
        for (key, record) in &records {
            let values = values_of(copy.def().name.as_str(), name, record);
            knows_values &= values.is_some();
            // Such an index has one entry for each record, also for a missing value.
            let encoded =
                values.map_or_else(|| vec![Vec::new()], |values| values.iter().map(encode).collect());
            expected.extend(encoded.into_iter().map(|value| (value, key.clone())));
        }

        if !knows_values {
            found.iter_mut().for_each(|(value, _)| value.clear());
            found.sort();
        }
        let fault = compare(&found, &expected, knows_values && index.is_enforced()).or_else(|| {
            (index.len() != found.len()).then(|| format!("counts {} of {}", index.len(), found.len()))
        });
        if let Some(fault) = fault {
            return Ok(Some(format!("the index {name} (stored: {}) {fault}", index.is_stored())));
        }
    }
    Ok(None)
}

fn entries_of(index: &IndexView) -> Result<Vec<Entry>, StoreError> {
    let entries = index.try_entries(&IndexBounds::ALL, false);
    entries.map(|entry| entry.map(|entry| (entry.value().to_vec(), entry.storage_key().to_vec()))).collect()
}

/// `None` for a field whose encoding the oracle does not know. A table that is being restored has its name behind a prefix.
fn values_of(table: &str, index: &str, record: &[u8]) -> Option<Vec<u64>> {
    if table.contains(badges::TABLE) {
        return Some(Badge::decode(record).ok()?.values(index));
    }
    if !FAMILIES.iter().any(|family| table.contains(family)) {
        return None;
    }

    // No change of the shape touches the first two fields.
    match (index, Item::table_def().shape.decode_first(record, 2).ok()?.as_slice()) {
        ("id", [Value::U64(value), _]) | ("value", [_, Value::U64(value)]) => Some(vec![*value]),
        _ => None,
    }
}

fn encode(value: &u64) -> Vec<u8> {
    value.to_be_bytes().to_vec()
}

fn compare(found: &[Entry], expected: &BTreeSet<Entry>, is_unique: bool) -> Option<String> {
    if let Some(entry) = found.iter().find(|entry| !expected.contains(*entry)) {
        return Some(format!("has the entry {entry:?}, for which there is no record"));
    }
    if !found.iter().eq(expected) {
        let missing = expected.iter().find(|entry| !found.contains(entry));
        return Some(
            missing
                .map_or("has entries twice or out of order".to_owned(), |entry| format!("lacks {entry:?}")),
        );
    }

    let mut neighbours = found.iter().zip(found.iter().skip(1));
    let twice = neighbours.find(|(first, second)| is_unique && first.0 == second.0);
    twice.map(|pair| format!("is unique, and has a value twice: {pair:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(found: &[(u8, u8)], is_unique: bool) -> String {
        let entry = |(value, key): &(u8, u8)| (vec![*value], vec![*key]);
        let expected = [(1, 7), (1, 8), (2, 9)].iter().map(entry).collect();
        compare(&found.iter().map(entry).collect::<Vec<_>>(), &expected, is_unique).unwrap_or_default()
    }

    #[test]
    fn stale_missing_repeated_and_duplicate_entries_are_found() {
        assert_eq!(verdict(&[(1, 7), (1, 8), (2, 9)], false), "");
        assert!(verdict(&[(1, 7), (1, 8), (2, 9), (3, 9)], false).contains("no record"));
        assert!(verdict(&[(1, 7), (2, 9)], false).contains("lacks"));
        assert!(verdict(&[(1, 7), (1, 8), (1, 8), (2, 9)], false).contains("twice or out of order"));
        assert!(verdict(&[(1, 7), (1, 8), (2, 9)], true).contains("is unique"));
    }
}
