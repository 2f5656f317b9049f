//! Nodes as processes of their own, and the operator's command, as they are used outside of tests.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::binary;

/// One `store-admin node run`. Dropping it kills the process.
pub struct NodeProcess {
    child: Child,
    /// The address that its first line names.
    pub address: String,
    /// The first line that it printed.
    pub first_line: String,
}

impl NodeProcess {
    /// Starts a node and waits for its first line, which says that it is ready or what it waits for.
    ///
    /// # Panics
    ///
    /// When the process ends without one.
    pub fn start(name: &str, data_dir: &Path, listen: &str, more: &[&str]) -> Self {
        let mut command = Command::new(binary::store_admin());
        command
            .args(["node", "run", "--name", name, "--listen", listen, "--data-dir"])
            .arg(data_dir)
            .args(more);
        let mut child =
            command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("the program starts");
        let (address, first_line) = first_line(&mut child);
        Self { child, address, first_line }
    }

    /// Starts a node that becomes ready only after another event, with its stderr captured.
    ///
    /// # Panics
    ///
    /// When the program does not start.
    pub fn begin(name: &str, data_dir: &Path, listen: &str, more: &[&str]) -> Unready {
        let mut command = Command::new(binary::store_admin());
        command
            .args(["node", "run", "--name", name, "--listen", listen, "--data-dir"])
            .arg(data_dir)
            .args(more);
        let child =
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the program starts");
        Unready { child: Some(child) }
    }

    /// SIGKILL, and waits until the process is gone.
    pub fn kill(&mut self) {
        self.child.kill().expect("the process can be killed");
        self.child.wait().expect("the process can be waited for");
    }

    /// SIGHUP.
    pub fn hang_up(&self) {
        kill_process(Pid::from_child(&self.child), Signal::HUP).expect("the process runs");
    }

    /// Runs `store-admin` against this node.
    pub fn admin(&self, args: &[&str]) -> Output {
        let mut command = Command::new(binary::store_admin());
        command.args(["--node", &self.address]).args(args).output().expect("the program starts")
    }

    /// As [`NodeProcess::admin`], and expects exit code 0.
    ///
    /// # Panics
    ///
    /// When the command fails.
    pub fn done(&self, args: &[&str]) -> String {
        expect_done(self.admin(args), &format!("{args:?} on {}", self.address))
    }

    /// As [`NodeProcess::admin`], and expects exit code 1 and the one line that says why.
    ///
    /// # Panics
    ///
    /// When the command does not fail in this way.
    pub fn refused(&self, args: &[&str]) -> String {
        expect_refused(&self.admin(args), &format!("{args:?} on {}", self.address))
    }
}

/// The stdout of a command that must have succeeded.
pub(crate) fn expect_done(output: Output, command: &str) -> String {
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8(output.stdout).expect("the output is text")
}

/// The one error line of a command that must have exited with 1.
pub(crate) fn expect_refused(output: &Output, command: &str) -> String {
    let why = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.code(), Some(1), "{command}: {output:?}");
    assert!(why.starts_with("error: ") && why.trim_end().lines().count() == 1, "{command}: {why:?}");
    why
}

/// A node process that has not printed its ready line.
pub struct Unready {
    child: Option<Child>,
}

impl Unready {
    /// Waits until it prints `what` on stderr.
    ///
    /// # Panics
    ///
    /// When it ends without printing it.
    pub fn until_says(&mut self, what: &str) {
        let stderr = self.child.as_mut().and_then(|child| child.stderr.take()).expect("stderr is a pipe");
        let mut lines = BufReader::new(stderr).lines().map_while(Result::ok);
        assert!(lines.any(|line| line.contains(what)), "it does not say {what:?}");
        // A write to a closed pipe would kill the process, so a thread reads to the end.
        std::thread::spawn(move || lines.for_each(drop));
    }

    /// Waits for its ready line.
    ///
    /// # Panics
    ///
    /// When it ends without one.
    pub fn ready(mut self) -> NodeProcess {
        let mut child = self.child.take().expect("it is taken once");
        let (address, first_line) = first_line(&mut child);
        NodeProcess { child, address, first_line }
    }
}

impl Drop for Unready {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// The address in the first line that the node prints, and that line.
fn first_line(child: &mut Child) -> (String, String) {
    let stdout = child.stdout.take().expect("stdout is a pipe");
    let mut line = String::new();
    BufReader::new(stdout).read_line(&mut line).expect("stdout can be read");
    let listen = line.split_whitespace().find_map(|word| word.strip_prefix("listen="));
    let Some(address) = listen.map(str::to_owned) else {
        panic!("the node printed no line with its address, but {line:?}");
    };
    (address, line)
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        // It may be gone already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
