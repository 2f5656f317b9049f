//! Filters openraft's log output: drops its warnings about unreachable peers, and its line for each heartbeat.
//!
//! openraft warns about every message that does not arrive: with one dead peer that is a line for each heartbeat,
//! each append and each vote, none of which names the peer's address. A library cannot set the filters of the
//! program that it is part of, so openraft's tasks log through a subscriber of their own, which forwards
//! everything but these warnings to the program's. [`Peers`](crate::engine::rpc::client::Peers) reports an unreachable
//! peer once, with its name and address.
//!
//! It also logs each command that it receives, and it receives one for each heartbeat.

use std::fmt::Debug;

use futures::FutureExt as _;
use tracing::dispatcher::{self, Dispatch};
use tracing::field::{Field, Visit};
use tracing::instrument::WithSubscriber as _;
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::{Interest, NoSubscriber};
use tracing::{Event, Level, Metadata, Subscriber};

/// Forwards to `inner` everything but openraft's warnings and heartbeat lines.
struct Quiet {
    inner: Dispatch,
}

/// Lets a future of openraft log through the filter. A program without a subscriber gets none: setting any turns off
/// tracing's bridge to `log` for the whole process. If `openraft=debug` is enabled, nothing is dropped.
pub(super) fn filtered<F: Future>(future: F) -> impl Future<Output = F::Output> {
    match subscriber() {
        Some(subscriber) => future.with_subscriber(subscriber).left_future(),
        None => future.right_future(),
    }
}

fn subscriber() -> Option<Dispatch> {
    let inner = dispatcher::get_default(Dispatch::clone);
    if inner.is::<NoSubscriber>() {
        return None;
    }
    let is_kept = inner.is::<Quiet>() || tracing::enabled!(target: "openraft", Level::DEBUG);
    Some(if is_kept { inner } else { Dispatch::new(Quiet { inner }) })
}

fn is_dropped(metadata: &Metadata<'_>) -> bool {
    *metadata.level() == Level::WARN && metadata.target().starts_with("openraft")
}

/// Whether this is openraft's line about a command to send a heartbeat.
fn is_heartbeat(event: &Event<'_>) -> bool {
    struct Message(bool);
    impl Visit for Message {
        fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
            self.0 |= field.name() == "message" && format!("{value:?}").ends_with("cmd: Heartbeat");
        }
    }
    let (metadata, mut message) = (event.metadata(), Message(false));
    if *metadata.level() == Level::INFO && metadata.target() == "openraft::core::raft_core" {
        event.record(&mut message);
    }
    message.0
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
        if !is_heartbeat(event) {
            self.inner.event(event);
        }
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
    fn only_the_warnings_and_heartbeats_of_openraft_are_left_out() {
        let kept = Kept::default();
        let quiet = dispatcher::with_default(&Dispatch::new(kept.clone()), subscriber).unwrap();
        dispatcher::with_default(&quiet, || {
            tracing::warn!(target: "openraft::replication", "a peer is unreachable");
            tracing::error!(target: "openraft::core", "the disk failed");
            tracing::info!(target: "openraft::core::raft_core", "received a command, cmd: {}", "Heartbeat");
            tracing::info!(target: "openraft::core::raft_core", "received a command, cmd: {}", "Elect");
            tracing::warn!(target: "tabularaft::peers", "a peer is unreachable");
        });
        let notified = [
            ("openraft::core", Level::ERROR),
            ("openraft::core::raft_core", Level::INFO),
            ("tabularaft::peers", Level::WARN),
        ];
        let notified: Vec<_> = notified.map(|(target, level)| (target.to_owned(), level)).into();
        assert_eq!(*kept.0.lock().unwrap(), notified);
    }
}
