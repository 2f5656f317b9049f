//! `demo`

use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// How many nodes; at least three, because the demo kills one and still needs a majority
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=7))]
    pub(crate) nodes: u8,
    /// Leave the cluster up afterwards and print the console's address and commands to try
    #[arg(long)]
    pub(crate) keep: bool,
    /// Show a sharded table instead, which grows from two shards to three under writes
    #[arg(long, conflicts_with_all = ["nodes", "keep"])]
    pub(crate) shards: bool,
}
