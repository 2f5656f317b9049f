//! Measures the MQTT broker. The script `run` starts it; `benches/RESULTS.md` has the method.

mod distance;
mod footprint;
mod messages;
mod mqtt;
mod report;
mod routes;

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use compare_lines::Failure;
use tokio::runtime::{Builder, Runtime};

/// The allocator of the broker.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Measures the MQTT broker beside Mnesia, mosquitto and rumqttd
#[derive(Parser)]
struct Options {
    #[command(subcommand)]
    part: Option<Part>,
    /// How often each rate is measured
    #[arg(long, global = true, default_value = "3")]
    rounds: NonZeroUsize,
    /// For how long each time
    #[arg(long, global = true, default_value_t = 1.0)]
    seconds: f64,
    /// Only the workloads whose names contain this
    #[arg(long, global = true, default_value = "")]
    only: String,
    /// How many routes the tables hold
    #[arg(long, global = true, default_value_t = 1_000_000)]
    routes: usize,
    #[arg(long, env, default_value = "broker")]
    broker: PathBuf,
    #[arg(long, env, default_value = "mosquitto")]
    mosquitto: PathBuf,
    #[arg(long, env)]
    rumqttd: Option<PathBuf>,
}

#[derive(Subcommand)]
enum Part {
    /// Look-ups, writes, memory and copies of the route tables
    Routes,
    /// Throughput, latency and processor time
    Messages,
    /// Bytes per connection and per session
    Memory,
    /// Messages and SUBACKs between distant brokers
    Distance,
    /// One node of `routes`
    #[command(hide = true)]
    Node { name: String, dir: PathBuf },
}

impl Options {
    /// The positions of the contestants over all rounds. Each round begins with another one.
    fn turns(&self, contestants: usize) -> impl Iterator<Item = usize> {
        (0..self.rounds.get())
            .flat_map(move |round| (round..round + contestants).map(move |turn| turn % contestants))
    }
}

fn main() -> ExitCode {
    let Err(error) = run(&Options::parse()) else { return ExitCode::SUCCESS };
    eprintln!("error: {error}");
    ExitCode::FAILURE
}

fn run(options: &Options) -> Result<(), Failure> {
    // The clients share one thread, and leave the other processors to the brokers.
    let clients = Builder::new_current_thread().enable_all().build()?;
    match &options.part {
        Some(Part::Node { name, dir }) => Runtime::new()?.block_on(routes::serve(name, dir)),
        Some(Part::Routes) => clients.block_on(routes::compare(options)),
        Some(Part::Messages) => clients.block_on(messages::compare(options)),
        Some(Part::Memory) => clients.block_on(footprint::compare(options)),
        Some(Part::Distance) => clients.block_on(distance::measure(options)),
        None => clients.block_on(async {
            routes::compare(options).await?;
            messages::compare(options).await?;
            distance::measure(options).await?;
            footprint::compare(options).await
        }),
    }
}
