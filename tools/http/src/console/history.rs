//! The last ten minutes of a node, for the plots.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use serde::Serialize;
use tabularaft::Node;
use tabularaft::admin::monitoring::Histogram;
use tabularaft::internal::gateway::resident_bytes;
use tabularaft::lifecycle::Metrics;

const INTERVAL: Duration = Duration::from_secs(2);
const SAMPLES_MAX: usize = 300;

/// Rates are per second, and times in seconds.
#[derive(Clone, Serialize)]
pub(super) struct Sample {
    unix_ms: u64,
    entries: Option<f64>,
    members: u64,
    reachable: u64,
    writes: f64,
    failed: f64,
    write_p50: Option<f64>,
    write_p99: Option<f64>,
    sync_p99: Option<f64>,
    resident_bytes: Option<u64>,
    record_bytes: u64,
}

/// Samples the node until the result is dropped.
pub(super) fn start(node: &Node) -> Arc<Mutex<VecDeque<Sample>>> {
    let (node, history) = (node.clone(), Arc::<Mutex<VecDeque<Sample>>>::default());
    let samples = Arc::downgrade(&history);
    tokio::spawn(async move {
        let mut before = (node.metrics(), Instant::now());
        loop {
            tokio::time::sleep(INTERVAL).await;
            let (Some(samples), now) = (samples.upgrade(), node.metrics()) else { return };
            let (sample, mut samples) =
                (sample(&before.0, &now, before.1.elapsed().as_secs_f64()), samples.lock());
            if samples.len() == SAMPLES_MAX {
                samples.pop_front();
            }
            samples.push_back(sample);
            before = (now, Instant::now());
        }
    });
    history
}

fn sample(before: &Metrics, now: &Metrics, seconds: f64) -> Sample {
    let rate = |count: fn(&Metrics) -> u64| count(now).saturating_sub(count(before)) as f64 / seconds;
    Sample {
        unix_ms: SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64,
        // A node that starts or joins jumps to the cluster's index.
        entries: (before.applied_index > 0).then(|| rate(|it| it.applied_index)),
        members: now.members,
        reachable: now.members.saturating_sub(now.peers.iter().filter(|peer| !peer.reachable).count() as u64),
        writes: rate(|it| it.writes.committed),
        failed: rate(|it| it.writes.unknown + it.writes.overloaded + it.writes.no_quorum),
        write_p50: quantile(&before.write_duration, &now.write_duration, 0.5),
        write_p99: quantile(&before.write_duration, &now.write_duration, 0.99),
        sync_p99: quantile(&before.log_sync_duration, &now.log_sync_duration, 0.99),
        resident_bytes: resident_bytes(),
        record_bytes: now.record_bytes,
    }
}

/// Of the times between two snapshots, interpolated within their bucket as Prometheus does. `None` if there were none.
fn quantile(before: &Histogram, now: &Histogram, share: f64) -> Option<f64> {
    let (mut wanted, mut lower) = (now.count().saturating_sub(before.count()) as f64 * share, 0.0);
    for ((upper, count), (_, earlier)) in now.buckets().zip(before.buckets()) {
        let count = count.saturating_sub(earlier) as f64;
        if count > 0.0 && count >= wanted {
            return Some(if upper.is_finite() { lower + (upper - lower) * wanted / count } else { lower });
        }
        (wanted, lower) = (wanted - count, upper);
    }
    None
}
