//! Three brokers that are 40 ms apart. The publisher is at the store's leader, and the subscribers are at a follower.

use std::time::{Duration, Instant};

use compare_lines::Failure;

use crate::Options;
use crate::messages::PAIR;
use crate::mqtt::{Brokers, Workload};
use crate::report::{heading, median, rate};

const ROUND_TRIP: Duration = Duration::from_millis(40);
const FOLLOWER: usize = 1;
const FEED: Workload = Workload { window: 1_000, payload_bytes: 1_000, ..PAIR };
const FEEDS: [(&str, Workload); 3] = [
    ("clean subscriber, QoS 0", Workload { qos: 0, ..FEED }),
    ("clean subscriber, QoS 1", FEED),
    ("durable subscriber, QoS 1", Workload { is_durable: true, ..FEED }),
];
/// A measurement spans at least a hundred round trips.
const SECONDS_MIN: f64 = 4.0;

pub(crate) async fn measure(options: &Options) -> Result<(), Failure> {
    heading("Brokers that are 40 ms apart", &["workload", "figure", "lost"]);
    let brokers = Brokers::start_distant(ROUND_TRIP, options).await?;
    let length = Duration::from_secs_f64(options.seconds.max(SECONDS_MIN));
    let rounds = options.rounds.get();

    for (number, (name, workload)) in FEEDS.into_iter().enumerate() {
        let mut outcomes = Vec::new();
        for round in 0..rounds {
            outcomes.push(workload.run(&brokers, number * rounds + round, length).await?);
        }
        let per_second = median(outcomes.iter().map(|outcome| outcome.per_second));
        let lost: usize = outcomes.iter().map(|outcome| outcome.lost).sum();
        println!("| messages of 1 kB to a {name} | {} | {lost} |", rate(per_second));
    }

    let mut trips = Vec::new();
    for round in 0..rounds {
        trips.push(suback_behind_burst(&brokers, round).await?);
    }
    println!("| a SUBACK behind 5,000 subscriptions | {:.1} trips | |", median(trips));
    Ok(())
}

async fn suback_behind_burst(brokers: &Brokers, round: usize) -> Result<f64, Failure> {
    let mut late = brokers.connect(&format!("late{round}"), FOLLOWER, false).await?;
    let mut crowd = Vec::new();
    for number in 0..10 {
        crowd.push(brokers.connect(&format!("crowd{round}-{number}"), FOLLOWER, false).await?);
    }

    for (number, client) in crowd.iter_mut().enumerate() {
        client.begin_subscribing((0..500).map(|topic| format!("burst{round}/{number}/{topic}"))).await?;
    }
    tokio::time::sleep(ROUND_TRIP).await;

    let began = Instant::now();
    late.subscribe(&format!("late{round}"), 0).await?;
    Ok(began.elapsed().div_duration_f64(ROUND_TRIP))
}
