//! `discovery …`

use clap::Subcommand;

/// Shows and steers how a node finds its cluster
#[derive(Debug, Subcommand)]
pub enum DiscoveryCommand {
    /// Prints what the node's discovery does, what it waits for, and what each address has answered
    Status {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// The node joins and forms no cluster by itself, until `resume` or its next start
    #[command(visible_alias = "disable")]
    Pause,
    /// Ends a pause; a node that has left its cluster joins again
    #[command(visible_alias = "enable")]
    Resume,
}
