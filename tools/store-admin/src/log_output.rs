//! The output of a program that runs a node.

use std::fmt;
use std::io::{self, IsTerminal, Write};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use tracing::Level;
use tracing::field::Field;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::{Writer, debug_fn};
use tracing_subscriber::prelude::*;

use crate::output::{LossyLines, escaped};

/// How long the end of the process waits for a reader of the log.
const END_TIMEOUT: Duration = Duration::from_secs(2);

static STDERR: OnceLock<Arc<LossyLines>> = OnceLock::new();

/// Logs what `RUST_LOG` selects: a level, and levels for modules, such as `info,tabularaft::engine::raft=debug`. While nothing
/// reads stderr, lines beyond 1 MiB are dropped and counted.
///
/// # Panics
/// If the process has a subscriber of `tracing` already.
pub fn log_to_stderr() {
    log_as(LogFormat::Text);
}

/// How the lines of the log are written.
#[derive(Clone, Copy, Debug, Default, clap::ValueEnum)]
pub enum LogFormat {
    /// For people
    #[default]
    Text,
    /// One JSON object for each line, with `timestamp`, `level`, `target`, `message` and the fields
    Json,
}

/// As [`log_to_stderr`], in this format.
pub fn log_as(format: LogFormat) {
    let stderr = STDERR.get_or_init(|| LossyLines::start(io::stderr()));
    let (targets, complaint) = chosen(&std::env::var("RUST_LOG").unwrap_or_default());
    let lines = tracing_subscriber::fmt::layer().with_writer(Arc::clone(stderr));
    let lines = match format {
        LogFormat::Text => lines
            .with_ansi(io::stderr().is_terminal())
            .fmt_fields(debug_fn(write_field).delimited(" "))
            .boxed(),
        LogFormat::Json => lines.json().flatten_event(true).with_span_list(false).boxed(),
    };
    tracing_subscriber::registry().with(lines).with(targets).init();
    // The filter might drop it.
    if let Some(complaint) = complaint {
        let message = format!("{}; write it like info,tabularaft::engine::raft=debug", escaped(&complaint));
        let line = match format {
            LogFormat::Text => format!("warning: {message}\n"),
            LogFormat::Json => format!("{}\n", serde_json::json!({ "level": "WARN", "message": message })),
        };
        stderr.send(line.as_bytes());
    }
}

fn write_field(out: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug) -> fmt::Result {
    let value = escaped(&format!("{value:?}"));
    if field.name() == "message" { out.write_str(&value) } else { write!(out, "{field}={value}") }
}

/// The filter, and what is wrong with it.
fn chosen(filter: &str) -> (Targets, Option<String>) {
    // The Raft library logs each of its steps at level info.
    let default = Targets::new().with_default(Level::INFO).with_target("openraft", Level::WARN);
    if filter.is_empty() {
        return (default, None);
    }
    let targets: Targets = match filter.parse() {
        Ok(targets) => targets,
        Err(error) => return (default, Some(format!("RUST_LOG is ignored: {error}"))),
    };
    let is_ours =
        |target: &str| ["tabularaft", "store_admin", "openraft"].iter().any(|ours| target.starts_with(ours));
    if targets.default_level().is_some() || targets.iter().any(|(target, _)| is_ours(target)) {
        return (targets, None);
    }
    // Any word is a module's name, so a mistyped level would silence the node.
    let complaint =
        format!("RUST_LOG={filter} has no level and names no module of the node, which logs at level info");
    (targets.with_default(LevelFilter::INFO).with_target("openraft", Level::WARN), Some(complaint))
}

/// Prints a line to stdout, whose reader may be gone or have stalled.
pub fn say(line: &str) {
    static STDOUT: LazyLock<Arc<LossyLines>> = LazyLock::new(|| LossyLines::start(io::stdout()));
    STDOUT.send(format!("{}\n", escaped(line)).as_bytes());
}

/// Writes the last text of the process to stderr, after all that it has logged.
pub fn end_log(text: &str) {
    match STDERR.get() {
        Some(stderr) => {
            stderr.send(text.as_bytes());
            stderr.flush_within(END_TIMEOUT);
        }
        // stderr may be closed; the exit code reports a failure too.
        None => drop(io::stderr().write_all(text.as_bytes())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_filter_is_reported_and_does_not_silence_the_node() {
        for filter in ["inof", "tabularft=debug", "tabularaft=loud"] {
            let (targets, complaint) = chosen(filter);
            assert!(
                complaint.is_some() && targets.would_enable("tabularaft::node", &Level::INFO),
                "{filter}"
            );
        }
        for filter in ["", "warn", "off", "tabularaft::engine::raft=debug", "info,hyper=debug"] {
            assert_eq!(chosen(filter).1, None, "{filter}");
        }
    }
}
