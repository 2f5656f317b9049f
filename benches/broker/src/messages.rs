//! Throughput, latency and processor time of all brokers, in turns.

use std::time::Duration;

use compare_lines::Failure;
use futures::future::try_join_all;

use crate::Options;
use crate::mqtt::{Brokers, Contestant, Outcome, Workload};
use crate::report::{heading, median, rate, ratio, time};

pub(crate) const PAIR: Workload = Workload {
    groups: 1,
    publishers: 1,
    subscribers: 1,
    window: 1,
    qos: 1,
    is_durable: false,
    payload_bytes: 64,
};
/// With the levels of QoS at which each one runs.
const WORKLOADS: [(&str, &[u8], Workload); 7] = [
    ("fan-in 100 to 1", &[0, 1], Workload { publishers: 100, window: 8, ..PAIR }),
    ("fan-out 1 to 100", &[0, 1], Workload { subscribers: 100, window: 8, ..PAIR }),
    ("1,000 pairs", &[0, 1], Workload { groups: 1_000, ..PAIR }),
    ("1,000 pairs", &[1], Workload { groups: 1_000, window: 8, ..PAIR }),
    // With 1,000 durable pairs a message would be under way for most of a measurement.
    ("100 pairs", &[1], Workload { groups: 100, window: 8, ..PAIR }),
    ("100 durable pairs", &[1], Workload { groups: 100, window: 8, is_durable: true, ..PAIR }),
    ("one pair", &[1], PAIR),
];

pub(crate) async fn compare(options: &Options) -> Result<(), Failure> {
    let columns = [
        "workload",
        "broker",
        "deliveries",
        "to mosquitto (rounds)",
        "p50",
        "p99",
        "CPU each",
        "clients busy",
        "lost",
    ];
    heading("Messages of 64 bytes", &columns);
    for (name, levels, workload) in WORKLOADS {
        for &qos in levels {
            let name = format!("{name}, window {}, QoS {qos}", workload.window);
            if name.contains(&options.only) {
                compare_one(options, name, Workload { qos, ..workload }).await?;
            }
        }
    }
    Ok(())
}

async fn compare_one(options: &Options, mut name: String, workload: Workload) -> Result<(), Failure> {
    let started = try_join_all(Contestant::all(options).map(|one| Brokers::start(one, options))).await?;
    let mut all: Vec<_> = started.into_iter().map(|brokers| (brokers, Vec::new())).collect();
    for turn in options.turns(all.len()) {
        let (brokers, rounds) = all.get_mut(turn).ok_or("no contestant")?;
        let outcome = workload.run(brokers, rounds.len(), Duration::from_secs_f64(options.seconds)).await;
        rounds.push(outcome.map_err(|error| format!("{name}, {}: {error}", brokers.contestant.name()))?);
        brokers.until_idle().await?;
    }
    let mut baseline = None::<Vec<_>>;
    for (brokers, rounds) in &all {
        let middle = |figure: fn(&Outcome) -> f64| median(rounds.iter().map(figure));
        let rates: Vec<_> = rounds.iter().map(|round| round.per_second).collect();
        println!(
            "| {} | {} | {} | {} | {} | {} | {} | {:.0} % | {} |",
            std::mem::take(&mut name),
            brokers.contestant.name(),
            rate(middle(|round| round.per_second)),
            baseline.as_ref().map(|baseline| ratio(&rates, baseline)).unwrap_or_default(),
            time(middle(|round| round.p50_seconds)),
            time(middle(|round| round.p99_seconds)),
            time(middle(|round| round.cpu_seconds_each)),
            100.0 * middle(|round| round.clients_busy),
            rounds.iter().map(|round| round.lost).sum::<usize>(),
        );
        baseline.get_or_insert(rates);
    }
    Ok(())
}
