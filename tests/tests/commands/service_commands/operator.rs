//! Runs `store-admin` against a node of this process. A command is one line, split at each space.

use std::process::Stdio;

use serde_json::Value;
use tabularaft::Node;
use tabularaft_tests::{PATIENCE, binary};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;

pub(crate) struct Operator<'n>(pub(crate) &'n Node);

impl Operator<'_> {
    pub(crate) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(binary::store_admin());
        command
            .env("STORE_NODE", self.0.listen_address().to_string())
            .args(line.split(' '))
            .kill_on_drop(true);
        command
    }

    /// Checks the exit code, and returns stdout and stderr.
    pub(crate) async fn exits(&self, code: i32, line: &str) -> [String; 2] {
        let output = self.command(line).output().await.unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
        [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap())
    }

    pub(crate) async fn prints(&self, line: &str, parts: &[&str]) {
        let [text, _] = self.exits(0, line).await;
        println!("store-admin {line}\n{text}");
        parts.iter().for_each(|part| assert!(text.contains(part), "{line}: {part} is missing"));
    }

    pub(crate) async fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.exits(0, &format!("{line} --json")).await[0]).unwrap()
    }

    /// Checks that it fails with one short line that has `part`, and returns stdout.
    pub(crate) async fn refused(&self, line: &str, part: &str) -> String {
        let [text, why] = self.exits(1, line).await;
        assert!(why.contains(part) && why.lines().count() == 1 && why.len() < 400, "{line}: {why}");
        text
    }

    /// The first changes of records that a watch prints.
    pub(crate) async fn watch(&self, line: &str, from: &Value, count: usize) -> Vec<Value> {
        let mut command = self.command(&format!("{line} --from {}", from.as_str().unwrap()));
        let mut watch = command.stdout(Stdio::piped()).spawn().unwrap();
        let (mut lines, mut changes) = (BufReader::new(watch.stdout.take().unwrap()).lines(), Vec::new());
        while changes.len() < count {
            let next = tokio::time::timeout(PATIENCE, lines.next_line()).await.expect("a change is printed");
            let change: Value = serde_json::from_str(&next.unwrap().expect("the watch continues")).unwrap();
            changes.extend(change.get("key").is_some().then_some(change));
        }
        changes
    }
}

/// One field of each object in an array.
pub(crate) fn column<'v>(items: &'v Value, field: &str) -> Vec<&'v str> {
    items.as_array().unwrap().iter().map(|item| item[field].as_str().unwrap()).collect()
}
