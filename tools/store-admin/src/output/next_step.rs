//! The next step of `cluster status`, and the facts behind it, as text.

use tabularaft::admin::{AdvisedAction, ClusterStatus, NextStep, NodeRole};

use super::status::list;
use super::{Columns, escaped};
use crate::system::QUOTED_QUOTE;

const TABLES_SHOWN_MAX: usize = 3;

/// Empty if there is no next step.
pub(super) fn text(status: &ClusterStatus) -> String {
    let Some(step) = &status.next_step else { return String::new() };
    let lines: Vec<_> = step_lines(step).iter().map(|line| escaped(line) + "\n").collect();
    format!("\n{}\n{}", facts(status).text(), lines.concat())
}

fn step_lines(step: &NextStep) -> Vec<String> {
    let mut lines = vec![format!("next step (guide/status.md#{}):", step.code)];
    lines.extend(action_lines(&step.actions));

    if let Some(condition) = &step.last_resort_if {
        lines.push(format!("only if {condition}:"));
        if !step.tables_at_risk.is_empty() {
            lines.push(format!("  this may lose records of these tables: {}", list(&step.tables_at_risk)));
        }
        lines.extend(action_lines(&step.last_resort));
    }
    lines
}

fn action_lines(actions: &[AdvisedAction]) -> Vec<String> {
    let mut lines = Vec::new();
    for (number, action) in (1..).zip(actions) {
        lines.push(format!("{number:>3}. {}", action.text));
        if !action.command.is_empty() {
            let words: Vec<_> = action.command.iter().map(|word| quoted(word)).collect();
            lines.push(format!("       store-admin {}", words.join(" ")));
        }
    }
    lines
}

/// The word as a shell reads it back. A data directory may have any name.
fn quoted(word: &str) -> String {
    if word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.,:/@=".contains(letter)) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', QUOTED_QUOTE))
}

fn facts(status: &ClusterStatus) -> Columns {
    let mut columns =
        Columns::new(["MEMBER", "LAST TERM", "LAST INDEX", "CAN VOTE", "DISK", "LACKS"]).right(&[1, 2]);
    for node in &status.nodes {
        let (shown, more) = node.missing_tables.split_at(node.missing_tables.len().min(TABLES_SHOWN_MAX));
        columns.row([
            node.name.to_string(),
            super::status::option(node.last_log_term),
            super::status::option(node.last_log_index),
            if node.role == NodeRole::Learner { "no vote".to_owned() } else { yes_or_no(node.can_vote) },
            yes_or_no(node.has_disk),
            if more.is_empty() { list(shown) } else { format!("{} and {} more", list(shown), more.len()) },
        ]);
    }
    columns
}

fn yes_or_no(fact: Option<bool>) -> String {
    fact.map_or("-", |is_so| if is_so { "yes" } else { "no" }).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_each_word_back() {
        for word in ["n1@host", "[::1]:7100", "/data/it's $HOME; `here`"] {
            let script = format!("printf %s {}", quoted(word));
            let printed = std::process::Command::new("/bin/sh").args(["-c", &script]).output().unwrap();
            assert_eq!(printed.stdout, word.as_bytes());
        }
    }
}
