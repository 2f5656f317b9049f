//! `services …`

use clap::{Args, Subcommand};
use tabularaft::ClusterPosition;

use super::{JsonFlag, ListingArgs, values};

#[derive(Debug, Subcommand)]
pub(crate) enum ServicesCommand {
    /// Lists the registered services and offers, with their nodes.
    ///
    /// An offer is a registered name without methods, such as a port with its metadata.
    List(ListingArgs),
    /// Shows the providers and the methods of a service.
    ///
    /// The output has the load of each provider, and the types of each method's request and reply. Use the
    /// types to write a request for `services call`.
    Info {
        /// The name of the service
        name: String,
        #[command(flatten)]
        output: JsonFlag,
    },
    /// Calls a method of a service and prints the reply as JSON.
    ///
    /// The method runs at most once: the command never retries a call that may have run. The exit code is 1
    /// unless the method returns a reply, and the error then says whether the method has run.
    Call(CallArgs),
    /// Streams the registrations and unregistrations of services.
    ///
    /// The command prints one JSON object for each change from now on, until Ctrl-C.
    Watch {
        /// Watch only this service [default: all services]
        name: Option<String>,
        /// Watch only names that begin with this prefix
        #[arg(long, conflicts_with = "name")]
        prefix: Option<String>,
        /// Start after this position, instead of now.
        ///
        /// Give the "position" of `services list --json`. To resume a watch, give the "position" of its last
        /// line with `"more":false`.
        #[arg(long, value_name = "POSITION")]
        from: Option<ClusterPosition>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct CallArgs {
    /// The name of the service
    pub(crate) name: String,
    /// The name of the method, as `services info` shows it
    pub(crate) method: String,
    /// The request as JSON, or `-` to read the request from stdin
    #[arg(default_value = "null")]
    pub(crate) request: String,
    /// Call the provider on this node [default: any provider]
    #[arg(long, value_name = "NODE")]
    pub(crate) on: Option<String>,
    /// Call this version of the method [default: the newest]
    #[arg(long, value_name = "N", value_parser = values::number::<u32>)]
    pub(crate) method_version: Option<u32>,
    /// Wait up to --timeout for the service to become available
    #[arg(long)]
    pub(crate) wait: bool,
    /// Print one JSON document, also after a failure.
    ///
    /// Its "outcome" is "reply", "error" (the handler has returned an error), "not-run" (a retry is safe), or
    /// "unknown" (the method may have run).
    #[arg(long)]
    pub(crate) json: bool,
}
