//! `store-admin`, the operator's command of the Tabularaft table store.
//!
//! `args` defines the command line, `commands` runs the commands over the administrative protocol (or runs a
//! node), `files` reads and writes their files, `output` shows the result, and `system` has what differs between Unix
//! and Windows.

#![cfg_attr(test, allow(clippy::unwrap_used, clippy::indexing_slicing))]

mod args;
mod commands;
#[cfg(feature = "test-hooks")]
#[doc(hidden)]
pub mod decoders;
mod failure;
mod files;
mod log_output;
mod node_records;
mod output;
mod session;
mod sharded;
mod system;
#[doc(hidden)]
pub mod toolkit;

use std::process::ExitCode;

use args::Cli;
use futures::future::LocalBoxFuture;
pub use log_output::log_to_stderr;

/// The whole program: reads the command line and runs the command.
pub fn main() -> ExitCode {
    system::run_main(run_command_line)
}

#[tokio::main]
async fn run_command_line() -> ExitCode {
    run(std::env::args_os().collect()).await
}

/// Runs a command line, whose first word is the name of the program. Wrong usage ends the process with 2.
///
/// # Cancel safety
/// A change that was sent to a node continues there.
pub async fn run(arguments: Vec<std::ffi::OsString>) -> ExitCode {
    run_boxed(arguments).await
}

/// The box keeps a program that calls [`run`] from compiling all commands again; see decision 0030.
fn run_boxed(arguments: Vec<std::ffi::OsString>) -> LocalBoxFuture<'static, ExitCode> {
    Box::pin(async move {
        match Cli::read(&arguments) {
            Ok(cli) => failure::exit_code(commands::run(cli).await),
            Err(usage) => commands::member_tips::exit_with(*usage).await,
        }
    })
}
