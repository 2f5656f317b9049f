//! The parts that `broker ctl` and `broker demo` share with this program. Nothing of it is stable.
//!
//! The large futures are boxed, so that the broker does not compile them again; see decision 0030.

use std::convert::Infallible;
use std::path::Path;

use futures::future::{BoxFuture, LocalBoxFuture};
use tabularaft::Node;
use tabularaft::admin::AdminClient;
use tabularaft_http::Server;

pub use crate::args::{
    ClusterCommand, DiscoveryCommand, GlobalArgs, PodArgs, RemoveArgs, VERSION, YesFlag, wrap_long_help,
};
use crate::commands;
pub use crate::commands::attend::check_backups;
pub use crate::commands::demo::{NodeProcess, Steps, interrupted, log_tail, until};
pub use crate::failure::{Context, Failure, Outcome, exit_code};
pub use crate::log_output::{LogFormat, end_log, log_as, say};
pub use crate::output::{Columns, duration, print, print_json, reason_not_ready, word};
pub use crate::session::{connect, read_secret, secret_in};
use crate::system::Hangups;

/// Runs a `cluster` command.
pub fn cluster(global: &GlobalArgs, command: ClusterCommand) -> LocalBoxFuture<'_, Outcome> {
    let consent = command.consent();
    Box::pin(commands::cluster::run(global, command, consent))
}

/// Lets a node leave, as `cluster leave` does, and prints no result.
pub fn leave(global: &GlobalArgs, confirmed: YesFlag) -> LocalBoxFuture<'_, Outcome<AdminClient>> {
    Box::pin(commands::cluster::make_leave(global, confirmed.into()))
}

/// Runs a `discovery` command.
pub fn discovery(global: &GlobalArgs, command: DiscoveryCommand) -> LocalBoxFuture<'_, Outcome> {
    Box::pin(commands::node::discovery(global, command))
}

/// Serves HTTP, and reads the secret and the certificate again at each SIGHUP.
pub fn attend<'a>(
    node: &'a Node,
    http: Option<&'a Server>,
    secret_file: Option<&'a Path>,
    hangups: Hangups,
) -> BoxFuture<'a, Infallible> {
    Box::pin(commands::attend::attend(node, http, secret_file, hangups))
}
