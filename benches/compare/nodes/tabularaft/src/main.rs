//! The node of `benches/node`, built without the test hooks that the main workspace switches on.

use clap::Parser as _;
use tokio::runtime::Builder;

/// An application chooses its allocator; Erlang and Go bring theirs.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> Result<(), compare_lines::Failure> {
    let args = bench_node::NodeArgs::parse();
    // A program that wants no hand-over between threads has one.
    let mut runtime = if args.inline { Builder::new_current_thread() } else { Builder::new_multi_thread() };
    runtime.enable_all().build()?.block_on(bench_node::run(args))
}
