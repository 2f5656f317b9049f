//! `services …`

use clap::{Args, Subcommand};
use tabularaft::ClusterPosition;

use super::{JsonFlag, ListingArgs, values};

#[derive(Debug, Subcommand)]
pub(crate) enum ServicesCommand {
    /// Lists the names of services and offers, with their nodes
    List(ListingArgs),
    /// Shows the providers of a name: their load, their methods, and the shapes of requests and replies
    Info {
        /// The service
        name: String,
        #[command(flatten)]
        output: JsonFlag,
    },
    /// Calls a method, at most once, and prints its reply as JSON
    Call(CallArgs),
    /// Prints registrations and unregistrations as they happen, one JSON object per line
    Watch {
        /// Only this service
        name: Option<String>,
        /// Only names that begin with this
        #[arg(long, conflicts_with = "name")]
        prefix: Option<String>,
        /// Begin after this position instead of now: the "position" of `services list --json`, or of a line with
        /// "more":false
        #[arg(long, value_name = "POSITION")]
        from: Option<ClusterPosition>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct CallArgs {
    /// The service
    pub(crate) name: String,
    /// Its method
    pub(crate) method: String,
    /// The request as JSON, or - for stdin
    #[arg(default_value = "null")]
    pub(crate) request: String,
    /// Call the service on this node, instead of any provider
    #[arg(long, value_name = "NODE")]
    pub(crate) on: Option<String>,
    /// Call this version of the method, instead of the newest
    #[arg(long, value_name = "N", value_parser = values::number::<u32>)]
    pub(crate) method_version: Option<u32>,
    /// Wait within --timeout for a service that is not available
    #[arg(long)]
    pub(crate) wait: bool,
    /// Print one JSON document, also after a failure. Its "outcome" is "reply", "error" (of the handler), "not-run" or
    /// "unknown" (it may have run)
    #[arg(long)]
    pub(crate) json: bool,
}
