//! A node as a process: signals, and the readers of its output.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tabularaft_tests::{PATIENCE, binary, wait_for_blocking};

use crate::upkeep::support::{file, node_with_table};

/// A diskless node that has said that it is ready. It is killed when the test fails.
struct Running(Child);

impl Running {
    fn start(stderr: impl Into<Stdio>) -> Self {
        let mut command = Command::new(binary::store_admin());
        command
            .args("node run --name n@localhost --listen 127.0.0.1:0 --diskless".split(' '))
            .env_remove("RUST_LOG");
        let mut node = Self(command.stdout(Stdio::piped()).stderr(stderr).spawn().unwrap());
        let mut lines = BufReader::new(node.0.stdout.take().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().starts_with("ready")));
        node
    }

    fn ends_cleanly_after(&mut self, signals: &[Signal]) {
        signals.iter().for_each(|signal| kill_process(Pid::from_child(&self.0), *signal).unwrap());
        wait_for_blocking("the node ends", PATIENCE, || self.0.try_wait().unwrap().is_some());
        assert_eq!(self.0.wait().unwrap().code(), Some(0));
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn sighup_does_not_end_a_node_and_a_clean_stop_logs_no_error() {
    let mut node = Running::start(Stdio::piped());
    node.ends_cleanly_after(&[Signal::HUP, Signal::TERM]);
    let mut log = String::new();
    node.0.stderr.take().unwrap().read_to_string(&mut log).unwrap();
    assert!(log.contains("stopping signal=\"SIGTERM\"") && !log.contains("ERROR"), "{log}");
}

#[test]
fn a_node_starts_and_stops_while_nothing_reads_its_log() {
    let (mut stderr, _unread) = UnixStream::pair().unwrap();
    stderr.set_nonblocking(true).unwrap();
    while stderr.write(&[b'.'; 64]).is_ok() {}
    stderr.set_nonblocking(false).unwrap();
    Running::start(std::os::fd::OwnedFd::from(stderr)).ends_cleanly_after(&[Signal::TERM]);
}

#[test]
fn control_characters_of_a_file_reach_no_terminal() {
    let (node, dir) = node_with_table(["string", "string"], "");
    let why = node.refused(&["load", "t", &file(&dir, "bad", r#"{"\u001b[2J":1}"#)]);
    assert!(why.contains(r"\u001b[2J"), "{why:?}");
    node.done(&["put", "t", r#"{"k":"a","v":"\u009b2J"}"#]);
    assert_eq!(node.done(&["get", "t", "a"]), "{\"k\":\"a\",\"v\":\"\\u009b2J\"}\n");
}

#[test]
fn a_long_key_is_found_by_each_item_of_its_long_list() {
    let (node, dir) = node_with_table(["string", "list<u64>"], "--index each:v");
    let line = serde_json::json!({"k": "k".repeat(64_000), "v": (0..10_000).collect::<Vec<u64>>()});
    node.done(&["load", "t", &file(&dir, "wide", line.to_string())]);
    node.done(&["put", "t", r#"{"k":"z","v":[9999]}"#]);
    let found = |item: &str| node.done(&["scan", "t", "--where", &format!("each:v={item}")]).lines().count();
    assert_eq!([found("0"), found("9999"), found("10000")], [1, 2, 0]);
}
