//! Deletes the records of a selection in many small requests, so that other writes continue between the requests.

use std::sync::Arc;

use bytes::Bytes;
use tabularaft::admin::AdminError;
use tabularaft::admin::protocol::ReadMode;
use tabularaft::internal::raw::{BulkWindow, Classified as _, Selection, Writes};
use tabularaft::schema::TableKind;
use tabularaft::table::Progress;

use super::pages::Pages;
use crate::args::GlobalArgs;
use crate::failure::{Failure, Outcome};
use crate::output::{self, Bar};
use crate::session::OpenTable;

/// How often the matching records are looked for, while other writers change some of them before their deletion.
const PASSES_MAX: usize = 20;
const REQUEST_RECORDS_MAX: usize = 1_000;

/// How many records a request has named, and how many of them it has deleted.
type Answered = (u64, Result<u64, AdminError>);

pub(super) struct Deletion {
    table: Arc<OpenTable>,
    selection: Selection,
    requests: BulkWindow<'static, Answered>,
    /// Whether this pass may have left a matching record.
    has_missed: bool,
    /// The records of the failed requests that may have been carried out.
    perhaps_deleted: u64,
    bar: Bar,
    done: Progress,
}

impl Deletion {
    pub(super) fn new(global: &GlobalArgs, table: &Arc<OpenTable>, selection: Selection) -> Self {
        Self {
            table: Arc::clone(table),
            selection,
            requests: BulkWindow::for_operator(),
            has_missed: false,
            perhaps_deleted: 0,
            bar: Bar::new(&format!("delete from {}", table.reference.name), global.progress),
            done: Progress::default(),
        }
    }

    /// Returns how many records were deleted.
    pub(super) async fn run(mut self, has_conditions: bool) -> Outcome<u64> {
        let sent = if has_conditions { self.delete_matches().await } else { self.delete_keys().await };
        // Also after a failure, because the open requests add to the count.
        let ended = sent.and(self.await_all().await);
        self.bar.finish();

        let deleted = output::records(self.done.records);
        let perhaps = match self.perhaps_deleted {
            0 => String::new(),
            _ if !has_conditions && self.table.info.def.kind == TableKind::Bag => {
                "; perhaps deleted: more".to_owned()
            }
            records => format!("; perhaps deleted: up to {} more", output::records(records)),
        };
        ended.map_err(|failure| {
            Failure::new(format_args!("{}; deleted before: {deleted}{perhaps}", failure.message()))
        })?;
        Ok(self.done.records)
    }

    async fn delete_keys(&mut self) -> Outcome {
        let deleting = self.pages().for_each(async |records| {
            let def = &self.table.info.def;
            let keys =
                records.iter().map(|record| def.key_of_record(record).map(|key| key.into_bytes().into()));
            let mut keys: Vec<Bytes> = keys.collect::<Result<_, _>>().map_err(Failure::new)?;
            keys.dedup();
            self.send(&keys, Writes::Delete).await
        });
        deleting.await
    }

    /// A record is deleted only as it was read. One that has changed may still match, so another pass looks again.
    async fn delete_matches(&mut self) -> Outcome {
        for _ in 0..PASSES_MAX {
            self.has_missed = false;
            if self.table.sharded.is_some() {
                self.pages().for_each(async |records| self.delete_records(&records).await).await?;
            } else {
                self.delete_slices().await?;
            }

            self.await_all().await?;
            if !self.has_missed {
                return Ok(());
            }
        }
        Err(Failure::new(
            "some matching records keep changing, so they are not deleted; run the command again, or delete them by their keys",
        ))
    }

    /// One pass, for which the node neither sorts nor holds a view.
    async fn delete_slices(&mut self) -> Outcome {
        let mut after = None;
        loop {
            let slice = self.table.node_records(ReadMode::Linearizable).slice(&self.selection, after).await?;
            self.has_missed |= slice.is_interrupted;
            self.delete_records(&slice.records).await?;

            after = slice.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    fn pages(&self) -> Pages {
        Pages::new(&self.table, None, self.selection.clone())
    }

    async fn delete_records(&mut self, records: &[Bytes]) -> Outcome {
        let shape = self.table.shape();
        self.send(records, |records| Writes::DeleteRecords(shape.clone(), records)).await
    }

    /// Waits only for room. A failure is that of an earlier request.
    async fn send(&mut self, items: &[Bytes], writes_of: impl Fn(Vec<Bytes>) -> Writes) -> Outcome {
        for items in items.chunks(REQUEST_RECORDS_MAX) {
            while self.requests.is_full()
                && let Some(answered) = self.requests.next_outcome().await
            {
                self.note(answered)?;
            }

            let (table, writes, named) =
                (Arc::clone(&self.table), writes_of(items.to_vec()), items.len() as u64);
            // In a task, so that the request advances while the command reads the next records.
            let writing = tokio::spawn(async move { table.write(writes).await });
            let answered = async move { (named, writing.await.expect("sending does not panic")) };
            self.requests.start(items.iter().map(Bytes::len).sum(), Box::pin(answered)).await;
        }
        Ok(())
    }

    /// Waits for all open requests, and returns the first failure.
    async fn await_all(&mut self) -> Outcome {
        let mut first = Ok(());
        while let Some(answered) = self.requests.next_outcome().await {
            first = first.and(self.note(answered));
        }
        first
    }

    fn note(&mut self, (named, deleted): Answered) -> Outcome {
        if deleted.as_ref().is_err_and(|error| error.fate().may_have_happened()) {
            self.perhaps_deleted += named;
        }

        let deleted = deleted?;
        self.has_missed |= deleted < named;
        self.done.records += deleted;
        self.bar.show(self.done);
        Ok(())
    }
}
