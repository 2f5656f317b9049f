//! `discovery …`

use clap::Subcommand;

/// Shows and controls how a node finds its cluster
#[derive(Debug, Subcommand)]
pub enum DiscoveryCommand {
    /// Shows why a node has not found a cluster yet.
    ///
    /// The output has the discovery strategy, the rule for forming a cluster, what the node is waiting for,
    /// and the answer from each discovered address.
    Status {
        /// Print the result as one JSON document, for scripts
        #[arg(long)]
        json: bool,
    },
    /// Stops automatic joining and forming.
    ///
    /// The node neither joins nor forms a cluster by itself until `discovery resume` or its next start. The
    /// other nodes form the cluster without this node. A join that is already copying tables is completed.
    #[command(visible_alias = "disable")]
    Pause,
    /// Resumes automatic joining and forming.
    ///
    /// A node that has left its cluster, or was removed, joins again. If that node still has records, the
    /// --on-local-data with which it was started decides what happens to them.
    #[command(visible_alias = "enable")]
    Resume,
}
