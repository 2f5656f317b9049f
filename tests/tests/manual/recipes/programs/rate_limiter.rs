use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::{Deserialize, Serialize};
use tabularaft::{Error, Node, Record, Table};

const WINDOW_SECONDS: u64 = 10;
const REQUESTS_MAX: u64 = 20;

/// The TTL only removes the counters of past windows, so any time beyond one window will do.
#[derive(Record, Serialize, Deserialize)]
#[record(table = "usage", copy = "ram", ttl = "1m")]
struct Usage { #[key] user: String, #[key] window: u64, requests: u64 }

#[derive(Clone)]
struct Limiter(Table<Usage>);

impl Limiter {
    async fn open(node: Node) -> Result<Self, Error> {
        node.wait_for_tables(&[], Duration::from_secs(30)).await?;
        node.create_table::<Usage>().await?;
        Ok(Self(node.table()?))
    }

    /// Counts a request, and returns whether the request is within the user's limit.
    async fn allows(&self, user: &str, now: SystemTime) -> Result<bool, Error> {
        let window = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() / WINDOW_SECONDS;
        let unused = Usage { user: user.into(), window, requests: 0 };
        let requests = self.0.update((user, window), Usage::fields().requests.plus(1), Some(&unused)).await?;
        Ok(requests <= REQUESTS_MAX)
    }
}

#[tokio::main]
async fn main() -> Result<(), Error> {
    let node = Node::builder("n1@localhost").diskless().listen("127.0.0.1:0").start().await?;
    let limiter = Limiter::open(node.clone()).await?;
    let now = SystemTime::now();
    for _ in 0..REQUESTS_MAX {
        assert!(limiter.allows("ann", now).await?);
    }
    assert!(!limiter.allows("ann", now).await?);
    assert!(limiter.allows("ann", now + Duration::from_secs(WINDOW_SECONDS)).await?);
    node.shutdown().await;
    Ok(())
}
