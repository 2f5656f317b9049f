//! The reader's shell, which is given one block of commands at a time.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use tabularaft_tests::{PATIENCE, wait_for_blocking};
use tempfile::TempDir;

use crate::blocks::root;
use crate::shell::{Ports, SESSION, Shell};

pub(super) struct Terminal {
    /// The first field, so that the processes end before their ports and their files are given up.
    shell: Shell,
    ports: Ports,
    /// Its position is the end of what the former commands have printed.
    output: File,
    /// The current folder of the shell.
    folder: PathBuf,
    scratch: TempDir,
}

impl Terminal {
    /// Begins in a checkout that consists of a link, so that a project beside the checkout is a temporary folder too.
    pub(super) fn open() -> Self {
        let scratch = tempfile::tempdir().unwrap();
        let folder = scratch.path().join("projects/checkout");
        fs::create_dir_all(&folder).unwrap();
        symlink(root().join("cluster"), folder.join("cluster")).unwrap();

        let ports = Ports::reserve();
        let mut bash = Shell::command(scratch.path(), &ports);
        let shell = Shell(bash.arg("-e").current_dir(&folder).stdin(Stdio::piped()).spawn().unwrap());
        let output = File::open(scratch.path().join("output")).unwrap();
        Self { shell, ports, output, folder, scratch }
    }

    pub(super) fn folder(&self) -> &Path {
        &self.folder
    }

    /// Runs commands, which must all succeed. Returns what they have printed, with the ports of the page.
    pub(super) fn run(&mut self, commands: &str) -> String {
        let script = self.scratch.path().join("commands");
        let done = self.scratch.path().join("done");
        fs::write(&script, self.ports.substitute(commands)).unwrap();
        fs::write(&done, "").unwrap();

        // The commands must not read the shell's own input.
        let input = self.shell.0.stdin.as_mut().unwrap();
        writeln!(input, "source '{}' < /dev/null; pwd > '{}'", script.display(), done.display()).unwrap();

        let mut printed = Vec::new();
        let began = Instant::now();
        let is_done = || fs::read_to_string(&done).unwrap().ends_with('\n');
        while !is_done() && self.shell.0.try_wait().unwrap().is_none() && began.elapsed() < SESSION {
            std::thread::sleep(Duration::from_millis(20));
        }
        self.output.read_to_end(&mut printed).unwrap();
        let printed = self.ports.restore(&String::from_utf8_lossy(&printed));
        assert!(is_done(), "these commands have failed, or do not end:\n{commands}\nprinted:\n{printed}");

        self.folder = fs::read_to_string(&done).unwrap().trim_end().into();
        printed
    }

    /// No process and no file of the reader is left.
    pub(super) fn assert_cleaned_up(&self) {
        wait_for_blocking("the tutorial stops the processes that it has started", PATIENCE, || {
            self.ports.addresses().all(|address| TcpStream::connect(address).is_err())
        });
        let projects = fs::read_dir(self.scratch.path().join("projects")).unwrap();
        let names: Vec<_> = projects.map(|entry| entry.unwrap().file_name()).collect();
        assert_eq!(names, ["checkout"], "the tutorial deletes its project");
    }
}
