//! Runs the programs as an operator does, in the directory of a broker.

use std::path::PathBuf;
use std::process::Stdio;

use serde_json::Value;
use tabularaft_processes::command_on;
use tokio::io::AsyncWriteExt;
use tokio::process::Command;

use crate::harness::{Broker, PATIENCE, text};

#[derive(Debug)]
pub(crate) struct Ran {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

pub(crate) fn command(program: PathBuf, line: &str) -> Command {
    with_line(Command::new(program), line)
}

fn with_line(mut command: Command, line: &str) -> Command {
    command.args(line.split(' ')).env_remove("STORE_SECRET_FILE").env_remove("STORE_TIMEOUT");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    command
}

pub(crate) async fn ctl(broker: &Broker, line: &str) -> Ran {
    ctl_with(broker, line, "").await
}

pub(crate) async fn ctl_with(broker: &Broker, line: &str, stdin: &str) -> Ran {
    let program = command_on(&broker.runner, &broker.program);
    run(with_line(program.into(), &format!("ctl {line}")), broker, stdin).await
}

pub(crate) async fn run(mut command: Command, broker: &Broker, stdin: &str) -> Ran {
    command.envs(broker.secret_file().map(|file| ("STORE_SECRET_FILE", file)));
    let mut child =
        command.env("STORE_NODE", broker.store.to_string()).current_dir(&broker.dir).spawn().unwrap();
    child.stdin.take().unwrap().write_all(stdin.as_bytes()).await.unwrap();
    let output =
        tokio::time::timeout(2 * PATIENCE, child.wait_with_output()).await.expect("it ends").unwrap();
    Ran { code: output.status.code(), stdout: text(&output.stdout), stderr: text(&output.stderr) }
}

impl Ran {
    #[track_caller]
    pub(crate) fn done(&self) -> &str {
        assert_eq!(self.code, Some(0), "{self:?}");
        &self.stdout
    }

    #[track_caller]
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(self.done()).unwrap()
    }

    /// The lines under the heading; see [`fits`].
    #[track_caller]
    pub(crate) fn lists(&self, rows: &[&str]) {
        assert!(
            fits(rows, self.done().split_once('\n').unwrap().1),
            "expected {rows:#?}, got\n{}",
            self.stdout
        );
    }

    #[track_caller]
    pub(crate) fn fails(&self, code: i32, why: &str) {
        let says_why = self.stderr.lines().any(|line| line.starts_with("error: ") && line.contains(why));
        assert!(self.code == Some(code) && says_why, "{self:?}");
    }
}

/// Compares word by word. `…` stands for any word, and as the last line for all further lines.
pub(crate) fn fits(expected: &[&str], text: &str) -> bool {
    let line_fits = |wanted: &str, line: &str| {
        let mut words = line.split_whitespace();
        wanted
            .split_whitespace()
            .all(|wanted| words.next().is_some_and(|word| wanted == "…" || wanted == word))
            && words.next().is_none()
    };
    let (mut lines, start) = (text.lines(), expected.strip_suffix(&["…"]));
    start.unwrap_or(expected).iter().all(|wanted| lines.next().is_some_and(|line| line_fits(wanted, line)))
        && lines.next().is_some() == start.is_some()
}
