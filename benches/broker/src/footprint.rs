//! By how much connections and sessions make a broker's process grow.

use std::time::Duration;

use compare_lines::Failure;
use futures::{StreamExt, TryStreamExt, stream};

use crate::Options;
use crate::mqtt::{Brokers, CONNECTS_AT_ONCE, Contestant};
use crate::report::{bytes, heading};

const CONNECTIONS: usize = 15_000;
const SESSIONS: usize = 50_000;
/// Allocators return free memory after a delay.
pub(crate) const SETTLING: Duration = Duration::from_secs(2);

pub(crate) async fn compare(options: &Options) -> Result<(), Failure> {
    if "idle connections".contains(&options.only) {
        let columns = ["broker", "process before", "per connection", "with one subscription"];
        heading(&format!("{CONNECTIONS} idle connections"), &columns);
        for contestant in [Contestant::Mosquitto, Contestant::OneNode] {
            connections(&Brokers::start(contestant, options).await?).await?;
        }
    }
    if "durable sessions".contains(&options.only) {
        let title = format!("{SESSIONS} durable sessions with one subscription, not connected");
        heading(&title, &["broker", "memory per session on each node"]);
        for contestant in [Contestant::Mosquitto, Contestant::ThreeNodes] {
            sessions(&Brokers::start(contestant, options).await?).await?;
        }
    }
    Ok(())
}

async fn connections(brokers: &Brokers) -> Result<(), Failure> {
    let before = brokers.resident_bytes()?;
    let mut clients = brokers.connect_all("device", 0..CONNECTIONS, false).await?;
    let connected = growth(brokers, &before, CONNECTIONS).await?;
    let subscribes = stream::iter(clients.iter_mut().enumerate())
        .map(|(number, client)| async move { client.subscribe(&filter(number), 1).await });
    subscribes.buffer_unordered(CONNECTS_AT_ONCE).try_collect::<()>().await?;
    let subscribed = growth(brokers, &before, CONNECTIONS).await?;
    let megabytes = before.iter().sum::<u64>() / 1_000_000;
    println!("| {} | {megabytes} MB | {connected} | {subscribed} |", brokers.contestant.name());
    Ok(())
}

async fn sessions(brokers: &Brokers) -> Result<(), Failure> {
    let before = brokers.resident_bytes()?;
    let visits = stream::iter(0..SESSIONS).map(|number| async move {
        let mut client = brokers.connect("device", number, true).await?;
        client.subscribe(&filter(number), 1).await?;
        client.disconnect().await
    });
    visits.buffer_unordered(CONNECTS_AT_ONCE).try_collect::<()>().await?;
    println!("| {} | {} |", brokers.contestant.name(), growth(brokers, &before, SESSIONS).await?);
    Ok(())
}

/// Of each node, per item.
async fn growth(brokers: &Brokers, before: &[u64], items: usize) -> Result<String, Failure> {
    tokio::time::sleep(SETTLING).await;
    let per_item = |(after, before): (u64, &u64)| bytes((after as f64 - *before as f64) / items as f64);
    Ok(brokers.resident_bytes()?.into_iter().zip(before).map(per_item).collect::<Vec<_>>().join(", "))
}

fn filter(number: usize) -> String {
    format!("site{}/devices/{number}/commands", number % 100)
}
