//! Keeps openraft's log output out of the program's log, unless the program enables `openraft=debug`.
//!
//! openraft logs each of its steps, warns about every message that does not arrive, and reports an orderly stop as an
//! error. A library cannot set the filters of the program that it is part of. So openraft's tasks, and our calls of
//! openraft, log through a subscriber of their own, which forwards everything else to the program's.
//! [`Peers`](crate::rpc::client::Peers) reports an unreachable peer, and `leadership.rs` a failure of Raft.

use futures::FutureExt as _;
use tracing::dispatcher::{self, Dispatch};
use tracing::instrument::WithSubscriber as _;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::{Interest, NoSubscriber};
use tracing::{Event, Level, Metadata, Subscriber};

/// The subscriber for openraft's futures. A program without a subscriber gets none: setting any turns off tracing's bridge
/// to `log` for the whole process.
#[derive(Clone)]
pub(super) struct LogFilter(Option<Dispatch>);

/// Forwards to `inner` everything but openraft's lines and spans.
struct Quiet {
    inner: Dispatch,
}

impl LogFilter {
    /// The filter for the present subscriber. Outside of openraft's tasks this is slow, so the result is kept.
    pub(super) fn of_this_task() -> Self {
        let inner = dispatcher::get_default(Dispatch::clone);
        if inner.is::<NoSubscriber>() {
            return Self(None);
        }
        let is_kept = inner.is::<Quiet>() || tracing::enabled!(target: "openraft", Level::DEBUG);
        Self(Some(if is_kept { inner } else { Dispatch::new(Quiet { inner }) }))
    }

    /// Lets a future of openraft log through the filter.
    pub(super) fn around<F: Future>(&self, future: F) -> impl Future<Output = F::Output> + use<F> {
        match self.0.clone() {
            Some(subscriber) => future.with_subscriber(subscriber).left_future(),
            None => future.right_future(),
        }
    }
}

fn is_dropped(metadata: &Metadata<'_>) -> bool {
    metadata.target().starts_with("openraft")
}

impl Subscriber for Quiet {
    /// The process takes the highest hint of all subscribers, and `inner` is one of them.
    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(LevelFilter::OFF)
    }

    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        match is_dropped(metadata) {
            true => Interest::never(),
            false => self.inner.register_callsite(metadata),
        }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        !is_dropped(metadata) && self.inner.enabled(metadata)
    }

    fn new_span(&self, attributes: &Attributes<'_>) -> Id {
        self.inner.new_span(attributes)
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        self.inner.record(span, values);
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        self.inner.record_follows_from(span, follows);
    }

    fn event(&self, event: &Event<'_>) {
        self.inner.event(event);
    }

    fn enter(&self, span: &Id) {
        self.inner.enter(span);
    }

    fn exit(&self, span: &Id) {
        self.inner.exit(span);
    }

    fn clone_span(&self, span: &Id) -> Id {
        self.inner.clone_span(span)
    }

    fn try_close(&self, span: Id) -> bool {
        self.inner.try_close(span)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::*;

    /// Keeps the target and the level of every event.
    #[derive(Clone, Default)]
    struct Kept(Arc<Mutex<Vec<(String, Level)>>>);

    impl Subscriber for Kept {
        fn enabled(&self, metadata: &Metadata<'_>) -> bool {
            *metadata.level() <= Level::INFO
        }

        fn new_span(&self, _: &Attributes<'_>) -> Id {
            Id::from_u64(1)
        }

        fn record(&self, _: &Id, _: &Record<'_>) {}

        fn record_follows_from(&self, _: &Id, _: &Id) {}

        fn event(&self, event: &Event<'_>) {
            let metadata = event.metadata();
            self.0.lock().unwrap().push((metadata.target().to_owned(), *metadata.level()));
        }

        fn enter(&self, _: &Id) {}

        fn exit(&self, _: &Id) {}
    }

    #[test]
    fn only_the_lines_of_openraft_are_left_out() {
        let kept = Kept::default();
        let LogFilter(quiet) =
            dispatcher::with_default(&Dispatch::new(kept.clone()), LogFilter::of_this_task);
        dispatcher::with_default(&quiet.unwrap(), || {
            tracing::warn!(target: "openraft::replication", "a peer is unreachable");
            tracing::error!(target: "openraft::core", "raft stopped");
            tracing::info!(target: "openraft::core::raft_core", "received a command");
            tracing::warn!(target: "tabularaft::peers", "a peer is unreachable");
        });
        assert_eq!(*kept.0.lock().unwrap(), [("tabularaft::peers".to_owned(), Level::WARN)]);
    }
}
