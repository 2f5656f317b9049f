//! `trace`. It needs no clean-up: the brokers end a trace that is no longer polled.

use std::time::Duration;

use serde_json::json;
use store_admin::toolkit::{Outcome, print};

use super::args::Traced;
use super::output::{note, printable, warn_of};
use super::remote::Remote;
use crate::control::protocol::{Answers, Control, Unanswered};
use crate::runtime;
use crate::trace::{Event, Selector};

const POLL_PAUSE: Duration = Duration::from_millis(100);

pub(super) async fn run(remote: &Remote, of: Traced, mut lines_left: usize) -> Outcome {
    let selector = match of {
        Traced::Client { id } => Selector::Client(id),
        Traced::Topic { filter } => Selector::Topic(filter),
    };
    let (trace, mut silent) = ((runtime::random(), selector), Unanswered::new());
    while lines_left > 0 {
        let Answers { brokers, unanswered, .. } = remote.call(Control::TRACE, &trace).await?;
        let mut events = Vec::new();
        for (node, captured) in &brokers {
            if captured.is_new {
                note(&format!("tracing on {node} from now on"));
            }
            if captured.skipped > 0 {
                note(&format!(
                    "warning: {node} has dropped {} packets from the trace; trace fewer clients or topics",
                    captured.skipped
                ));
            }
            events.extend(captured.events.iter().map(|event| (node, event)));
        }
        if !unanswered.keys().eq(silent.keys()) {
            warn_of(&unanswered);
            silent = unanswered;
        }
        events.sort_by_key(|(_, event)| event.at_ms);
        events.truncate(lines_left);
        lines_left -= events.len();
        print(
            &events
                .into_iter()
                .map(|(node, event)| line(node, event, remote.json) + "\n")
                .collect::<String>(),
        )?;
        tokio::time::sleep(POLL_PAUSE).await;
    }
    Ok(())
}

fn line(node: &str, Event { at_ms, client, direction, packet }: &Event, json: bool) -> String {
    if json {
        return json!({ "at_ms": at_ms, "node": node, "client": client, "direction": direction, "packet": packet }).to_string();
    }
    let (hour, minute, second, ms) =
        (at_ms / 3_600_000 % 24, at_ms / 60_000 % 60, at_ms / 1_000 % 60, at_ms % 1_000);
    format!("{hour:02}:{minute:02}:{second:02}.{ms:03}Z {node} {} {direction:3} {packet}", printable(client))
}
