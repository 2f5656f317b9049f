//! The commands of `broker`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use store_admin::toolkit::{LogFormat, VERSION};

use super::{ctl, demo};
use crate::config::Config;
use crate::server;

/// A clustered MQTT broker
#[derive(Parser)]
#[command(name = "broker", version = VERSION)]
enum Command {
    /// Runs a broker until SIGTERM or SIGINT
    Run {
        /// The settings, as TOML; tools/broker/broker.toml has all of them, and works as it is
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// The format of the log on stderr
        #[arg(long, value_enum, default_value_t)]
        log_format: LogFormat,
    },
    /// Runs a demo of three brokers on this machine, with real clients and a crash
    Demo,
    /// Shows and controls running brokers
    ///
    /// --node is a broker's `node.listen`, not its MQTT port. Exit codes: 0 done; 1 refused or failed, with one
    /// `error:` line on stderr; 2 wrong usage.
    Ctl(Box<ctl::CtlArgs>),
}

/// The whole program: reads the command line and runs the command.
#[tokio::main]
pub async fn main() -> ExitCode {
    let outcome = match Command::parse() {
        Command::Demo => return store_admin::toolkit::exit_code(demo::run().await),
        Command::Ctl(args) => return ctl::run(*args).await,
        Command::Run { config, log_format } => {
            async { server::run(Config::read(&config)?, log_format).await }.await
        }
    };
    store_admin::toolkit::end_log(
        &outcome.as_ref().err().map(|error| format!("error: {error}\n")).unwrap_or_default(),
    );
    if outcome.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
