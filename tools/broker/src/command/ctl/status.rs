//! `status` and `broker`: two views of the same reports.

use std::collections::BTreeSet;
use std::iter::once;

use store_admin::toolkit::{Columns, Failure, Outcome, print, print_json, word};

use super::output;
use super::remote::Remote;
use crate::control::listing::{Cell, Listing};
use crate::control::protocol::{Answers, Control, Report, State};

pub(super) async fn status(remote: &Remote) -> Outcome {
    let Answers { node, brokers, unanswered } = remote.call(Control::REPORT, &()).await?;
    let row = |(node, report): (&String, &Report)| {
        let texts = [node.clone(), word(&report.state), report.version.clone()].map(Cell::Text);
        let numbers = [figure(report, "uptime_seconds"), figure(report, "connections"), report.traces as u64];
        texts.into_iter().chain(numbers.map(Cell::Number)).collect()
    };
    let listing = Listing { rows: brokers.iter().map(row).collect(), unanswered, ..Listing::default() };
    output::listing(
        &["node", "state", "version", "uptime_s", "connections", "traces"],
        &listing,
        remote.json,
    )?;
    let why =
        async || remote.why_store_waits().await.map(|why| why.unwrap_or_else(|| "it is catching up".into()));
    Err(Failure::new(match brokers.get(&node).map(|report| report.state) {
        Some(State::Ready) => return Ok(()),
        Some(State::Drained) => {
            format!("{node} is drained; `broker ctl store node undrain` lets it take clients again")
        }
        Some(State::Left) => {
            format!("{node} has left its cluster; it takes clients after `broker ctl cluster join`")
        }
        Some(State::LacksTable) => format!(
            "{node} lacks one of the broker's tables, and takes no clients; its log and its /readyz name the table, and \
             `broker ctl store copy-table` makes a copy"
        ),
        Some(State::CutOff) => format!(
            "{node} does not get the messages of another broker, and takes no clients; its log and its /readyz name that \
             broker. Repair the network between the two brokers, or stop one of them"
        ),
        Some(State::Stopping) | None => format!("{node} is stopping, or joining another cluster"),
        Some(State::NoQuorum) => format!("{node} has no quorum, and takes no clients: {}", why().await?),
        Some(State::ServesLocally) => {
            format!("{node} has no quorum, and serves only what needs no write: {}", why().await?)
        }
    }))
}

pub(super) async fn figures(remote: &Remote) -> Outcome {
    let answers = remote.call(Control::REPORT, &()).await?;
    if remote.json {
        return print_json(&answers);
    }
    let Answers { brokers, unanswered, .. } = answers;
    let numeric: Vec<_> = (1..=brokers.len()).collect();
    let mut columns = Columns::new(once("FIGURE").chain(brokers.keys().map(String::as_str))).right(&numeric);
    for name in brokers.values().flat_map(|report| report.figures.keys()).collect::<BTreeSet<_>>() {
        columns
            .row(once(name.clone()).chain(brokers.values().map(|report| figure(report, name).to_string())));
    }
    output::warn_of(&unanswered);
    print(&columns.text())
}

/// A reason that has not occurred has no figure.
fn figure(report: &Report, name: &str) -> u64 {
    report.figures.get(name).copied().unwrap_or(0)
}
