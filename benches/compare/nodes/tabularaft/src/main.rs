//! The node of `benches/node`, built without the test hooks that the main workspace switches on.

use clap::Parser as _;

/// An application chooses its allocator; Erlang and Go bring theirs.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> Result<(), compare_lines::Failure> {
    bench_node::run(bench_node::NodeArgs::parse()).await
}
