//! Filling the pages of a table again, after its records have shrunk or some in each page were deleted.

use std::ops::Bound;

use redb::{Database, ReadableDatabase as _, ReadableTableMetadata as _, TableHandle as _};

use super::layout;

/// The tables of which more than an eighth is unused space inside of pages.
pub(super) fn loose_tables(database: &Database) -> Result<Vec<String>, redb::Error> {
    let transaction = database.begin_read()?;
    let mut loose = Vec::new();
    for table in transaction.list_tables()?.filter(|table| layout::generation_of(table.name()).is_some()) {
        let stats = transaction.open_table(layout::records(table.name()))?.stats()?;
        let used_bytes = stats.stored_bytes() + stats.metadata_bytes();
        if stats.leaf_pages() > 1 && 7 * stats.fragmented_bytes() > used_bytes {
            loose.push(table.name().to_owned());
        }
    }
    Ok(loose)
}

/// Takes about `bytes_max` of the records after a key out of a table, and puts them back into full pages. That is one
/// commit, which changes no content. Returns the key after which to continue; `None` at the end of the table.
pub(super) fn repack(
    database: &Database,
    name: &str,
    after: Option<&[u8]>,
    bytes_max: u64,
) -> Result<Option<Vec<u8>>, redb::Error> {
    let mut transaction = database.begin_write()?;
    transaction.set_quick_repair(true);
    let mut table = transaction.open_table(layout::records(name))?;
    let mut cursor = table.lower_bound_mut(after.map_or(Bound::Unbounded, Bound::Excluded))?;
    let mut records = Vec::new();
    let mut bytes = 0;
    while bytes < bytes_max {
        let Some((key, value)) = cursor.remove_next()? else { break };
        bytes += (key.value().len() + value.value().len()) as u64;
        records.push((key.value().to_vec(), value.value().to_vec()));
    }
    for (key, value) in &records {
        cursor.insert_before(key.as_slice(), value.as_slice())?;
    }
    cursor.close()?;
    drop(table);
    transaction.commit()?;
    Ok(records.pop().map(|(key, _)| key).filter(|_| bytes >= bytes_max))
}
