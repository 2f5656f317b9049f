//! One node over all its starts, and the operator's commands to it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use rustix::process::Signal;
use serde::de::DeserializeOwned;
use tabularaft::membership::{MemberInfo, Membership};
use tempfile::TempDir;

use super::child::{OwnedChild, command_on};
use crate::binary;
use crate::network::reserved_port::ReservedPort;
use crate::wait::PATIENCE;
use crate::words::Words;

/// A node with its address, settings and data directory, running or not. Changes apply to the next start.
pub struct NodeProcess {
    /// Its name.
    pub name: String,
    /// Where it listens.
    pub address: String,
    /// Its data directory; by default `data` in [`dir`](Self::dir).
    pub data_dir: PathBuf,
    /// Further arguments of `node run`.
    pub flags: Vec<String>,
    /// The text of its `--config` file.
    pub config: String,
    /// The environment variables of `node run`, as names and values.
    pub variables: Vec<(&'static str, String)>,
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

impl NodeProcess {
    /// A stopped node on loopback, with default settings.
    pub fn new(number: usize) -> Self {
        Self::of_program(number, &binary::store_admin())
    }

    /// The same with this `store-admin`.
    pub fn of_program(number: usize, program: &Path) -> Self {
        let port = ReservedPort::take().expect("a port is free");
        let dir = TempDir::new().expect("a temporary folder can be made");
        Self {
            name: format!("n{number}@fleet"),
            address: port.address().to_string(),
            flags: Vec::new(),
            config: String::new(),
            variables: Vec::new(),
            runner: Vec::new(),
            secret_file: None,
            program: program.to_owned(),
            operator: program.to_owned(),
            has_trial_level: false,
            process: None,
            data_dir: dir.path().join("data"),
            dir,
            _port: port,
        }
    }

    /// Starts a node of this name, and waits for its first line. The flags hold for this start only.
    pub fn launch(name: &str, flags: &[&str]) -> Self {
        let mut node = Self { name: name.to_owned(), ..Self::new(0) };
        node.restart(flags);
        node
    }

    /// The same for a node that exists; if it runs, it is killed first.
    pub fn restart(&mut self, flags: &[&str]) {
        self.kill();
        self.start_with(flags, &self.config.clone());
        self.flags.clear();
        let line = self.first_line();
        let listen = line.split(' ').find_map(|word| word.strip_prefix("listen="));
        self.address = listen.expect("the first line has the address").to_owned();
    }

    /// Waits for the first line on stdout, which says that the node is ready or what it waits for.
    pub fn first_line(&self) -> String {
        poll(&format!("{} prints a line", self.name), || {
            let stdout = self.process().stdout();
            stdout.split_once('\n').map(|(line, _)| line.to_owned()).ok_or(stdout)
        })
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
        let line = format!("node run --name {name} --listen {address} --config node.toml");
        let mut command = self.command_of(&self.program, &line.words());
        if !self.flags.iter().any(|flag| flag == "--diskless" || flag == "--disposable") {
            command.arg("--data-dir").arg(&self.data_dir);
        }
        command
            .env_remove("STORE_NODE")
            .args(&self.flags)
            .envs(self.variables.iter().cloned())
            .envs(self.has_trial_level.then_some(("TABULARAFT_TRIAL_LEVEL", "1")));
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
        fs::remove_dir_all(&self.data_dir).expect("the node has run");
    }

    /// Waits until the process ends with this code. Returns its output from `error: ` on.
    pub fn await_exit(&mut self, code: i32) -> String {
        let mut process = self.process.take().expect("the node was started");
        assert_eq!(process.await_exit().code(), Some(code), "the exit code of {}", self.name);
        let output = process.output();
        output.lines().skip_while(|line| !line.starts_with("error: ")).collect::<Vec<_>>().join("\n")
    }

    /// `store-admin` on the node's machine.
    pub fn command(&self, line: &(impl Words + ?Sized)) -> Command {
        self.command_of(&self.operator, &line.words())
    }

    /// The working directory of its programs.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    fn command_of(&self, program: &Path, words: &[&str]) -> Command {
        let mut command = command_on(&self.runner, program);
        command.args(words).current_dir(&self.dir).env("STORE_NODE", &self.address);
        command.envs(self.secret_file.iter().map(|file| ("STORE_SECRET_FILE", file)));
        command
    }

    /// Runs a command against this node.
    pub fn admin(&self, line: &(impl Words + ?Sized)) -> Output {
        self.command(line).output().expect("the program starts")
    }

    /// Runs a command that must succeed, and returns its stdout.
    pub fn done(&self, line: &(impl Words + ?Sized)) -> String {
        let output = self.admin(line);
        assert!(output.status.success(), "{}: {output:?}", self.shown(line));
        String::from_utf8(output.stdout).expect("the output is text")
    }

    /// Repeats a command until it succeeds, as after an election.
    pub fn until_done(&self, line: &(impl Words + ?Sized)) {
        poll(&self.shown(line), || {
            let output = self.admin(line);
            if output.status.success() { Ok(()) } else { Err(format!("{output:?}")) }
        });
    }

    /// Runs a command that must exit with 1, and returns the one line that says why.
    pub fn refused(&self, line: &(impl Words + ?Sized)) -> String {
        let output = self.admin(line);
        let why = String::from_utf8_lossy(&output.stderr).into_owned();
        let is_one_error = why.starts_with("error: ") && why.trim_end().lines().count() == 1;
        assert!(output.status.code() == Some(1) && is_one_error, "{}: {output:?}", self.shown(line));
        why
    }

    fn shown(&self, line: &(impl Words + ?Sized)) -> String {
        format!("`{:.200}` on {}", line.words().join(" "), self.name)
    }

    /// Repeats a command until its stdout contains `text`, and returns that.
    pub fn await_text(&self, line: &(impl Words + ?Sized), text: &str) -> String {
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

    fn await_stdout<T>(&self, line: &(impl Words + ?Sized), find: impl Fn(&str) -> Option<T>) -> T {
        poll(&format!("the expected output of {}", self.shown(line)), || {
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
