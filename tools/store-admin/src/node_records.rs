//! The records of a table through an [`AdminClient`], which also serves tokens and held views.

use std::ops::Bound;

use bytes::Bytes;
use futures::future::BoxFuture;
use tabularaft::admin::protocol::{Cursor, PAGE_RECORDS_MAX, ReadMode, ScanRequest, TableRef};
use tabularaft::admin::{AdminClient, AdminError, AdminErrorKind, ScanPlan, TableInfo};
use tabularaft::internal::raw::{Row, Rows, Selection, Shape, UntypedTable, Writes};
use tabularaft::internal::store::IndexBounds;
use tabularaft::internal::wire::Slice;

/// A table of the connected node. It is scanned in the order of its keys, and in one view.
pub(crate) struct NodeRecords<'t> {
    pub(crate) client: &'t AdminClient,
    pub(crate) info: &'t TableInfo,
    pub(crate) shape: Shape,
    pub(crate) read: ReadMode,
}

impl NodeRecords<'_> {
    /// How the node would find the records.
    pub(crate) async fn explain(&self, selection: &Selection) -> Result<ScanPlan, AdminError> {
        self.client.explain_where(&self.request(selection), &selection.conditions.1).await
    }

    /// The next records in no particular order, from the node's newest view.
    pub(crate) async fn slice(
        &self,
        selection: &Selection,
        after: Option<Cursor>,
    ) -> Result<Slice, AdminError> {
        self.client
            .next_slice(&ScanRequest { after, ..self.request(selection) }, &selection.conditions.1)
            .await
    }

    /// The number of the next records, and the cursor after them.
    async fn count_next(
        &self,
        selection: &Selection,
        after: Option<Vec<u8>>,
    ) -> Result<(u64, Option<Vec<u8>>), AdminError> {
        let request = ScanRequest {
            limit: u32::try_from(selection.limit).unwrap_or(u32::MAX),
            after: after.map(|bytes| Cursor(bytes.into())),
            ..self.request(selection)
        };
        let part = self.client.next_count(&request, &selection.conditions.1).await?;
        Ok((part.records, part.next.map(|cursor| cursor.0.to_vec())))
    }

    fn reference(&self) -> TableRef {
        TableRef { name: self.info.def.name.clone(), id: self.info.id }
    }

    fn request(&self, selection: &Selection) -> ScanRequest {
        let from = match &selection.keys.low {
            Bound::Included(key) => Some(Bytes::copy_from_slice(key)),
            Bound::Excluded(key) => Some(successor(key)),
            Bound::Unbounded => None,
        };
        let to = match &selection.keys.high {
            Bound::Included(key) => Some(successor(key)),
            Bound::Excluded(key) => Some(Bytes::copy_from_slice(key)),
            Bound::Unbounded => None,
        };
        ScanRequest {
            table: self.reference(),
            from,
            to,
            prefix: None,
            filters: selection.conditions.0.clone(),
            reverse: selection.reverse,
            limit: u32::try_from(selection.limit).unwrap_or(u32::MAX).min(PAGE_RECORDS_MAX),
            after: None,
            read: self.read,
            as_stored: selection.as_stored,
        }
    }

    /// The node does not send the shape of its records. So the shape is checked after the read: if it is still the
    /// same, the records have it.
    async fn checked_rows(&self, records: Vec<Bytes>) -> Result<Vec<Row>, AdminError> {
        self.client.layout(self.info).await?;
        let rows = records.into_iter().map(|record| Row { place: Vec::new(), record, shape: self.shape() });
        Ok(rows.collect())
    }
}

impl UntypedTable<AdminError, AdminError> for NodeRecords<'_> {
    fn shape(&self) -> Shape {
        self.shape.clone()
    }

    fn get(&self, key: Bytes) -> BoxFuture<'_, Result<Vec<Row>, AdminError>> {
        Box::pin(async move {
            let records = self.client.get(&self.reference(), key, self.read).await?;
            self.checked_rows(records).await
        })
    }

    fn page(&self, selection: Selection, after: Option<Vec<u8>>) -> BoxFuture<'_, Result<Rows, AdminError>> {
        Box::pin(async move {
            let request =
                ScanRequest { after: after.map(|bytes| Cursor(bytes.into())), ..self.request(&selection) };
            let page = self.client.scan_where(&request, &selection.conditions.1).await?;
            let rows = self.checked_rows(page.records).await?;
            Ok(Rows { rows, next: page.next.map(|cursor| cursor.0.to_vec()) })
        })
    }

    fn count(&self, mut selection: Selection) -> BoxFuture<'_, Result<u64, AdminError>> {
        Box::pin(async move {
            let mut found = 0;
            let mut after = None;
            while selection.limit > 0 {
                let (records, next) = self.count_next(&selection, after).await?;
                let records = records.min(selection.limit as u64);
                found += records;
                selection.limit -= records as usize;
                after = next;
                if after.is_none() {
                    break;
                }
            }
            if let Some(cursor) = after {
                self.release(cursor).await;
            }
            Ok(found)
        })
    }

    fn write(&self, writes: Writes) -> BoxFuture<'_, Result<u64, AdminError>> {
        Box::pin(async move {
            match writes {
                Writes::Put(_, records) | Writes::Restore(_, records) => {
                    Ok(self.client.put_records(self.info, records).await?.records)
                }
                Writes::Delete(keys) => self.client.delete_many(&self.reference(), keys).await,
                Writes::DeleteRecords(_, records) => self.client.delete_records(self.info, records).await,
            }
        })
    }

    /// A node gives up the view after a last page, so this asks for an empty page.
    fn release(&self, cursor: Vec<u8>) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let all = self.request(&Selection::of_keys(self.shape(), IndexBounds::ALL));
            let nothing = ScanRequest { to: Some(Bytes::new()), read: ReadMode::Local, ..all };
            // Otherwise the view expires.
            let _ = self.client.scan(&nothing, Some(Cursor(cursor.into()))).await;
        })
    }
}

/// The lowest bytes above these.
fn successor(key: &[u8]) -> Bytes {
    [key, &[0]].concat().into()
}

/// Names `--read local` if the lack of a quorum may be the cause.
pub(crate) fn with_way_to_read(error: AdminError, read: ReadMode) -> AdminError {
    use AdminErrorKind::{NotReady, Unknown, Unreachable};
    if read == ReadMode::Local || !matches!(error.kind, NotReady | Unknown | Unreachable) {
        return error;
    }
    let way_out = "without a quorum, `--read local` takes what the node has, which may lack newer writes";
    AdminError::new(error.kind, format!("{error}; {way_out}"))
}
