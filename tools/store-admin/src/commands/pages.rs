//! The pages of a scan. The node reads the next page while the command works on the previous page.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft::admin::AdminError;
use tabularaft::admin::protocol::ReadMode;
use tabularaft::internal::raw::Selection;
use tokio::sync::mpsc;

use crate::failure::{Failure, Outcome};
use crate::node_records::with_way_to_read;
use crate::session::OpenTable;

pub(super) struct Pages {
    table: Arc<OpenTable>,
    /// The value of `--read`. A command without that flag reads linearizably.
    chosen: Option<ReadMode>,
    /// Its limit is the number of records that are still wanted.
    selection: Selection,
}

impl Pages {
    pub(super) fn new(table: &Arc<OpenTable>, chosen: Option<ReadMode>, selection: Selection) -> Self {
        Self { table: Arc::clone(table), chosen, selection }
    }

    /// Hands on the records of each page. Releases the node's cursor also if `take` fails, as it does at a closed pipe.
    pub(super) async fn for_each(self, mut take: impl AsyncFnMut(Vec<Bytes>) -> Outcome) -> Outcome {
        let chosen = self.chosen;
        // In a task, so that a request does not time out while `take` blocks on a pipe.
        let (sender, mut pages) = mpsc::channel(1);
        let reading = tokio::spawn(self.send_to(sender));

        let mut taken = Ok(());
        while taken.is_ok()
            && let Some(records) = pages.recv().await
        {
            taken = take(records).await;
        }

        drop(pages);
        let read = reading.await.map_err(Failure::new)?;
        taken.and(read.map_err(|error| chosen.into_iter().fold(error, with_way_to_read).into()))
    }

    /// Reads until the last page, or until nobody takes the pages.
    async fn send_to(mut self, pages: mpsc::Sender<Vec<Bytes>>) -> Result<(), AdminError> {
        let source = self.table.records(self.chosen.unwrap_or(ReadMode::Linearizable));
        let mut after = None;
        while self.selection.limit > 0
            && let Ok(place) = pages.reserve().await
        {
            let page = source.page(self.selection.clone(), after).await?;
            let records: Vec<_> =
                page.rows.into_iter().take(self.selection.limit).map(|row| row.record).collect();
            self.selection.limit = if page.next.is_some() { self.selection.limit - records.len() } else { 0 };
            after = page.next;
            place.send(records);
        }

        if let Some(cursor) = after {
            source.release(cursor).await;
        }
        Ok(())
    }
}
