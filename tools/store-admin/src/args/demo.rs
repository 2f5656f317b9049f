//! `demo`

use clap::Args;

#[derive(Debug, Args)]
pub(crate) struct DemoArgs {
    /// The number of nodes, from 3 to 7.
    ///
    /// The demo kills one node and still needs a quorum, so three is the minimum.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(3..=7))]
    pub(crate) nodes: u8,
    /// Leave the cluster running afterwards.
    ///
    /// The demo then prints the address of the web console, and commands to try.
    #[arg(long)]
    pub(crate) keep: bool,
    /// Show resharding instead: a table grows from two shards to three
    #[arg(long, conflicts_with_all = ["nodes", "keep"])]
    pub(crate) shards: bool,
}
