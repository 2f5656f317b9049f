//! What surrounds an asynchronous call of the application: its span, and a yield before a retryable error.

use std::collections::BTreeSet;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use tabularaft_engine::error::fate::{Applied, Classified, Fate};
use tabularaft_schema::TableName;
use tracing::field::Empty;
use tracing::{Span, debug_span};

/// Users' filters name this target.
const TARGET: &str = "tabularaft::call";

/// The span of one call, under the caller's span. Its fields never hold a key, a record or an error's text.
pub(crate) struct CallSpan {
    span: Span,
    lacks_tables: AtomicBool,
}

/// Records the outcome of a call whose future is dropped.
struct Cancellation<'a>(Option<&'a Span>);

impl CallSpan {
    pub(crate) fn write(table: &TableName) -> Self {
        Self::of(debug_span!(target: TARGET, "write", table = table.as_str(), outcome = Empty))
    }

    /// Without a table, the first attempt tells the tables.
    pub(crate) fn transaction(table: Option<&TableName>) -> Self {
        let table = table.map(TableName::as_str);
        let span = debug_span!(target: TARGET, "transaction", table, outcome = Empty);
        Self { lacks_tables: AtomicBool::new(table.is_none() && !span.is_disabled()), span }
    }

    pub(crate) fn linearize(table: Option<&TableName>) -> Self {
        Self::of(
            debug_span!(target: TARGET, "linearize", table = table.map(TableName::as_str), outcome = Empty),
        )
    }

    /// A lock's name is the key of its record in this table.
    pub(crate) fn lock(table: &str) -> Self {
        Self::of(debug_span!(target: TARGET, "lock", table, outcome = Empty))
    }

    /// For a step of a call that has a span already.
    pub(crate) fn none() -> Self {
        Self::of(Span::none())
    }

    fn of(span: Span) -> Self {
        Self { span, lacks_tables: AtomicBool::new(false) }
    }

    /// Calls `tables` only if a subscriber waits for them.
    pub(crate) fn note_tables(&self, tables: &dyn Fn() -> Vec<TableName>) {
        if !self.lacks_tables.load(Ordering::Relaxed) {
            return;
        }
        self.lacks_tables.store(false, Ordering::Relaxed);

        let tables = tables();
        let names: BTreeSet<_> = tables.iter().map(TableName::as_str).collect();
        self.span.record("table", Vec::from_iter(names).join(","));
    }

    /// Runs the call in the span. The call comes pinned, so that the caller's future has room for the call only once.
    pub(crate) async fn around<T, E: Classified>(
        &self,
        mut call: Pin<&mut impl Future<Output = Result<T, E>>>,
    ) -> Result<T, E> {
        let cancellation = Cancellation(Some(&self.span));
        let error = match poll_fn(|context| self.span.in_scope(|| call.as_mut().poll(context))).await {
            Ok(value) => {
                cancellation.end("ok");
                return Ok(value);
            }
            Err(error) => error,
        };

        cancellation.end(outcome_of(error.fate()));
        if error.fate().is_retryable() {
            tokio::task::yield_now().await;
        }
        Err(error)
    }
}

/// Yields before a retryable error. A stopped node fails at once, so a caller that retries would never let its runtime end.
///
/// Other errors return at once: they may be told only once, and the caller might drop the future during the yield.
pub(crate) fn yield_if_retryable<T, E: Classified>(
    call: impl Future<Output = Result<T, E>>,
) -> impl Future<Output = Result<T, E>> {
    // An `async fn` would have room for the call twice.
    call.then(|outcome| async {
        if outcome.as_ref().is_err_and(|error| error.fate().is_retryable()) {
            tokio::task::yield_now().await;
        }
        outcome
    })
}

impl Cancellation<'_> {
    fn end(mut self, outcome: &'static str) {
        if let Some(span) = self.0.take() {
            record_outcome(span, outcome);
        }
    }
}

impl Drop for Cancellation<'_> {
    fn drop(&mut self) {
        if let Some(span) = self.0 {
            record_outcome(span, "cancelled");
        }
    }
}

fn record_outcome(span: &Span, outcome: &'static str) {
    if !span.is_disabled() {
        span.record("outcome", outcome);
    }
}

fn outcome_of(fate: Fate) -> &'static str {
    match fate.applied {
        Applied::Unknown => "unknown",
        Applied::Partly => "partial",
        Applied::No if fate.is_retryable() => "retryable",
        Applied::No => "rejected",
    }
}
