//! One node over all its starts, and the operator's commands to it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde::de::DeserializeOwned;
use tabularaft::{MemberInfo, Membership};
use tempfile::TempDir;

use super::child::OwnedChild;
use crate::binary;
use crate::network::reserved_port::ReservedPort;
use crate::process::{expect_done, expect_refused};
use crate::wait::PATIENCE;

/// A node with its address, settings and data directory, running or not. Changes apply to the next start.
pub struct FleetNode {
    /// Its name.
    pub name: String,
    /// Where it listens.
    pub address: String,
    /// Further arguments of `node run`.
    pub flags: Vec<String>,
    /// The text of its `--config` file.
    pub config: String,
    /// What runs a program on its machine; see [`Machines::runner`](crate::network::namespaces::Machines::runner).
    pub runner: Vec<String>,
    /// The secret of its cluster.
    pub secret_file: Option<PathBuf>,
    /// The `store-admin` that runs the node.
    pub program: PathBuf,
    /// The `store-admin` that runs the operator's commands.
    pub operator: PathBuf,
    /// Whether the node understands the feature level that exists only for tests.
    pub has_trial_level: bool,
    /// Stands before `dir`, so that the process ends before its files are deleted.
    process: Option<OwnedChild>,
    dir: TempDir,
    _port: ReservedPort,
}

impl FleetNode {
    /// A stopped node on loopback, with default settings.
    pub fn new(number: usize) -> Self {
        let port = ReservedPort::take().expect("a port is free");
        Self {
            name: format!("n{number}@fleet"),
            address: port.address().to_string(),
            flags: Vec::new(),
            config: String::new(),
            runner: Vec::new(),
            secret_file: None,
            program: binary::store_admin(),
            operator: binary::store_admin(),
            has_trial_level: false,
            process: None,
            dir: TempDir::new().expect("a temporary folder can be made"),
            _port: port,
        }
    }

    /// Sets the flags and the settings, and starts the process.
    pub fn start_with(&mut self, flags: &[&str], config: &str) {
        self.flags = flags.iter().map(ToString::to_string).collect();
        self.config = config.to_owned();
        self.start();
    }

    /// Starts the process, and does not wait for it.
    pub fn start(&mut self) {
        assert!(self.process.is_none(), "{} runs already", self.name);
        fs::write(self.dir.path().join("node.toml"), &self.config).expect("the folder is writable");
        let Self { name, address, .. } = &self;
        let line = format!("node run --name {name} --listen {address} --data-dir data --config node.toml");
        let mut command = self.command_of(&self.program, &line);
        command.args(&self.flags).envs(self.has_trial_level.then_some(("TABULARAFT_TRIAL_LEVEL", "1")));
        let process = OwnedChild::spawn(&mut command);
        self.process = Some(process.expect("the program starts"));
    }

    /// The running process.
    pub fn process(&self) -> &OwnedChild {
        self.process.as_ref().expect("the node was started")
    }

    /// Waits until the process has printed this.
    pub fn await_line(&self, text: &str) {
        poll(&format!("{} prints {text:?}", self.name), || {
            self.process().output().contains(text).then_some(()).ok_or_else(|| "it does not".to_owned())
        });
    }

    /// SIGTERM; expects exit code 0.
    pub fn stop(&mut self) {
        self.process().signal(Signal::TERM);
        self.await_exit(0);
    }

    /// SIGKILL.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// SIGKILL, and deletes the data directory.
    pub fn lose_disk(&mut self) {
        self.kill();
        fs::remove_dir_all(self.dir.path().join("data")).expect("the node has run");
    }

    /// Waits until the process ends with this code. Returns its output from `error: ` on.
    pub fn await_exit(&mut self, code: i32) -> String {
        let mut process = self.process.take().expect("the node was started");
        assert_eq!(process.await_exit(), Some(code), "the exit code of {}", self.name);
        let output = process.output();
        output.lines().skip_while(|line| !line.starts_with("error: ")).collect::<Vec<_>>().join("\n")
    }

    /// `store-admin` on the node's machine. Each space in `line` separates two arguments.
    pub fn command(&self, line: &str) -> Command {
        self.command_of(&self.operator, line)
    }

    /// The working directory of its programs. The data directory is `data` in it.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    fn command_of(&self, program: &Path, line: &str) -> Command {
        let mut words = self.runner.iter().map(PathBuf::from).chain([program.to_owned()]);
        let mut command = Command::new(words.next().expect("the program is among the words"));
        command.args(words).args(line.split(' ')).current_dir(&self.dir).env("STORE_NODE", &self.address);
        command.envs(self.secret_file.iter().map(|file| ("STORE_SECRET_FILE", file)));
        command
    }

    /// Runs a command against this node.
    pub fn admin(&self, line: &str) -> Output {
        self.command(line).output().expect("the program starts")
    }

    /// Runs a command that must succeed, and returns its stdout.
    pub fn done(&self, line: &str) -> String {
        expect_done(self.admin(line), &format!("`{line}` on {}", self.name))
    }

    /// Runs a command that must exit with 1, and returns the one line that says why.
    pub fn refused(&self, line: &str) -> String {
        expect_refused(&self.admin(line), &format!("`{line:.100}` on {}", self.name))
    }

    /// Repeats a command until its stdout contains `text`, and returns that.
    pub fn await_text(&self, line: &str, text: &str) -> String {
        self.await_stdout(line, |stdout| stdout.contains(text).then(|| stdout.to_owned()))
    }

    /// Repeats a command with `--json` until its document meets the condition, and returns that.
    pub fn await_json<T: DeserializeOwned>(&self, line: &str, holds: impl Fn(&T) -> bool) -> T {
        self.await_stdout(&format!("{line} --json"), |stdout| {
            serde_json::from_str(stdout).ok().filter(&holds)
        })
    }

    /// The document that a command prints with `--json`.
    pub fn json<T: DeserializeOwned>(&self, line: &str) -> T {
        self.await_json(line, |_| true)
    }

    /// This node in its own `cluster members`.
    pub fn member(&self) -> MemberInfo {
        let Membership { members, .. } = self.json("cluster members");
        members.into_iter().find(|member| member.name.as_str() == self.name).expect("it lists itself")
    }

    fn await_stdout<T>(&self, line: &str, find: impl Fn(&str) -> Option<T>) -> T {
        poll(&format!("the expected output of `{line}` on {}", self.name), || {
            let Output { stdout, stderr, .. } = self.admin(line);
            let [stdout, stderr] = [&stdout, &stderr].map(|bytes| String::from_utf8_lossy(bytes));
            find(&stdout).ok_or_else(|| format!("{stdout}{stderr}"))
        })
    }
}

/// As [`wait_for`](crate::wait_for), but blocking, and at a pace at which each attempt may start a process.
pub fn poll<T>(reason: &str, mut find: impl FnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match find() {
            Ok(value) => return value,
            // The discovery and a join have back-offs of several seconds.
            Err(last) => assert!(began.elapsed() < PATIENCE * 2, "waited for this: {reason}; last: {last}"),
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}
