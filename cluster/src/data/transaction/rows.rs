//! Reads by key that lend each row where it lies, and counts. Without a transaction and with nothing to hide, the store answers.

use std::ops::ControlFlow;

use bytes::Bytes;
use tabularaft_engine::error::ReadError;
use tabularaft_engine::replica::readable::decode;
use tabularaft_schema::{Record, TableKind};
use tabularaft_store::RowRef;

use super::reading::{Reading, Span};
use crate::data::table::Versioned;
use crate::data::table::requests::unversioned;

impl Reading<'_> {
    /// What `read` makes of the row under the key; of a bag, the first one. In a transaction, the row has its version only
    /// `with_version`, which guards the version.
    #[inline]
    pub(crate) fn first_row<T>(
        &self,
        key: &[u8],
        with_version: bool,
        read: impl FnOnce(RowRef<'_>) -> Result<T, ReadError>,
    ) -> Result<Option<T>, ReadError> {
        if self.copy.def().kind != TableKind::Bag && !self.is_in_transaction() {
            let is_due = |row: RowRef<'_>| self.sight.due.is_some_and(|due| due.has_row(self.copy, row));
            return self.copy.get_with(key, |row| (!is_due(row)).then(|| read(row)))?.flatten().transpose();
        }
        let first = self.first_copied(key, with_version)?;
        first.map(|(record, version)| read(self.as_row(version, &record))).transpose()
    }

    /// As [`first_row`](Self::first_row), decoded.
    #[inline]
    pub(crate) fn first_record<R: Record>(
        &self,
        key: &[u8],
        with_version: bool,
    ) -> Result<Option<Versioned<R>>, ReadError> {
        self.first_row(key, with_version, |row| {
            Ok(Versioned { record: decode(self.copy, &self.copy.record_of(row)?)?, version: row.version() })
        })
    }

    fn first_copied(&self, key: &[u8], with_version: bool) -> Result<Option<(Vec<u8>, u64)>, ReadError> {
        let key = Bytes::copy_from_slice(key);
        if with_version {
            return self.versioned(key);
        }
        let mut first = None;
        self.with_twins().records_of_key(&key, &mut |record| {
            first = Some((record.to_vec(), 0));
            Ok(ControlFlow::Break(()))
        })?;
        self.check_size().map(|()| first)
    }

    fn versioned(&self, key: Bytes) -> Result<Option<(Vec<u8>, u64)>, ReadError> {
        let storage_key =
            if self.copy.def().kind == TableKind::Bag { self.first_storage_key(key)? } else { Some(key) };
        let Some(storage_key) = storage_key else { return Ok(None) };
        if self.has_written(&storage_key) {
            return Err(ReadError::Refused(unversioned(self.copy.def())));
        }

        let found = self.stored(&storage_key, |record, version| (record.to_vec(), version))?;
        self.note_version(&storage_key, found.as_ref().map_or(0, |(_, version)| *version))?;
        Ok(found)
    }

    /// The storage key of the first record under a key. The lookup counts as a read.
    pub(crate) fn first_storage_key(&self, key: Bytes) -> Result<Option<Bytes>, ReadError> {
        if self.copy.def().kind != TableKind::Bag {
            return self.record(&key, |_| key.clone());
        }
        let mut first = None;
        self.with_twins().scan(&Span::under(&key), &mut |storage_key, _| {
            first = Some(Bytes::copy_from_slice(storage_key));
            Ok(ControlFlow::Break(()))
        })?;
        Ok(first)
    }

    /// Whether there is a record under the key.
    pub(crate) fn contains(&self, key: &[u8]) -> Result<bool, ReadError> {
        if self.copy.def().kind != TableKind::Bag && !self.is_in_transaction() {
            return self.first_row(key, false, |_| Ok(())).map(|row| row.is_some());
        }
        let is_there = self.first_storage_key(Bytes::copy_from_slice(key))?.is_some();
        self.check_size().map(|()| is_there)
    }

    /// What `read` makes of each row under the key.
    pub(crate) fn all_rows<T>(
        &self,
        key: &[u8],
        mut read: impl FnMut(RowRef<'_>) -> Result<T, ReadError>,
    ) -> Result<Vec<T>, ReadError> {
        if self.is_plain() {
            return self.copy.get_all_with(key, read);
        }
        self.all_copied(key)?.iter().map(|record| read(self.as_row(0, record))).collect()
    }

    /// Copies, because the caller's closure may read in the transaction too.
    fn all_copied(&self, key: &[u8]) -> Result<Vec<Vec<u8>>, ReadError> {
        let mut all = Vec::new();
        self.records_of_key(&Bytes::copy_from_slice(key), &mut |record| {
            all.push(record.to_vec());
            Ok(ControlFlow::Continue(()))
        })?;
        self.check_size().map(|()| all)
    }

    fn as_row<'r>(&self, version: u64, record: &'r [u8]) -> RowRef<'r> {
        RowRef::new(version, None, record).with_record_version(self.copy.def().shape.version)
    }

    /// How many records the table has.
    pub(crate) fn count(&self) -> Result<u64, ReadError> {
        if self.is_in_transaction() || self.may_have_twins() {
            return Ok(self.size()?.0);
        }
        let due = self.sight.due.map_or(Ok(0), |due| due.count(self.copy))?;
        Ok(self.copy.len().saturating_sub(due))
    }

    /// The number of records, and the bytes of their storage keys and themselves. Reads all records.
    pub(crate) fn size(&self) -> Result<(u64, u64), ReadError> {
        let (mut records, mut bytes) = (0, 0);
        self.scan(&Span::ALL, &mut |key, record| {
            records += 1;
            bytes += (key.len() + record.len()) as u64;
            Ok(ControlFlow::Continue(()))
        })?;
        Ok((records, bytes))
    }
}
