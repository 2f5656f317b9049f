//! The two sizes of a scenario.

use std::time::Duration;

use futures::StreamExt as _;

/// Fewer than the kernel lets wait at a listener.
const AT_ONCE_MAX: usize = 2_000;

/// For tests that overload the brokers on purpose. On a busy machine the default times would refuse their clients.
pub(crate) const OVERLOADED: &str = "partition.after_ms = 60000\nstore.write_timeout_ms = 60000\nstore.election_ms = 3000\nlimits.connect_timeout_ms = 120000\n";

pub(super) fn is_full() -> bool {
    std::env::var("BROKER_SCALE").is_ok_and(|scale| scale == "full")
}

pub(crate) fn size<T>(reduced: T, full: T) -> T {
    if is_full() { full } else { reduced }
}

/// How long a silent node keeps its rows. A busy one must not lose them.
pub(super) fn grace() -> Duration {
    Duration::from_secs(size(4, 8))
}

pub(super) fn short_grace() -> String {
    format!("store.owner_grace_ms = {}\n", grace().as_millis())
}

/// The results of `count` concurrent jobs, in their order.
pub(crate) async fn at_once<T>(count: u64, job: impl AsyncFn(u64) -> T) -> Vec<T> {
    futures::stream::iter(0..count).map(|number| job(number)).buffered(AT_ONCE_MAX).collect().await
}

/// A time means little without the load of the machine.
pub(super) fn report(figures: &str) {
    let load = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    println!("\nfigures: {figures} (load average {})", load.split(' ').next().unwrap());
}
