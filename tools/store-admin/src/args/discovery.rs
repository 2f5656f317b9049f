//! `discovery …`

use clap::Subcommand;

/// Shows and controls how a node finds its cluster
#[derive(Debug, Subcommand)]
pub enum DiscoveryCommand {
    /// Prints what the node's discovery does, what it waits for, and what each address has answered
    Status {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// Stops the node from joining or forming a cluster by itself, until `resume` or its next start
    #[command(visible_alias = "disable")]
    Pause,
    /// Ends a pause; a node that has left its cluster joins again
    #[command(visible_alias = "enable")]
    Resume,
}
