//! Counts the coverage marks of the nodes: tracing events that are named for a rare path.
//!
//! Tracing caches for the whole process whether an event is wanted, so the subscriber is the global one. Each
//! simulation has a thread of its own, so the counts are kept by thread.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Once;

use tabularaft::NodeConfig;
use tracing::{Event, Subscriber};
use tracing_subscriber::layer::{Context, SubscriberExt as _};
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer};

use super::world::World;

const TARGET: &str = "tabularaft::mark";

thread_local! {
    static COUNTS: RefCell<BTreeMap<&'static str, u64>> = const { RefCell::new(BTreeMap::new()) };
}

/// The layer that counts. Its subscriber needs the [`filter`].
pub(super) struct Marks;

impl<S: Subscriber> Layer<S> for Marks {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        if event.metadata().target() == TARGET {
            COUNTS.with_borrow_mut(|counts| *counts.entry(event.metadata().name()).or_default() += 1);
        }
    }
}

/// Lets the marks pass, and what these directives name.
pub(super) fn filter(directives: &str) -> EnvFilter {
    EnvFilter::new(format!("{directives},{TARGET}=trace"))
}

/// As [`World::new`], and counts the marks of its nodes from zero.
pub(super) fn counting_world(seed: u64, machines: usize, config: NodeConfig) -> World {
    static SUBSCRIBE: Once = Once::new();
    SUBSCRIBE.call_once(|| match std::env::var("SCENARIO_LOG") {
        Ok(directives) if cfg!(test) => super::log_output::print_log(&directives),
        // This fails if the log is printed: that subscriber counts, too.
        _ => drop(tracing_subscriber::registry().with(filter("off")).with(Marks).try_init()),
    });
    COUNTS.take();
    World::new(seed, machines, config)
}

/// The marks since [`counting_world`], with their counts.
pub(super) fn counted() -> BTreeMap<&'static str, u64> {
    COUNTS.with_borrow(BTreeMap::clone)
}
