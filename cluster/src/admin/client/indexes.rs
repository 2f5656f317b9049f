//! The client's requests about secondary indexes, and the scans that use them.

use tabularaft_schema::{IndexDef, TableName};

use super::admin_client::{AdminClient, Written};
use crate::admin::protocol::document::IndexSummary;
use crate::admin::protocol::error::AdminError;
use crate::admin::protocol::{
    AdminRequest, Comparison, LayoutRequest, OperationStatus, Page, PartialCount, ScanPlan, ScanRequest,
    Slice,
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
        self.explain_where(scan, &[]).await
    }
}

/// For our other crates.
#[doc(hidden)]
impl AdminClient {
    /// A page of a scan with comparisons.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn scan_where(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Result<Page, AdminError> {
        self.ask_for(&AdminRequest::Layouts(LayoutRequest::Scan(scan.clone(), comparisons.to_vec()))).await
    }

    /// The next part of the count of a scan's records.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn next_count(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Result<PartialCount, AdminError> {
        self.ask_for(&AdminRequest::Layouts(LayoutRequest::Count(scan.clone(), comparisons.to_vec()))).await
    }

    /// The next records of a scan in no particular order.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn next_slice(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Result<Slice, AdminError> {
        self.ask_for(&AdminRequest::Layouts(LayoutRequest::Slice(scan.clone(), comparisons.to_vec()))).await
    }

    /// How [`scan_where`](Self::scan_where) finds its records.
    ///
    /// # Cancel safety
    ///
    /// Safe: dropping the future changes nothing.
    pub async fn explain_where(
        &self,
        scan: &ScanRequest,
        comparisons: &[Comparison],
    ) -> Result<ScanPlan, AdminError> {
        self.ask_for(&AdminRequest::Layouts(LayoutRequest::Explain(scan.clone(), comparisons.to_vec()))).await
    }
}
