//! A process of the counted program under callgrind. It takes a command in a line, and replies in a line.

use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use super::counts::{self, Counts};
use crate::files;

const CALLGRIND: [&str; 5] = [
    "--quiet",
    "--tool=callgrind",
    // A killed process would leave the debugger's pipes behind.
    "--vgdb=no",
    "--zero-before=cost_node::counting::Counting::begin",
    "--dump-before=cost_node::counting::Counting::end",
];

/// It is killed when it is dropped. If xtask is killed, the process ends with its standard input.
pub(super) struct CountedProcess {
    name: &'static str,
    child: Child,
    commands: ChildStdin,
    replies: BufReader<ChildStdout>,
    address: String,
    /// callgrind writes its profiles to this path, with the extensions 1, 2 and so on.
    profile_stem: PathBuf,
    profiles_written: u32,
    counts_since: Instant,
}

impl CountedProcess {
    /// Returns when the node of the process listens.
    pub(super) fn start(
        program: &Path,
        name: &'static str,
        arguments: &[&OsStr],
        profiles: &Path,
    ) -> Result<Self, String> {
        let profile_stem = profiles.join(name);
        let mut valgrind = Command::new("valgrind");
        valgrind.args(CALLGRIND).arg(format!("--callgrind-out-file={}", profile_stem.display()));
        valgrind
            .arg(program)
            .arg(format!("{name}@localhost"))
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());

        let mut child = valgrind.spawn().map_err(|error| format!("valgrind did not start: {error}"))?;
        let commands = child.stdin.take().expect("the input is piped");
        let replies = BufReader::new(child.stdout.take().expect("the output is piped"));
        let mut process = Self {
            name,
            child,
            commands,
            replies,
            address: String::new(),
            profile_stem,
            profiles_written: 0,
            counts_since: Instant::now(),
        };

        let started = process.reply().map_err(|why| format!("the process `{name}` did not start: {why}"))?;
        process.address = counts::field(&started, "address")?.to_owned();
        Ok(process)
    }

    pub(super) fn name(&self) -> &'static str {
        self.name
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// Returns the reply, when the command has been carried out.
    pub(super) fn ask(&mut self, command: &str) -> Result<String, String> {
        let sent = writeln!(self.commands, "{command}").map_err(|error| error.to_string());
        sent.and_then(|()| self.reply())
            .map_err(|why| format!("`{command}` failed in the process `{}`: {why}", self.name))
    }

    pub(super) fn begin_counting(&mut self) -> Result<(), String> {
        self.ask("begin")?;
        self.counts_since = Instant::now();
        Ok(())
    }

    /// Returns the counts and the time since `begin_counting`, and keeps their profile in this file.
    pub(super) fn end_counting(&mut self, profile: &Path) -> Result<(Counts, Duration), String> {
        let time = self.counts_since.elapsed();
        // callgrind writes the profile before the program replies.
        let reply = self.ask("end")?;
        self.profiles_written += 1;

        let written = self.profile_stem.with_extension(self.profiles_written.to_string());
        fs::rename(&written, profile).map_err(|error| {
            let problem = files::describe(&written, &error);
            format!(
                "{problem}; callgrind writes a profile only if the program has the symbol `Counting::end`"
            )
        })?;
        Ok((Counts::parse(&reply, &files::read(profile)?)?, time))
    }

    fn reply(&mut self) -> Result<String, String> {
        let mut line = String::new();
        if self.replies.read_line(&mut line).map_err(|error| error.to_string())? == 0 {
            return Err("the process has ended".to_owned());
        }

        let line = line.trim_end();
        line.strip_prefix("failed ").map_or_else(|| Ok(line.to_owned()), |why| Err(why.to_owned()))
    }
}

impl Drop for CountedProcess {
    fn drop(&mut self) {
        // No data is needed afterwards. An error means that the process has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
        // callgrind creates this file at its start, for a last profile that a killed process does not write.
        let _ = fs::remove_file(&self.profile_stem);
    }
}
