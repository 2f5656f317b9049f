//! `discovery …`

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub(crate) enum DiscoveryCommand {
    /// Prints what the node's discovery does, what it waits for, and what each address has answered
    Status {
        /// Print one JSON document
        #[arg(long)]
        json: bool,
    },
    /// The node joins and forms no cluster by itself, until `resume` or its next start
    Pause,
    /// Ends a pause; a node that has left its cluster joins again
    Resume,
}
