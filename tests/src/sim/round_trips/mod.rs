//! `cargo xtask trips`: the round trips of each operation in simulated time, beside the least possible number.

mod bulk;
mod calls;
mod distant_cluster;

use std::process::ExitCode;

use clap::Parser;

use distant_cluster::ROUND_TRIP_MS;

/// Counts the round trips of operations between simulated nodes
#[derive(Parser)]
#[command(bin_name = "cargo xtask trips")]
struct Args {
    /// Counts only this part
    #[arg(value_enum)]
    part: Option<Part>,
    /// Prints what the nodes log, with the simulated time: `tabularaft=debug`
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Part {
    Lone,
    Clients,
    Steady,
    Join,
    Bulk,
}

#[derive(Debug)]
struct TripCount {
    operation: String,
    trips: f64,
    /// What the protocol needs; `None` if that depends on the size of the work.
    least: Option<f64>,
    /// More is a regression.
    most: f64,
}

impl TripCount {
    fn near(operation: impl Into<String>, trips: f64, least: f64, most: f64) -> Self {
        Self { least: Some(least), ..Self::below(operation, trips, most) }
    }

    fn below(operation: impl Into<String>, trips: f64, most: f64) -> Self {
        Self { operation: operation.into(), trips, least: None, most }
    }
}

impl Part {
    fn count(self) -> Vec<TripCount> {
        match self {
            Self::Lone => calls::lone(),
            Self::Clients => calls::of_client(),
            Self::Steady => calls::steady(),
            Self::Join => bulk::join(),
            Self::Bulk => bulk::records(),
        }
    }
}

/// Prints a Markdown table. It fails if an operation takes more trips than it may.
#[must_use]
pub fn command() -> ExitCode {
    let args = Args::parse_from(std::env::args().skip(1));
    if let Some(filter) = &args.log {
        super::log_output::print_log(filter);
    }
    let parts = if args.part.is_some() { args.part.as_slice() } else { clap::ValueEnum::value_variants() };

    println!("| operation | trips of {ROUND_TRIP_MS} ms | least | limit |\n|---|--:|--:|--:|");
    let mut outcome = ExitCode::SUCCESS;
    for TripCount { operation, trips, least, most } in parts.iter().flat_map(|part| part.count()) {
        let least = least.map(|least| least.to_string()).unwrap_or_default();
        println!("| {operation} | {trips:.2} | {least} | {most:.2} |");
        if trips > most {
            outcome = ExitCode::FAILURE;
        }
    }
    outcome
}

#[cfg(test)]
mod tests {
    use clap::ValueEnum as _;

    use super::distant_cluster::{DistantCluster, LEADER, LEARNER};
    use super::*;
    use crate::sim::pace::Pace;
    use crate::sim::remote::outside;
    use crate::tables::RamWord;

    #[test]
    fn no_operation_takes_more_round_trips_than_it_may() {
        let counts = Part::value_variants().iter().flat_map(|part| part.count());
        let exceeded: Vec<_> = counts.filter(|count| count.trips > count.most).collect();
        assert!(exceeded.is_empty(), "{exceeded:#?}");
    }

    #[test]
    fn a_subscription_advances_although_a_page_takes_longer_than_a_poll() {
        let mut cluster = DistantCluster::form();
        let mut changes = cluster.run(LEARNER, |node| async move {
            node.create_table::<RamWord>().await?;
            Ok(outside(&node).unwrap().table::<RamWord>().await?.changes().await?)
        });
        cluster.run(LEADER, |node| async move {
            Ok(node
                .table::<RamWord>()?
                .insert_all((0..15).map(|key| RamWord::new(key, "x".repeat(100_000))))
                .await?)
        });

        for voter in LEADER..LEARNER {
            cluster.world.network.wires().paces.set(
                voter,
                LEARNER,
                Some(Pace { bytes_per_ms: 250, delay_ms: 0 }),
            );
        }
        cluster.run(LEARNER, |_| async move {
            for _ in 0..15 {
                assert!(changes.next().await?.is_some());
            }
            Ok(())
        });
    }

    #[test]
    fn a_distant_leader_that_is_cut_off_confirms_no_read_although_its_lease_lasts() {
        let mut cluster = DistantCluster::form();
        let read = |node: tabularaft::Node| async move { Ok(node.linearize().await.is_ok()) };
        assert!(cluster.run(LEADER, read));

        cluster.world.partition(&[LEADER, LEARNER]);
        assert!(!cluster.run(LEADER, read));
    }
}
