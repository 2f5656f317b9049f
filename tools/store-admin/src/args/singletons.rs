//! `singletons …`

use clap::Subcommand;
use tabularaft::NodeName;

use super::{JsonFlag, ListingArgs};

#[derive(Debug, Subcommand)]
pub(crate) enum SingletonsCommand {
    /// Lists singletons and jobs: where each runs, and where it can
    List(ListingArgs),
    /// Pins a singleton to a node, or removes its pin, and waits for the hand-over
    Move {
        /// The singleton
        name: String,
        /// It runs on this node from now on, whenever the node is eligible
        #[arg(long, value_name = "NODE", required_unless_present = "unpin")]
        to: Option<NodeName>,
        /// The cluster chooses its node again
        #[arg(long, conflicts_with = "to")]
        unpin: bool,
        #[command(flatten)]
        output: JsonFlag,
    },
    /// Lets the schedule of a job begin again from now, after a wrong clock has postponed it
    Reset {
        /// The job
        name: String,
        #[command(flatten)]
        output: JsonFlag,
    },
}
