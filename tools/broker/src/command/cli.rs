//! The commands of `broker`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use store_admin::toolkit::{LogFormat, PodArgs, VERSION, wrap_long_help};
use tabularaft::NodeName;

use super::{ctl, demo};
use crate::config::Config;
use crate::server;

/// A clustered MQTT broker that keeps its state in Tabularaft.
///
/// `broker run` starts a broker, and `broker ctl` administers running brokers. `broker demo` shows a cluster
/// at work on this machine.
#[derive(Parser)]
#[command(name = "broker", version = VERSION)]
enum Command {
    /// Runs a broker in the foreground, until SIGTERM or SIGINT.
    ///
    /// SIGHUP reloads the certificates, the users file and the secret file. The log goes to stderr.
    Run {
        /// The settings file, in TOML.
        ///
        /// tools/broker/broker.toml lists every setting, and works without changes.
        #[arg(long, value_name = "FILE")]
        config: PathBuf,
        /// The node's name, in place of `node.name` in the settings
        #[arg(long, value_name = "NAME@HOST", env = "STORE_NODE_NAME")]
        name: Option<String>,
        #[command(flatten)]
        pod: PodArgs,
        /// The format of the log on stderr
        #[arg(long, value_enum, default_value_t)]
        log_format: LogFormat,
    },
    /// Shows three brokers at work on this machine, with a crash
    Demo,
    /// Shows and controls running brokers.
    ///
    /// The command connects to one broker, which asks the other brokers, so each answer covers the whole
    /// cluster. Give --node as that broker's `node.listen` address, not as its MQTT port. Where a help text
    /// or a message names a command of `store-admin`, run that command as `broker ctl store COMMAND`.
    ///
    /// The exit code is 0 on success. It is 1 if the command was refused or failed, and one `error:` line on
    /// stderr then gives the reason. It is 2 if the command line is wrong.
    Ctl(Box<ctl::CtlArgs>),
}

/// The whole program: reads the command line and runs the command.
#[tokio::main]
pub async fn main() -> ExitCode {
    let matches = wrap_long_help(Command::command()).get_matches();
    let command = Command::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());

    let outcome = match command {
        Command::Demo => return store_admin::toolkit::exit_code(demo::run().await),
        Command::Ctl(args) => return ctl::run(*args).await,
        Command::Run { config, name, pod, log_format } => {
            async { server::run(settings(&config, name, &pod)?, log_format).await }.await
        }
    };
    store_admin::toolkit::end_log(
        &outcome.as_ref().err().map(|error| format!("error: {error}\n")).unwrap_or_default(),
    );
    if outcome.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// A flag or a variable overrides the file, unless its value is empty.
fn settings(file: &Path, name: Option<String>, pod: &PodArgs) -> Result<Config, String> {
    let mut config = Config::read(file)?;
    if let Some(name) = name.filter(|name| !name.is_empty()) {
        config.node.name = Some(name.parse::<NodeName>().map_err(|error| error.to_string())?);
    }
    config.store.disposable |= config.node.disposable;
    pod.apply_to(&mut config.store);
    Ok(config)
}
