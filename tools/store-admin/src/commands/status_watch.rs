//! `cluster status --watch`

use std::io::{self, IsTerminal as _, Write as _};
use std::time::{Duration, SystemTime};

use serde_json::json;

use crate::args::GlobalArgs;
use crate::failure::{Failure, Outcome};
use crate::output;
use crate::session::connect;
use crate::system::Signals;

const CLEAR_SCREEN: &[u8] = b"\x1b[H\x1b[2J";

/// Prints the status until a signal. Once the node has answered, its absence is shown and waited for.
pub(super) async fn run(global: &GlobalArgs, interval: Duration, json: bool) -> Outcome {
    let mut signals = Signals::new()?;
    let repeating = async {
        let mut shown = look(global, json).await?;
        loop {
            if !json && io::stdout().is_terminal() {
                io::stdout().write_all(CLEAR_SCREEN).map_err(|error| Failure::on_stdout(&error))?;
            }
            let now = humantime::format_rfc3339_seconds(SystemTime::now());
            output::print(&if json { format!("{shown}\n") } else { format!("{now}\n{shown}\n") })?;
            tokio::time::sleep(interval).await;
            shown = look(global, json).await.unwrap_or_else(|failure| match json {
                true => json!({ "error": failure.message() }).to_string(),
                false => format!("no answer: {}\n", failure.message()),
            });
        }
    };
    // Both arms may be dropped at any point: they only read.
    tokio::select! {
        failed = repeating => failed,
        _ = signals.next() => Ok(()),
    }
}

async fn look(global: &GlobalArgs, json: bool) -> Outcome<String> {
    let status = connect(global).await?.status().await?;
    Ok(if json { json!(status).to_string() } else { output::status_text(&status) })
}
