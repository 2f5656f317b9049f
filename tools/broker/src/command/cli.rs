//! The commands of `broker`.

use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

use crate::config::Config;
use crate::server;

/// A clustered MQTT broker
#[derive(Parser)]
#[command(name = "broker", version)]
enum Command {
    /// Runs a broker until SIGTERM or SIGINT
    Run {
        /// The settings, as TOML
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
    },
}

/// The whole program: reads the command line and runs the command.
#[tokio::main]
pub async fn main() -> ExitCode {
    let outcome = match Command::parse() {
        Command::Run { config } => async { server::run(Config::read(&config)?).await }.await,
    };
    let Err(error) = outcome else { return ExitCode::SUCCESS };
    // stderr may be closed; the exit code reports the failure too.
    let _ = writeln!(std::io::stderr(), "error: {error}");
    ExitCode::FAILURE
}
