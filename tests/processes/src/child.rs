//! A process that ends with its handle.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use tempfile::NamedTempFile;

use crate::wait::{PATIENCE, wait_for_blocking};

/// A program on the machine of this [`runner`](crate::network::namespaces::Machines::runner), or on this one.
pub fn command_on(runner: &[String], program: &Path) -> Command {
    let Some((first, rest)) = runner.split_first() else { return Command::new(program) };
    let mut command = Command::new(first);
    command.args(rest).arg(program);
    command
}

/// A child process whose output goes to files. Dropping it kills the process, and shows its last lines if the test fails.
pub struct OwnedChild {
    child: Child,
    stdout: NamedTempFile,
    stderr: NamedTempFile,
    command: String,
}

impl OwnedChild {
    /// Starts the process.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        Self::redirected(command, |command| command)
    }

    /// The same, after `redirect` has replaced some of the standard streams.
    pub fn redirected(
        command: &mut Command,
        redirect: impl FnOnce(&mut Command) -> &mut Command,
    ) -> io::Result<Self> {
        let stdout = NamedTempFile::new()?;
        let stderr = NamedTempFile::new()?;
        let append = |file: &NamedTempFile| File::options().append(true).open(file);
        command.stdin(Stdio::null()).stdout(append(&stdout)?).stderr(append(&stderr)?);
        let child = redirect(command).spawn()?;
        Ok(Self { child, stdout, stderr, command: format!("{command:?}") })
    }

    /// Its process id.
    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// The most memory that it has had resident, in MiB.
    pub fn peak_mib(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid().as_raw_nonzero()))
            .expect("it runs");
        let kib = status.split_whitespace().skip_while(|word| *word != "VmHWM:").nth(1);
        kib.and_then(|kib| kib.parse::<u64>().ok()).expect("it runs") >> 10
    }

    /// Sends a signal.
    pub fn signal(&self, signal: Signal) {
        kill_process(self.pid(), signal).expect("the process has not been waited for");
    }

    /// SIGSTOP; returns when all threads have stopped. The signal alone lets them run on for a moment.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
        waitpid(Some(self.pid()), WaitOptions::UNTRACED).expect("the process is a child");
    }

    /// SIGTERM; returns its output once it has ended with exit code 0.
    pub fn stop(mut self) -> String {
        self.signal(Signal::TERM);
        assert!(self.await_exit().success(), "{} has failed", self.command);
        self.output()
    }

    /// What it has written to stdout so far.
    pub fn stdout(&self) -> String {
        text_of(&self.stdout)
    }

    /// What it has written to stderr so far.
    pub fn stderr(&self) -> String {
        text_of(&self.stderr)
    }

    /// Its stdout, and then its stderr.
    pub fn output(&self) -> String {
        self.stdout() + &self.stderr()
    }

    /// How it has ended, if it has.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("the process can be waited for")
    }

    /// Waits for its end.
    pub fn await_exit(&mut self) -> ExitStatus {
        wait_for_blocking("the process ends", PATIENCE, || self.exit_status().is_some());
        self.exit_status().expect("it has ended")
    }
}

fn text_of(file: &NamedTempFile) -> String {
    String::from_utf8_lossy(&fs::read(file).expect("the file exists")).into_owned()
}

impl Drop for OwnedChild {
    fn drop(&mut self) {
        // It may be gone already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            let output = self.output();
            eprintln!("--- the last lines of {}", self.command);
            for line in output.lines().skip(output.lines().count().saturating_sub(40)) {
                eprintln!("{line:.400}");
            }
        }
    }
}
