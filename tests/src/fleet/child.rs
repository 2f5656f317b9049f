//! A process that ends with its handle.

use std::fs::{self, File};
use std::io;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tempfile::NamedTempFile;

use crate::wait::{PATIENCE, wait_for_blocking};

/// A child process whose output goes to a file. Dropping it kills the process.
pub struct OwnedChild {
    child: Child,
    output: NamedTempFile,
    command: String,
}

impl OwnedChild {
    /// Starts the process.
    ///
    /// # Errors
    ///
    /// When there is no such program.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        Self::with_input(command, Stdio::null())
    }

    pub(crate) fn with_input(command: &mut Command, input: Stdio) -> io::Result<Self> {
        let output = NamedTempFile::new()?;
        let file = || File::options().append(true).open(&output);
        let child = command.stdin(input).stdout(file()?).stderr(file()?).spawn()?;
        Ok(Self { child, output, command: format!("{command:?}") })
    }

    pub(super) fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(self.pid(), signal).expect("the process has not been waited for");
    }

    /// SIGTERM; returns its output once it has ended with exit code 0.
    pub fn stop(mut self) -> String {
        self.signal(Signal::TERM);
        assert_eq!(self.await_exit(), Some(0), "the exit code of {}", self.command);
        self.output()
    }

    /// What it has written to stdout and stderr so far.
    pub fn output(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.output).expect("the file exists")).into_owned()
    }

    /// Waits for its end, and returns its exit code.
    pub(super) fn await_exit(&mut self) -> Option<i32> {
        let mut status = None;
        wait_for_blocking("the process ends", PATIENCE, || {
            status = self.child.try_wait().expect("the process can be waited for");
            status.is_some()
        });
        status?.code()
    }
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
