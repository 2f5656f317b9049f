//! The only source of the time of day, of randomness and of threads, so that a simulation can own them. Monotonic time is tokio's.
#![expect(clippy::disallowed_methods, reason = "this is the source that the lint protects")]

use std::collections::{HashMap, HashSet};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::task::JoinHandle;

#[cfg(not(feature = "test-hooks"))]
type HashSeed = std::hash::RandomState;
#[cfg(feature = "test-hooks")]
type HashSeed = std::hash::BuildHasherDefault<std::hash::DefaultHasher>;

/// A hash map whose order decides in which order tasks wake, or records are written. A simulation repeats that order.
pub(crate) type IteratedMap<K, V> = HashMap<K, V, HashSeed>;
pub(crate) type IteratedSet<T> = HashSet<T, HashSeed>;

/// This machine's clock, in milliseconds since 1970.
pub(crate) fn own_unix_ms() -> u64 {
    since_1970().as_millis() as u64
}

/// The time until this machine's clock next shows a multiple of `period`.
pub(crate) fn until_multiple_of(period: Duration) -> Duration {
    period.saturating_sub(Duration::from_nanos((since_1970().as_nanos() % period.as_nanos()) as u64))
}

fn since_1970() -> Duration {
    #[cfg(feature = "test-hooks")]
    if let Some(unix_ms) = tabularaft::internal::simulation::unix_ms() {
        return Duration::from_millis(unix_ms);
    }
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}

pub(crate) fn random() -> u64 {
    #[cfg(feature = "test-hooks")]
    if let Some(number) = tabularaft::internal::simulation::random_u64() {
        return number;
    }
    rand::random()
}

/// For choices that need not be secret.
pub(crate) fn generator() -> SmallRng {
    SmallRng::seed_from_u64(random())
}

pub(crate) fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    #[cfg(feature = "test-hooks")]
    if tabularaft::internal::simulation::is_running() {
        return tokio::spawn(async move { work() });
    }
    tokio::task::spawn_blocking(work)
}
