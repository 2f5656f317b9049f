//! Three processes of the chat example change their version under load.

use std::io::{BufRead, BufReader, Lines, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use serde_json::{Value, json};
use tabularaft_tests::{PATIENCE, binary, wait_for_blocking};

use crate::records::support::{Admin, says};

struct Process {
    child: Child,
    lines: Lines<BufReader<ChildStdout>>,
    admin: Admin,
}

fn command(version: u32, at: usize, dir: &Path) -> Command {
    let mut command = Command::new(binary::program("chat"));
    command.args([version.to_string(), format!("n{at}@localhost")]).arg(dir.join(at.to_string()));
    command
}

impl Process {
    fn start(version: u32, at: usize, dir: &Path, peer: Option<&str>) -> Self {
        let mut child = command(version, at, dir)
            .args(peer)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let mut process = Self { child, lines, admin: Admin(String::new()) };
        process.admin = Admin(process.line());
        process
    }

    fn line(&mut self) -> String {
        self.lines.next().expect("the process has failed, and has said why on stderr").unwrap()
    }

    /// Edits of messages of the other version, and rounds.
    fn progress(&mut self) -> (u64, u64) {
        writeln!(self.child.stdin.as_ref().unwrap()).unwrap();
        let line = self.line();
        line.split_once(' ').map(|(edits, rounds)| (edits.parse().unwrap(), rounds.parse().unwrap())).unwrap()
    }

    /// Returns its rounds, in each of which it has posted one lasting message and liked one.
    fn stop(&mut self) -> u64 {
        drop(self.child.stdin.take());
        let rounds = self.line().parse().unwrap();
        assert!(self.child.wait().unwrap().success());
        rounds
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Waits until each process has worked, and in a mixed cluster has edited messages of the other version.
fn let_work(processes: &mut [Process], is_mixed: bool) {
    let before: Vec<_> = processes.iter_mut().map(Process::progress).collect();
    for (process, before) in processes.iter_mut().zip(before) {
        wait_for_blocking("the process works", PATIENCE, || {
            let (edits, rounds) = process.progress();
            rounds > before.1 + 1 && (!is_mixed || edits > before.0)
        });
    }
}

#[test]
#[ignore = "`cargo xtask trials` runs it"]
fn three_processes_go_to_the_next_version_and_back_and_forth_and_contract_under_load() {
    let dir = tempfile::tempdir().unwrap();
    let mut processes = vec![Process::start(1, 0, dir.path(), None)];
    for at in 1..3 {
        processes.push(Process::start(1, at, dir.path(), Some(&processes[0].admin.0)));
    }
    let_work(&mut processes, false);
    let mut rounds = 0;
    for (version, other) in [(2, 1), (1, 2), (2, 1)] {
        for at in 0..3 {
            rounds += processes[at].stop();
            processes[at] = Process::start(version, at, dir.path(), None);
            let_work(&mut processes, at < 2);
            if at == 1 {
                let admin = &processes[0].admin;
                let info: Value = serde_json::from_str(&admin.line("table info message --json")).unwrap();
                let in_use: Vec<&Value> = info["record_versions"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|member| &member["versions"])
                    .collect();
                assert_eq!(json!(in_use), json!([[version], [version], [other]]));
                says(
                    admin.refused(&["table", "contract", "message"]),
                    &[if version == 2 { "n2@localhost" } else { "n1@localhost" }],
                );
            }
        }
    }
    assert!(processes[0].admin.line("scan message --limit 1").contains(r#""client":"web""#));
    processes[0].admin.line("table contract message --yes");
    let_work(&mut processes, false);

    rounds += processes[2].stop();
    let old = command(1, 2, dir.path()).stdin(Stdio::null()).output().unwrap();
    assert!(!old.status.success());
    says(String::from_utf8_lossy(&old.stderr), &["message", "version"]);
    processes[2] = Process::start(2, 2, dir.path(), None);

    // The processes work on while this one reads, so its likes lie between the counts before and after.
    let total = |processes: &mut [Process]| {
        rounds + processes.iter_mut().map(|process| process.progress().1).sum::<u64>()
    };
    let least = total(&mut processes);
    let messages = processes[0].admin.records(&["scan", "message", "--read", "linearizable"]);
    let most = total(&mut processes);
    let likes: u64 = messages.iter().map(|message| message["likes"].as_u64().unwrap()).sum();
    assert!((least..=most).contains(&likes), "{likes} likes of {least} to {most}");
    assert!(messages.len() as u64 >= least && messages.iter().all(|message| message.get("client").is_none()));
    processes[0].admin.line("verify");
    processes[0].stop();
}
