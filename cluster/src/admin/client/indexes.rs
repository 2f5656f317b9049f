//! The client's requests about secondary indexes, and the scans that use them.

use tabularaft_schema::{IndexDef, TableName};

use super::admin_client::{AdminClient, Written};
use crate::admin::protocol::document::IndexSummary;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::filter::RecordFilter;
use crate::admin::protocol::{
    AdminRequest, Comparison, LayoutRequest, OperationStatus, PAGE_RECORDS_MAX, Page, PartialCount, ScanPlan,
    ScanRequest, Slice,
};

/// Secondary indexes. Errors are the same as for all requests.
impl AdminClient {
    /// Adds an index to a table in use; ends when every live node has built it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped after the request has reached the node, the node completes the operation.
    pub async fn add_index(
        &self,
        table: &TableName,
        index: IndexDef,
        progress: impl FnMut(&OperationStatus),
    ) -> Result<(), AdminError> {
        self.operate(&AdminRequest::IndexAdd { table: table.clone(), index }, progress).await.map(drop)
    }

    /// Drops an index.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped the node may carry the request out all the same.
    pub async fn drop_index(&self, table: &TableName, index: &str) -> Result<Written, AdminError> {
        self.write(&AdminRequest::IndexDrop { table: table.clone(), index: index.to_owned() }).await
    }

    /// The indexes of a table on the node.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn indexes(&self, table: &TableName) -> Result<Vec<IndexSummary>, AdminError> {
        self.ask_for(&AdminRequest::IndexList { table: table.clone() }).await
    }

    /// How a scan finds its records.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn explain(&self, scan: &ScanRequest) -> Result<ScanPlan, AdminError> {
        self.ask_for(&AdminRequest::Explain(scan.clone())).await
    }

    /// A page of a scan with comparisons. A node of release 0.1.1 or older sends the records that the other conditions
    /// find; they are compared here, and the page may then exceed its limit.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn scan_where(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Result<Page, AdminError> {
        if comparisons.is_empty() {
            return self.scan(scan, scan.after.clone()).await;
        }
        match self
            .ask_for(&AdminRequest::Layouts(LayoutRequest::Scan(scan.clone(), comparisons.to_vec())))
            .await
        {
            Err(error) if error.is_unknown_request() => {
                let table = self.table(&scan.table.name).await?;
                let filter = RecordFilter::new(&table.def, &self.layout(&table).await?, &[], comparisons)?;
                let unlimited = ScanRequest { limit: PAGE_RECORDS_MAX, ..scan.clone() };
                let mut page = self.scan(&unlimited, scan.after.clone()).await?;
                page.records.retain(|record| filter.passes(&table.def, record));
                Ok(page)
            }
            reply => reply,
        }
    }

    /// The next part of the count of a scan's records; `None` if the node runs release 0.1.5 or older.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn count_where(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Result<Option<PartialCount>, AdminError> {
        self.ask_if_known(&AdminRequest::Layouts(LayoutRequest::Count(scan.clone(), comparisons.to_vec())))
            .await
    }

    /// The next records of a scan in no particular order; `None` if the node runs release 0.1.5 or older.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn slice_where(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Result<Option<Slice>, AdminError> {
        self.ask_if_known(&AdminRequest::Layouts(LayoutRequest::Slice(scan.clone(), comparisons.to_vec())))
            .await
    }

    /// How [`scan_where`](Self::scan_where) finds its records.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    #[doc(hidden)]
    pub async fn explain_where(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Result<ScanPlan, AdminError> {
        match self
            .ask_for(&AdminRequest::Layouts(LayoutRequest::Explain(scan.clone(), comparisons.to_vec())))
            .await
        {
            Err(error) if error.is_unknown_request() => self.explain(scan).await,
            reply => reply,
        }
    }
}
