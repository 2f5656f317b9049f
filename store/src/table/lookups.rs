//! Reads of a table's view by key.

use std::ops::ControlFlow;

use tabularaft_schema::TableKind;

use super::row::{Row, RowRef};
use super::stored_record::StoredRecord;
use super::view::{Records, TableView};
use crate::error::StoreError;
use crate::maps::{MemoryTable, STAGED_KEYS};

impl TableView {
    /// How many lookups wait for memory together.
    #[doc(hidden)]
    pub const STAGED_KEYS: usize = STAGED_KEYS;

    /// The row under a storage key.
    ///
    /// # Errors
    /// The table is still loading, or the disk cannot be read.
    pub fn get(&self, key: &[u8]) -> Result<Option<Row>, StoreError> {
        self.readable()?;
        match &self.records {
            Records::Memory(records) => Ok(records.get(key).map(|row| row.to_row())),
            Records::Disk(records) => records.get(key),
        }
    }

    /// Calls `read` with the row under a storage key; the row of a table in memory is not copied.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn get_with<R>(
        &self,
        key: &[u8],
        read: impl FnOnce(RowRef<'_>) -> R,
    ) -> Result<Option<R>, StoreError> {
        self.readable()?;
        match &self.records {
            Records::Memory(records) => Ok(records.get(key).map(read)),
            Records::Disk(records) => Ok(records.get(key)?.map(|row| read(row.as_row_ref()))),
        }
    }

    /// The keys, for lookups one after the other. Their records are loaded into the processor's cache some at a time, which
    /// takes about half as long as waiting for each.
    #[doc(hidden)]
    pub fn staged<'k, K: AsRef<[u8]>>(&self, keys: &'k [K]) -> impl Iterator<Item = &'k [u8]> {
        keys.chunks(STAGED_KEYS).flat_map(|keys| {
            let keys = keys.iter().map(K::as_ref);
            if let Records::Memory(records) = &self.records {
                records.prefetch(keys.clone(), false);
            }
            keys
        })
    }

    /// The rows under the first [`Self::STAGED_KEYS`] keys, which are loaded together. `None` unless this is a loaded set in memory.
    #[doc(hidden)]
    #[inline]
    pub fn get_staged<'k>(
        &self,
        keys: impl Iterator<Item = &'k [u8]> + Clone,
    ) -> Option<impl Iterator<Item = Option<RowRef<'_>>>> {
        let Records::Memory(MemoryTable::Hashed(records)) = &self.records else { return None };
        self.is_ready().then(|| records.get_staged(keys))
    }

    /// All records under an encoded key: any number in a bag, at most one otherwise.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub fn get_all(&self, key: &[u8]) -> Result<Vec<StoredRecord<'_>>, StoreError> {
        if self.def.kind == TableKind::Bag {
            return self.prefix(key).collect();
        }
        let row = self.get(key)?;
        Ok(row.map(|row| StoredRecord::owned(key.to_vec(), row)).into_iter().collect())
    }

    /// Visits the rows under an encoded key of a bag, until `visit` returns `Break`.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    #[doc(hidden)]
    pub fn visit_bag(
        &self,
        key: &[u8],
        mut visit: impl FnMut(RowRef<'_>) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        self.readable()?;
        if let Records::Memory(MemoryTable::Ordered(records)) = &self.records {
            let _ = records
                .for_each_run_with_prefix(key, &mut |mut rows| rows.try_for_each(|(_, row)| visit(row)));
            return Ok(());
        }

        for record in self.prefix(key) {
            if visit(record?.row()).is_break() {
                break;
            }
        }
        Ok(())
    }

    /// As [`get_all`](Self::get_all), but returns what `read` makes of each row; rows in memory are not copied.
    ///
    /// # Errors
    /// As [`get`](Self::get), or the first error of `read`.
    pub fn get_all_with<R, E: From<StoreError>>(
        &self,
        key: &[u8],
        mut read: impl FnMut(RowRef<'_>) -> Result<R, E>,
    ) -> Result<Vec<R>, E> {
        self.readable()?;
        match &self.records {
            Records::Memory(MemoryTable::Ordered(records)) if self.def.kind == TableKind::Bag => {
                let mut found = Vec::new();
                let mut failure = None;
                let _ = records.for_each_run_with_prefix(key, &mut |rows| {
                    found.reserve(rows.len());
                    for (_, row) in rows {
                        match read(row) {
                            Ok(record) => found.push(record),
                            Err(error) => {
                                failure = Some(error);
                                return ControlFlow::Break(());
                            }
                        }
                    }
                    ControlFlow::Continue(())
                });
                failure.map_or(Ok(found), Err)
            }
            Records::Memory(records) => records.get(key).into_iter().map(read).collect(),
            Records::Disk(_) => self.get_all(key)?.iter().map(|record| read(record.row())).collect(),
        }
    }
}
