//! `cargo run --release -p tabularaft-benches -- --help` lists the measurements.

use clap::Parser as _;
use tabularaft_benches::Failure;
use tabularaft_benches::figures::Figure;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<(), Failure> {
    let figure = Figure::parse();
    tokio::runtime::Runtime::new()?.block_on(async {
        tokio::select! {
            // Dropping a figure ends its processes and deletes their data.
            taken = figure.take() => taken,
            _ = tokio::signal::ctrl_c() => Err("interrupted".into()),
        }
    })
}
