//! `singletons …`

use clap::Subcommand;
use tabularaft::NodeName;

use super::{JsonFlag, ListingArgs};

#[derive(Debug, Subcommand)]
pub(crate) enum SingletonsCommand {
    /// Lists the singletons and jobs, and where each runs.
    ///
    /// The output also shows which nodes are eligible to run each singleton, and why the other nodes are not.
    List(ListingArgs),
    /// Pins a singleton to a node, or removes the pin.
    ///
    /// The running instance stops, and a new instance starts on the chosen node. The command waits for that
    /// hand-over. A pin survives restarts. While the pinned node is not eligible, for example because it is
    /// down or draining, the singleton runs on another node.
    Move {
        /// The name of the singleton or job
        name: String,
        /// The node that runs the singleton from now on, as NAME@HOST
        #[arg(long, value_name = "NODE", value_parser = super::values::member, required_unless_present = "unpin")]
        to: Option<NodeName>,
        /// Remove the pin, so that the cluster chooses the node again
        #[arg(long, conflicts_with = "to")]
        unpin: bool,
        #[command(flatten)]
        output: JsonFlag,
    },
    /// Restarts the schedule of a periodic job from now.
    ///
    /// Use this command if a wrong clock has recorded a run in the future, so that the job waits for that
    /// time. Correct the clock first. The cluster forgets the job's last run, and missed runs are not made
    /// up.
    Reset {
        /// The name of the job
        name: String,
        #[command(flatten)]
        output: JsonFlag,
    },
}
